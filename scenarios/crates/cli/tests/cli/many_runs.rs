//! Several runs in one command: the summary, the output order, and the output after Ctrl-C.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::{STEADY, assert_has, command, json_lines, rehearsal};

const ENDLESS: &str = "1..1000000000";

/// Three scenarios in a temporary folder: one passes, one always fails, one takes long.
fn scenarios() -> (tempfile::TempDir, [String; 3]) {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str, text: String| {
        let path = folder.path().join(format!("{name}.toml"));
        std::fs::write(&path, text.replace("\"steady\"", &format!("\"{name}\"")))
            .expect("the scenario is written");
        path.display().to_string()
    };
    let good = file("good", STEADY.to_owned());
    let bad = file("bad", STEADY.replace("zk.quorum", "zk-1 is down"));
    let slow = file("slow", STEADY.replace("\"10s\"", "\"100000s\""));
    (folder, [good, bad, slow])
}

/// Removes the statistics from the output, which differ between runs.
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
    let (_folder, [good, bad, _]) = scenarios();
    for format in [&[][..], &["--quiet"], &["--json"]] {
        let run = |jobs: &str| {
            let args = ["run", &good, &bad, "--seeds", "1..6", "--jobs", jobs];
            rehearsal(&[&args[..], format].concat())
        };
        let one = run("1");
        let four = run("4");
        assert_eq!(one.code, Some(1), "{}", one.err);
        assert_eq!(one.code, four.code);
        assert_eq!(without_cost(&one.out), without_cost(&four.out));
        assert_eq!(one.err, four.err);
        if !format.contains(&"--json") {
            assert_eq!(one.out, four.out, "equal bytes");
        }
    }
}

#[test]
fn failures_come_first_with_their_seeds_and_checks() {
    let (_folder, [good, bad, _]) = scenarios();
    let output = rehearsal(&["run", &good, &bad, "--seeds", "4..6"]);
    assert_eq!((output.code, output.err.as_str()), (Some(1), ""));
    assert!(
        output.out.starts_with(
            "FAIL  6 runs: 3 failed, 3 passed\n\nFAIL  bad  seed 4, and 2 more: 5, 6\n"
        )
    );
    let again = format!("  rehearsal run {bad} --seed 4\n");
    assert_has(&output.out, &["first seed", "checks", &again]);
    let row = |name: &str| {
        let line =
            output.out.lines().position(|line| line.trim_start().starts_with(&format!("{name} ")));
        line.expect("it has a row")
    };
    assert!(row("bad") < row("good"), "{}", output.out);
}

#[test]
fn quiet_is_a_line_for_each_scenario() {
    let (_folder, [good, bad, _]) = scenarios();
    let output = rehearsal(&["run", "--quiet", &good, &bad, "--seeds", "4..6"]);
    assert_eq!(output.code, Some(1));
    assert_eq!(
        output.out,
        "PASS  good  seeds 4..6  3 passed\n\
         FAIL  bad  seeds 4..6  3 failed, 0 passed  first seed 4: expect\n"
    );
    assert_eq!(output.err, format!("run it again: rehearsal run {bad} --seed 4\n"));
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
    let killed = Command::new("kill").args(["-INT", &id]).status().expect("kill is there");
    assert!(killed.success());
}

fn rest(mut pipe: impl Read) -> String {
    let mut text = String::new();
    pipe.read_to_string(&mut text).expect("it is text");
    text
}

#[test]
fn an_interrupted_command_says_how_to_continue() {
    let (_folder, [good, ..]) = scenarios();
    let mut child = started(command(&["run", &good, "--seeds", ENDLESS, "--json", "--jobs", "2"]));
    let mut out = BufReader::new(child.stdout.take().expect("it is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("a run is printed");
    interrupt(&child);
    let printed = rest(out).lines().count() + 1;
    let err = rest(child.stderr.take().expect("it is piped"));
    assert_eq!(child.wait().expect("it ends").code(), Some(130), "{err}");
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
fn finished_scenarios_are_printed_before_an_interrupt() {
    let (_folder, [good, _, slow]) = scenarios();
    let mut child = started(command(&["run", &good, &slow, &good, "--seeds", "3..4", "--quiet"]));
    let mut out = BufReader::new(child.stdout.take().expect("it is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("the first scenario is printed");
    assert_eq!(line, "PASS  good  seeds 3..4  2 passed\n");
    interrupt(&child);
    assert_eq!(rest(out), "");
    let err = rest(child.stderr.take().expect("it is piped"));
    assert_eq!(child.wait().expect("it ends").code(), Some(130), "{err}");
    assert_eq!(
        err,
        format!(
            "interrupted after 2 of 6 runs\n\
             to continue: rehearsal run {slow} {good} --seeds 3..4 --quiet\n"
        )
    );
}

#[test]
fn a_closed_output_ends_it_quietly() {
    let (_folder, [good, ..]) = scenarios();
    let mut child = started(command(&["run", &good, "--seeds", ENDLESS, "--json"]));
    let mut out = BufReader::new(child.stdout.take().expect("it is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("a run is printed");
    drop(out);
    assert_eq!(rest(child.stderr.take().expect("it is piped")), "");
    assert_eq!(child.wait().expect("it ends").code(), Some(141));
}

#[test]
fn platforms_are_columns_and_say_why_they_cannot_play() {
    let both = "--platform=kafka-3.9-zookeeper,kafka-4.1-kraft";
    let last_replica = "scenarios/platforms/10-the-last-in-sync-replica-dies.toml";
    let table = rehearsal(&["run", last_replica, "steady-state", both]);
    assert_eq!(table.code, Some(1), "{}", table.err);
    assert_has(&table.out, &["eventually leader(orders-0) is up   no", "kafka-4.1-kraft: not run"]);

    let runs = json_lines(&rehearsal(&["run", last_replica, both, "--json"]).out);
    assert_eq!(runs[1]["platform"], "kafka-4.1-kraft");
    assert_eq!([&runs[0]["verdict"], &runs[1]["verdict"]], ["fail", "pass"]);

    let unknown = rehearsal(&["run", last_replica, "--platform=kafka-4.1-zookeeper"]);
    assert_has(&unknown.err, &["the platforms are kafka-2.3-zookeeper"]);
}

#[test]
fn a_gate_cannot_be_green_by_another_platform_or_by_an_old_report() {
    let moved = ["run", "lose-the-leader-broker", "--platform", "kafka-4.1-kraft", "--quiet"];
    assert_eq!(rehearsal(&moved).code, Some(1));

    let folder = tempfile::tempdir().expect("a folder");
    let report = folder.path().join("gate.xml").display().to_string();
    rehearsal(&["run", "lose-the-leader", "--quiet", "--junit", &report]);
    assert_has(&std::fs::read_to_string(&report).expect("it was written"), &["<testsuite"]);
    let refused = rehearsal(&[&moved[..], &["--junit", &report]].concat());
    assert_eq!(refused.code, Some(3));
    assert_eq!(std::fs::read_to_string(report).expect("it is there"), "");
}

#[test]
fn a_sweep_that_leaves_seeds_out_is_inconclusive() {
    let output = rehearsal(&["sweep", "--seeds", "1..1000000", "--time-limit", "1ms"]);
    assert_eq!(output.code, Some(2), "{}", output.out);
    assert_has(&output.out, &["INCONCLUSIVE"]);
    let output = rehearsal(&["sweep", "--seeds", "1..1000000", "--time-limit", "1s"]);
    assert_eq!(output.code, Some(2), "{}", output.out);
}
