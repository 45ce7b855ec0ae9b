//! Several runs in one command: the summary, the output order, and the output after Ctrl-C.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::{STEADY, assert_has, command, json_lines, rehearsal};

const ENDLESS: &str = "1..1000000000";

/// Writes three scenarios to a temporary directory: one passes, one always fails, and one is slow.
fn scenarios() -> (tempfile::TempDir, [String; 3]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = |name: &str, text: String| {
        let path = directory.path().join(format!("{name}.toml"));
        std::fs::write(&path, text.replace("\"steady\"", &format!("\"{name}\"")))
            .expect("the scenario is written");
        path.display().to_string()
    };
    let good = file("good", STEADY.to_owned());
    let bad = file("bad", STEADY.replace("zk.quorum", "zk-1 is down"));
    let slow = file("slow", STEADY.replace("\"10s\"", "\"100000s\""));
    (directory, [good, bad, slow])
}

/// Removes the statistics from the output, because they differ between runs.
fn without_cost(out: &str) -> String {
    let lines = out.lines().map(|line| match serde_json::from_str::<Value>(line) {
        Ok(mut run) => {
            run["statistics"] = Value::Null;
            run.to_string()
        }
        Err(_) => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn output_does_not_depend_on_the_number_of_jobs() {
    let (_directory, [good, bad, _]) = scenarios();
    for format in [&[][..], &["--quiet"], &["--json"]] {
        let run = |jobs: &str| {
            let args = ["run", &good, &bad, "--seeds", "1..6", "--jobs", jobs];
            rehearsal(&[&args[..], format].concat())
        };
        let serial = run("1");
        let parallel = run("4");
        assert_eq!(serial.code, Some(1), "{}", serial.err);
        assert_eq!(serial.code, parallel.code);
        assert_eq!(without_cost(&serial.out), without_cost(&parallel.out));
        assert_eq!(serial.err, parallel.err);
        if !format.contains(&"--json") {
            assert_eq!(serial.out, parallel.out, "equal bytes");
        }
    }
}

#[test]
fn failures_are_listed_first_with_their_seeds_and_invariants() {
    let (_directory, [good, bad, _]) = scenarios();
    let output = rehearsal(&["run", &good, &bad, "--seeds", "4..6"]);
    assert_eq!((output.code, output.err.as_str()), (Some(1), ""));
    let build = report::replay::Build::current();
    assert!(output.out.starts_with(&format!(
        "FAIL  6 runs: 3 failed, 3 passed\nBuild: {build}\n\nFAIL  bad  seed 4 and 2 more: 5, 6\n"
    )));
    let again = format!("  Replay: rehearsal run {bad} --seed 4\n");
    assert_has(&output.out, &["first seed", "failures", &again]);
    let row = |name: &str| {
        let line =
            output.out.lines().position(|line| line.trim_start().starts_with(&format!("{name} ")));
        line.expect("the scenario has a row")
    };
    assert!(row("bad") < row("good"), "{}", output.out);
}

#[test]
fn quiet_prints_one_line_per_scenario() {
    let (_directory, [good, bad, _]) = scenarios();
    let output = rehearsal(&["run", "--quiet", &good, &bad, "--seeds", "4..6"]);
    assert_eq!(output.code, Some(1));
    assert_eq!(
        output.out,
        "PASS  good  seeds 4..6  3 passed\n\
         FAIL  bad  seeds 4..6  3 failed, 0 passed  first seed 4: expect\n"
    );
    assert_eq!(output.err, format!("Replay: rehearsal run {bad} --seed 4\n"));
    let output = rehearsal(&["run", "--quiet", &good, "--seed", "4"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""));
    assert!(output.out.starts_with("PASS  good  seed 4  "), "{}", output.out);
    assert_eq!(output.out.lines().count(), 1);
}

fn started(mut command: Command) -> Child {
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command starts")
}

fn interrupt(child: &Child) {
    let id = child.id().to_string();
    let killed = crate::kill().args(["-INT", &id]).status().expect("a shell is installed");
    assert!(killed.success());
}

fn rest(mut pipe: impl Read) -> String {
    let mut text = String::new();
    pipe.read_to_string(&mut text).expect("the content is UTF-8");
    text.split_inclusive('\n').filter(|line| !line.starts_with("progress: ")).collect()
}

#[test]
fn an_interrupted_command_says_how_to_continue() {
    let (_directory, [good, ..]) = scenarios();
    let mut child = started(command(&["run", &good, "--seeds", ENDLESS, "--json", "--jobs", "2"]));
    let mut out = BufReader::new(child.stdout.take().expect("the stream is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("a run is printed");
    interrupt(&child);
    let printed = 1 + rest(out).lines().filter(|line| line.contains(r#""type":"run""#)).count();
    let err = rest(child.stderr.take().expect("the stream is piped"));
    assert_eq!(child.wait().expect("the process exits").code(), Some(130), "{err}");
    let next = printed + 1;
    assert_eq!(
        err,
        format!(
            "interrupted after {printed} of 1000000000 runs\n\
             to continue: rehearsal run {good} --seeds {next}..1000000000 --jobs 2 --json\n"
        )
    );
}

#[test]
fn an_interrupted_diagnosis_keeps_the_run_and_its_files() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let [saved, page] =
        ["run.toml", "run.html"].map(|name| directory.path().join(name).display().to_string());
    let name = "lose-two-of-three-zookeepers-under-load";
    let mut child = started(command(&["run", name, "--save", &saved, "--html", &page]));
    let mut out = BufReader::new(child.stdout.take().expect("the stream is piped"));
    // The verdict is printed when the diagnosis begins.
    out.read_line(&mut String::new()).expect("the verdict is printed");
    interrupt(&child);
    assert!(rest(out).contains("Replay: "));
    child.wait().expect("the process exits");
    assert_eq!(crate::rehearsal(&["run", "--quiet", &saved]).code, Some(0));
    assert!(std::fs::read_to_string(&page).expect("the report exists").contains(name));
}

#[test]
fn finished_scenarios_are_printed_before_an_interrupt() {
    let (_directory, [good, _, slow]) = scenarios();
    let mut child = started(command(&["run", &good, &slow, &good, "--seeds", "3..4", "--quiet"]));
    let mut out = BufReader::new(child.stdout.take().expect("the stream is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("the first scenario is printed");
    assert_eq!(line, "PASS  good  seeds 3..4  2 passed\n");
    interrupt(&child);
    assert_eq!(rest(out), "INTERRUPTED  these results cover 2 of 6 runs\n\n");
    let err = rest(child.stderr.take().expect("the stream is piped"));
    assert_eq!(child.wait().expect("the process exits").code(), Some(130), "{err}");
    assert_eq!(
        err,
        format!(
            "interrupted after 2 of 6 runs\n\
             to continue: rehearsal run {slow} {good} --seeds 3..4 --quiet\n"
        )
    );
}

#[test]
fn a_closed_pipe_exits_silently() {
    let (_directory, [good, ..]) = scenarios();
    let mut child = started(command(&["run", &good, "--seeds", ENDLESS, "--json"]));
    let mut out = BufReader::new(child.stdout.take().expect("the stream is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("a run is printed");
    drop(out);
    assert_eq!(rest(child.stderr.take().expect("the stream is piped")), "");
    assert_eq!(child.wait().expect("the process exits").code(), Some(141));
}

#[test]
fn kafka_versions_are_compared_in_columns_and_skipped_ones_show_a_reason() {
    let both = "--kafka-version=3.9-zookeeper,4.1-kraft";
    let last_replica = "scenarios/comparisons/10-the-last-in-sync-replica-dies.toml";
    let table = rehearsal(&["run", last_replica, "steady-state", both]);
    assert_eq!(table.code, Some(1), "{}", table.err);
    assert_has(
        &table.out,
        &["eventually `leader(orders-0) is up`   timed out", "4.1-kraft: not run"],
    );

    let runs = json_lines(&rehearsal(&["run", last_replica, both, "--json"]).out);
    assert_eq!(runs[1]["kafka_version"], "4.1-kraft");
    assert_eq!([&runs[0]["verdict"], &runs[1]["verdict"]], ["fail", "pass"]);

    let unknown = rehearsal(&["run", last_replica, "--kafka-version=4.1-zookeeper"]);
    assert_has(&unknown.err, &["one of these releases: 2.3-zookeeper"]);
}

#[test]
fn another_kafka_version_or_a_stale_report_cannot_make_ci_pass() {
    let moved = ["run", "lose-the-leader-broker-2-5", "--kafka-version", "4.1-kraft", "--quiet"];
    assert_eq!(rehearsal(&moved).code, Some(1));

    let directory = tempfile::tempdir().expect("a temporary directory");
    let report = directory.path().join("gate.xml").display().to_string();
    rehearsal(&["run", "lose-the-leader", "--quiet", "--junit", &report]);
    assert_has(&std::fs::read_to_string(&report).expect("the file was written"), &["<testsuite"]);
    rehearsal(&[&moved[..], &["--junit", &report]].concat());
    assert_has(&std::fs::read_to_string(&report).expect("the file was written"), &["<failure"]);
    let rejected = rehearsal(&["run", "no-such-scenario", "--junit", &report]);
    assert_eq!(rejected.code, Some(3));
    assert_eq!(std::fs::read_to_string(report).expect("the file exists"), "");
}

#[test]
fn a_sweep_that_times_out_before_all_seeds_is_inconclusive() {
    let output = rehearsal(&["sweep", "--seeds", "1..1000000", "--time-limit", "1ms"]);
    assert_eq!(output.code, Some(2), "{}", output.out);
    assert_has(&output.out, &["INCONCLUSIVE"]);
    let output = rehearsal(&["sweep", "--seeds", "1..1000000", "--time-limit", "1s"]);
    assert_eq!(output.code, Some(2), "{}", output.out);
}

#[test]
fn a_comparison_of_versions_names_the_coverage_point_that_makes_it_inconclusive() {
    let (_directory, file) = super::scenario(
        r#"
name = "idle"
duration = "10s"
cluster = { controllers = 1, brokers = 1 }
expect = { sometimes = ["unclean-election"] }
"#,
    );
    let output = rehearsal(&["run", &file, "--seeds", "1..2", "--kafka-version", "4.1,4.4"]);
    assert_eq!(output.code, Some(2), "{}{}", output.out, output.err);
    assert_has(&output.out, &["INCONCLUSIVE", "reached the coverage point `unclean-election`"]);
}
