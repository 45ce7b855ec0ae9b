//! End-to-end tests of the command: its output on stdout and stderr, and its exit codes.

#![expect(clippy::disallowed_methods, reason = "tests read files that they or the product wrote")]

mod agreement;
mod agreement_of_analyses;
mod applications;
mod chaos;
mod cluster;
mod compatibility;
mod consistency;
mod debugging;
mod documents;
mod files;
mod help;
mod hostile_strings;
mod html;
mod learn;
mod many_runs;
mod outputs;
mod plan;
mod properties;
#[path = "../../../../input/scenario/tests/it/schema_validator.rs"]
mod schema_validator;
mod secrets;
mod try_fix;
mod unknowns;
mod untrusted_files;
mod up;
mod user_files;
mod user_settings;
mod what_if;
mod what_if_cells;

use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// A short scenario with one ensemble, which passes.
const STEADY: &str = r#"
name = "steady"
description = "Nothing happens."
duration = "10s"
cluster = { zookeeper = 3 }
clients = [ { id = "w1", write = { path = "/app", every = "100ms" } } ]

[expect]
eventually = [ { condition = "zk.quorum", by = "8s" } ]
"#;

/// A compose file that cannot be parsed.
const TABS: &str = "scenarios/clusters/confluent-tabs/docker-compose.yml";

/// The root of the repository: the working directory of all commands.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../..")
}

/// The exit code and output of a command.
struct Finished {
    code: Option<i32>,
    out: String,
    err: String,
}

/// Builds the command with a clean environment, as if it were invoked by name instead of through
/// Cargo.
fn command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rehearsal"));
    command.arg0("rehearsal").args(args).current_dir(root()).stdin(Stdio::null());
    let colours = ["NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE"];
    for variable in ["CARGO", "COLUMNS", "GITHUB_ACTIONS", "RUST_LOG"].into_iter().chain(colours) {
        command.env_remove(variable);
    }
    command
}

/// The shell's `kill`, because minimal systems lack the program of that name.
fn kill() -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "kill \"$@\"", "kill"]);
    shell
}

fn rehearsal(args: &[&str]) -> Finished {
    run(&mut command(args))
}

fn run(command: &mut Command) -> Finished {
    let Output { status, stdout, stderr } = command.output().expect("the command starts");
    let text = |bytes| String::from_utf8(bytes).expect("the content is UTF-8");
    // Whether a command reports its progress depends on the speed of the machine.
    let err = text(stderr);
    let err = err.split_inclusive('\n').filter(|line| !line.starts_with("progress: ")).collect();
    Finished { code: status.code(), out: text(stdout), err }
}

/// Writes a scenario to a temporary directory. Returns the directory and the scenario's path.
fn scenario(text: &str) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("scenario.toml");
    std::fs::write(&file, text).expect("the scenario is written");
    (directory, file.display().to_string())
}

fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect()
}

/// Asserts that a rejected command printed nothing to stdout, except its error as JSON.
fn assert_only_error_output(out: &str, is_json: bool) {
    let types: Vec<_> = json_lines(out).iter().map(|object| object["type"].clone()).collect();
    assert_eq!(types, Vec::from_iter(is_json.then_some("diagnostic")), "{out}");
}

fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
fn invalid_usage_exits_3() {
    let what_if =
        |options: &[&'static str]| [&["what-if", what_if::CORRECTED][..], options].concat();
    let invalid = [
        vec![],
        vec!["run"],
        vec!["rum"],
        vec!["run", "steady-state", "--seeds", "5..1"],
        vec!["run", "steady-state", "--seeds", "1..x"],
        vec!["run", "steady-state", "--seed", "1", "--seeds", "1..2"],
        vec!["run", "steady-state", "--json", "--quiet"],
        vec!["run", "steady-state", "--seeds", "1..2", "--trace", "never-written.jsonl"],
        vec!["run", "steady-state", "--seeds", "1..2", "--html", "never-written.html"],
        vec!["run", "no-such-file.toml"],
        vec!["run", "steady-state", "--cluster", "no-such-file.yml"],
        vec!["up", "--zookeepers", "0"],
        vec!["ui", "no-such-scenario"],
        vec!["ui", TABS],
        vec!["learn", "scenarios/library"],
        vec!["check"],
        vec!["check", "no-such-file.yml"],
        vec!["check", TABS],
        vec!["completions", "dish"],
        what_if(&["--then", "zk-1"]),
        what_if(&["--lose", "zk-9"]),
        what_if(&["--lose", "zk-1", "--how", "shout"]),
        what_if(&["--lose", "zk-1", "--topic", "a:b"]),
        what_if(&["--lose", "zk-1", "--back", "soon"]),
        what_if(&["cluster.toml", "--lose", "zk-1"]),
        vec!["what-if", "no-such.toml", "--lose", "zk-1"],
    ];
    for args in invalid {
        let output = rehearsal(&args);
        assert_eq!(output.code, Some(3), "{args:?}: {}", output.err);
        assert_only_error_output(&output.out, args.contains(&"--json"));
        assert!(!output.err.is_empty(), "{args:?} prints nothing");
    }
    assert!(!root().join("never-written.jsonl").exists());
}

#[test]
fn accept_adds_the_observed_outages_and_keeps_the_rest_of_the_file() {
    let kill = r#"[timeline]
steps = [{ at = "5s", do = "kill", nodes = "zk-*" }] # permanently

[expect]
"#;
    let source = format!("{}{kill}", STEADY.split("[expect]").next().expect("a first part"));
    let (_directory, file) = scenario(&source);
    assert_eq!(rehearsal(&["run", &file]).code, Some(1));
    let output = rehearsal(&["accept", &file, "--seeds", "1..2", "--json"]);
    assert_eq!(output.code, Some(0), "{}", output.err);
    let result: Value = serde_json::from_str(&output.out).expect("the output is JSON");
    let added = ["session", "write"].map(|kind| {
        let times = r#"begins = "step-1..step-1 + 3s", ends = "never""#;
        format!(r#"{{ operation = "{kind}(w1)", {times} }}"#)
    });
    assert_eq!(result["added"], serde_json::json!(added));
    let edited = std::fs::read_to_string(&file).expect("the scenario exists");
    assert_eq!(edited, format!("{source}outage = [\n  {},\n]\n", added.join(",\n  ")));
    assert_eq!(rehearsal(&["run", &file]).code, Some(0));
}

#[test]
fn accept_measures_outages_from_the_beginning_of_a_rolling_restart() {
    let (_directory, file) = scenario(
        r#"
name = "rolled"
duration = "60s"
cluster = { controllers = 1, brokers = 3, topics = [{ name = "t", replicas = [[3]] }] }
clients = [{ id = "p", produce = { topic = "t" } }]
timeline.steps = [{ id = "roll", at = "5s", do = "roll", nodes = "brokers", by = "statefulset" }]

[expect]
outage = []
"#,
    );
    assert_eq!(rehearsal(&["run", &file]).code, Some(1));
    let output = rehearsal(&["accept", &file, "--seed", "1"]);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
}

#[test]
fn file_errors_include_their_locations() {
    let (_directory, file) = scenario(&STEADY.replace("duration =", "duratoin ="));
    let output = rehearsal(&["run", &file]);
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["scenario.toml:4:1", "duratoin", "did you mean `duration`?"]);
    let output = rehearsal(&["run", "steady-state", "--cluster", TABS]);
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["docker-compose.yml:4:1", "tab", "help:", "expand -t 2"]);
}

#[test]
fn a_run_on_files_with_errors_never_passes() {
    let (_directory, file) = scenario(STEADY);
    let cluster = "scenarios/clusters/wurstmeister-three-by-mistake/docker-compose.yml";
    let output = rehearsal(&["run", &file, "--cluster", cluster]);
    assert_eq!(output.code, Some(1), "{}", output.out);
    assert_has(&output.err, &["Z01", "K01", &format!("rehearsal check {cluster}")]);
    assert!(
        output.out.starts_with(
            "FAIL  steady  seed 1  Kafka 2.5-zookeeper, 3 ZooKeeper servers, 3 brokers\n"
        ),
        "{}",
        output.out
    );
    // The brokers did not live long enough to wait for ZooKeeper.
    assert!(!output.out.contains("exit of kafka-1: "), "{}", output.out);
    assert_has(&output.out, &["0.0 s  Z01: ", "docker-compose.yml:9:7"]);
    let build = format!("simulation {}", report::replay::SIMULATION_REVISION);
    let command =
        format!("\nReplay: rehearsal run {file} --seed 1 --cluster {cluster}  # {build}\n");
    assert!(output.out.ends_with(&command), "{}", output.out);
}

#[test]
fn a_run_prints_the_verdict_first_and_details_with_verbose() {
    let cluster = "scenarios/clusters/wurstmeister-corrected/docker-compose.yml";
    let args = ["run", "lose-the-leader-broker-2-5", "--cluster", cluster];
    let mut narrow = command(&args);
    let output = run(narrow.env("COLUMNS", "80"));
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert!(
        output.out.starts_with(
            "PASS  lose-the-leader-broker-2-5  seed 1  Kafka 2.5-zookeeper\n\
             3 ZooKeeper servers, 3 brokers\nStarting "
        ),
        "{}",
        output.out
    );
    assert_has(
        &output.out,
        &["\nImpact (healthy ", "producer p1", "\nCause\n", "`down`", "\nHeld: 12 "],
    );
    assert!(output.out.lines().count() <= 32, "{}", output.out);
    let widest = output.out.lines().rev().skip(1).map(|line| line.chars().count()).max();
    assert!(widest <= Some(80), "{widest:?} columns:\n{}", output.out);
    let output = rehearsal(&[&args[..], &["--verbose"]].concat());
    let parts = ["Expectations", "Timeline", "Final state", "Statistics", "zookeeper-3"];
    assert_has(&output.out, &parts);
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn the_apache_engine_never_falls_back_to_the_model() {
    let (_directory, saved) = scenario(
        "name = 'a'\nduration = '5s'\ncluster = { zookeeper = 1 }\n\
         apache = { kafka = '3.9.2', jars = '0', java = '17' }",
    );
    for name in ["run", "sweep", "shrink", "explain"] {
        for args in [&[name, "lose-the-leader", "--engine", "apache"][..], &[name, &saved]] {
            let ran = run(command(args).env("JAVA_HOME", "/no/such/jdk"));
            assert_eq!(ran.code, Some(3), "{args:?}");
            assert_has(&ran.err, &["needs `java`", "install JDK 17"]);
        }
        assert_has(&rehearsal(&[name, "lose-the-leader", "--jars", "."]).err, &["--engine apache"]);
    }
    let accepted = run(command(&["accept", &saved]).env("JAVA_HOME", "/no/such/jdk"));
    assert_has(&accepted.err, &["needs `java`"]);
    assert_eq!(rehearsal(&["run", &saved, "--engine", "model"]).code, Some(0));
}

#[test]
fn no_command_runs_the_model_on_what_needs_the_apache_engine() {
    let (_directory, file) = scenario(
        "name = 'a'\nduration = '60s'\ncluster = { controllers = 1, brokers = 1 }\n\
         clients = [{ id = 'p', java = { main = 'A' } }]",
    );
    for name in ["run", "sweep", "shrink", "explain", "accept", "confirm", "ui"] {
        let output = rehearsal(&[name, &file, "--allow-commands"]);
        assert_eq!(output.code, Some(3), "{name}");
        assert_has(&output.err, &["the model does not simulate"]);
    }
}

#[test]
fn a_scenario_that_its_engine_rejects_fails_a_batch_without_aborting_it() {
    let (_directory, steady) = scenario(STEADY);
    let (directory, saved) = scenario(
        "name = 'a'\nduration = '5s'\ncluster = { zookeeper = 1 }\n\
         apache = { kafka = '3.9.2', jars = '0', java = '17' }",
    );
    let junit = directory.path().join("junit.xml");
    let mut batch = command(&["run", &saved, &steady, "--json", "--junit"]);
    let ran = run(batch.arg(&junit).env("JAVA_HOME", "/no/such/jdk"));
    assert_eq!(ran.code, Some(3));
    let lines = json_lines(&ran.out);
    assert_eq!(lines[0]["verdict"], "pass");
    assert_eq!(lines[1]["file"], saved);
    assert_eq!(lines[2]["verdict"], "inconclusive");
    let junit = std::fs::read_to_string(junit).expect("the report is written");
    assert_has(&junit, &["errors=\"1\"", "classname=\"not run\" name=\"a\"", "1 run passed"]);
}

#[test]
fn runs_are_printed_as_json() {
    let (_directory, file) = scenario(STEADY);
    let output = rehearsal(&["run", &file, "--seeds", "3..4", "--json"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    let runs = json_lines(&output.out);
    assert_eq!(runs.len(), 2);
    for (run, seed) in runs.iter().zip(3..) {
        assert_eq!((&run["scenario"], &run["seed"]), (&"steady".into(), &seed.into()));
        assert_eq!(run["verdict"], "pass");
        assert_eq!(run["fingerprint"].as_str().map(str::len), Some(16));
        for list in ["violations", "steps"] {
            assert_eq!(run[list].as_array().map(Vec::len), Some(0), "{list}");
        }
        assert_eq!(run["impact"]["outages"].as_array().map(Vec::len), Some(0));
        let statistics = &run["statistics"];
        assert_eq!(statistics["simulated_seconds"], 10.0);
        for key in ["events", "cpu_seconds", "events_per_cpu_second", "peak_memory_bytes"] {
            assert!(statistics[key].as_f64().is_some_and(|number| number > 0.0), "{key}");
        }
    }
    assert_ne!(runs[0]["fingerprint"], runs[1]["fingerprint"]);
}

#[test]
fn a_failure_exits_1_and_its_replay_command_reproduces_it() {
    let (_directory, file) = scenario(
        &STEADY
            .replace("condition = \"zk.quorum\"", "condition = \"not zk.quorum and zk-1 is down\""),
    );
    let output = rehearsal(&["run", &file, "--seed", "5", "--quiet"]);
    assert_eq!((output.code, output.out.lines().count()), (Some(1), 1), "{}", output.out);
    assert_has(&output.out, &["FAIL  steady  seed 5", "expect at"]);
    let again = output.err.trim().strip_prefix("Replay: rehearsal ").expect("a command");
    let second = rehearsal(&[&again.split(' ').collect::<Vec<_>>()[..], &["--verbose"]].concat());
    assert_eq!(second.code, Some(1));
    let fingerprint = output.out.split("  ").nth(3).expect("a fingerprint");
    assert_has(&second.out, &[fingerprint, "Failures", "eventually"]);
}

#[test]
fn a_failed_assertion_is_reported_as_a_violation() {
    const FILE: &str = "tests/corpus/failing/panic--leads-without-votes.toml";
    let directory = tempfile::tempdir().expect("a temporary directory");
    let shrunk = directory.path().join("shrunk.toml").display().to_string();
    let finding = ["an assertion failed on controller-", "quorum_state.rs:"];
    for (args, code, parts) in [
        (&["run", FILE, "--seed", "2"][..], 1, &finding[..]),
        (&["run", FILE, "--seed", "2"], 1, &["--seed 2"]),
        (&["explain", FILE], 1, &finding),
        (&["run", FILE, "--seeds", "1..3"], 1, &["panic", "3 runs"]),
        (&["shrink", FILE, "--save", &shrunk], 1, &finding),
        (&["run", &shrunk], 1, &finding),
    ] {
        let output = rehearsal(args);
        let text = output.out + &output.err;
        assert_eq!(output.code, Some(code), "{args:?}: {text}");
        assert_has(&text.split_whitespace().collect::<Vec<_>>().join(" "), parts);
        assert!(!text.contains("panicked"), "{text}");
    }
    let shrunk = std::fs::read_to_string(shrunk).expect("the file was written");
    assert_eq!(shrunk.matches("do = ").count(), 1, "{shrunk}");
    let run = &json_lines(&rehearsal(&["run", FILE, "--json"]).out)[0];
    assert_eq!(run["violations"].as_array().map(Vec::len), Some(1), "the run ends there");
}

#[test]
fn an_unreached_coverage_point_is_inconclusive() {
    let (_directory, file) =
        scenario(&STEADY.replace("[expect]", "[expect]\nsometimes = [\"session-expired\"]"));
    let output = rehearsal(&["run", &file, "--seeds", "1..2", "--twice"]);
    assert_eq!(output.code, Some(2), "{}{}", output.err, output.out);
    assert_has(
        &output.out,
        &["INCONCLUSIVE  2 runs: 2 passed; 1 coverage point never reached", "NEVER"],
    );
    let single_run = rehearsal(&["run", &file]);
    assert_eq!(
        single_run.code,
        Some(0),
        "coverage points do not affect a single seed: {}",
        single_run.out
    );
}

#[test]
fn a_trace_starts_with_its_format_version() {
    let (directory, file) = scenario(STEADY);
    let trace = directory.path().join("trace.jsonl");
    let output = rehearsal(&["run", &file, "--trace", &trace.display().to_string()]);
    assert_eq!(output.code, Some(0), "{}{}", output.err, output.out);
    let lines = json_lines(&std::fs::read_to_string(trace).expect("the trace is written"));
    assert_eq!(lines[0]["format"], "rehearsal-trace");
    assert_eq!((&lines[0]["version"], &lines[0]["seed"]), (&1.into(), &1.into()));
    assert!(lines.len() > 100);
}

#[test]
fn up_prints_addresses_and_serves_until_sigterm() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().display().to_string();
    let mut child = Command::new(env!("CARGO_BIN_EXE_rehearsal"))
        .args(["up", "--zookeepers", "1", "--brokers", "0", "--data", &data])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the command starts");
    let out = BufReader::new(child.stdout.take().expect("the stream is piped"));
    let lines: Vec<String> =
        out.lines().map(|line| line.expect("the content is UTF-8")).take(4).collect();
    assert_has(&lines[0], &["zk-1  127.0.0.1:", "zk-1/data"]);
    let address = lines[3].strip_prefix("connect  ").expect("the client address is printed");
    // Like `echo ruok | nc`, the client half-closes the connection before it reads.
    let mut stream = TcpStream::connect(address).expect("the server listens");
    std::io::Write::write_all(&mut stream, b"ruok\n").expect("the server reads");
    stream.shutdown(std::net::Shutdown::Write).expect("the connection is open");
    assert_eq!(std::io::read_to_string(stream).expect("the server responds"), "imok");
    let id = child.id().to_string();
    let killed = kill().args(["-TERM", &id]).status().expect("a shell is installed");
    assert!(killed.success());
    assert_eq!(child.wait().expect("the process exits").code(), Some(0));
}

#[test]
fn up_reports_startup_errors() {
    let output = run(command(&["up"]).env("RUST_LOG", "info,sim=loud"));
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["error: RUST_LOG", "`sim=loud`", "help: expected a level"]);
    let directory = tempfile::tempdir().expect("a temporary directory");
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = taken.local_addr().expect("the socket is bound").port().to_string();
    let data = directory.path().display().to_string();
    let args = ["up", "--zookeepers", "1", "--brokers", "0", "--port", &port, "--data", &data];
    let output = rehearsal(&args);
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["error: cannot use 127.0.0.1:", &port]);
}

#[test]
fn oversized_and_zero_duration_scenarios_are_rejected() {
    let output = rehearsal(&["run", "/dev/zero"]);
    assert_eq!(output.code, Some(3));
    assert_has(&output.err, &["`/dev/zero`: the file is larger than 1 MiB"]);
    let text = "name = \"nothing\"\nduration = \"0s\"\n[cluster]\nzookeeper = 1\n";
    let (_directory, file) = scenario(text);
    let output = rehearsal(&["run", &file]);
    assert_eq!(output.code, Some(3));
    assert_has(&output.err, &["scenario.toml:2:", "`duration` must be greater than zero"]);
}
