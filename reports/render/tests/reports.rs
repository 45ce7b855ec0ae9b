//! Tests the text and JSON reports of fixed runs.

use insta::assert_snapshot;
use render::sweep::by_scenario;
use render::text;
use report::batch::Batch;
use report::known::ViolationKind;
use report::replay::Build;
use report::rule::Rule;
use report::run::{
    AllowedLoss, ClientSummary, ExecutedStep, Expectation, ExpectationKind, ExpectationStatus,
    InconclusiveKind, Outage, Run, Symptom, Table, Verdict, Violation, Work,
};
use report::run_data;
use report::style::Style;
use report::time::duration;
use report::timeline::{Timeline, TimelineEntry, TimelineKind};
use report::verdict::{Conclusion, Finding};
use serde_json::json;

/// Keeps the snapshots independent of the current revision.
fn build() -> Build {
    Build { version: "1.2.3".to_owned(), simulation: "4f2a".to_owned() }
}

fn line(at: u64, kind: TimelineKind, node: &str, message: &str) -> TimelineEntry {
    TimelineEntry::new(at, kind, node, locales::Message::verbatim(message))
}

fn expectation(condition: &str, status: ExpectationStatus, explanation: &str) -> Finding {
    Finding::Expectation(Expectation::new(
        ExpectationKind::Condition,
        condition.to_owned(),
        status,
        explanation.to_owned(),
    ))
}

/// The leader is killed, and all expectations are met.
fn passed() -> Run {
    let outage = |operation: &str, from, to: Option<u64>, expected: &str| {
        let mut outage =
            Outage::new(operation.to_owned(), duration(from), Work::ZooKeeper, Symptom::Stalls);
        outage.client = operation.split(['(', ')']).nth(1).unwrap_or_default().to_owned();
        outage.to = to.map(duration);
        outage.expected = Some(expected.to_owned());
        outage
    };
    let mut client = ClientSummary::default();
    client.operation = "write(w1)".to_owned();
    client.offered = 1_205;
    client.acknowledged = 1_200;
    client.given_up = 5;
    client.longest_wait = duration(4_522_000);

    let held = expectation("eventually zk.quorum", ExpectationStatus::Held, "came true at 20.401s");
    let conclusion = Conclusion::of(vec![held], true, duration(60_000_000));
    let mut run = Run::new("lose-the-leader".to_owned(), 7, conclusion);
    run.build = build();
    run.fingerprint = "00a1b2c3d4e5f607".to_owned();
    run.clients = vec![client];
    run.impact.outages = vec![
        outage("write(w1)", 19_990_250, Some(24_512_345), "opens down..down + 2s"),
        outage("session(r1)", 20_000_300, None, "opens down..down + 2s, never closes"),
    ];
    run.steps = vec![ExecutedStep::new(
        "down".to_owned(),
        duration(20_000_000),
        "kill zk-3".to_owned(),
        vec!["zk-3".to_owned()],
    )];
    run.coverage_points = vec!["connection-loss".to_owned(), "leader-elected".to_owned()];
    *run_data::timeline_mut(&mut run) = Timeline::from_iter([
        line(612_000, TimelineKind::KeyEvent, "zk-3", "leads epoch 1"),
        line(613_000, TimelineKind::Event, "zk-1", "follows 3 in epoch 1"),
        line(20_000_000, TimelineKind::Fault, "down", "kill zk-3"),
        line(20_000_250, TimelineKind::Outage, "write(w1)", "outage starts"),
        line(20_400_100, TimelineKind::KeyEvent, "zk-2", "leads epoch 2"),
    ]);
    run.final_state = vec![Table {
        columns: ["server", "state"].map(str::to_owned).to_vec(),
        rows: vec![["zk-2", "leading"].map(str::to_owned).to_vec()],
    }];
    run.losses = vec![AllowedLoss::new("orders".to_owned(), "acks=1".to_owned())];
    run.losses[0].records = 84;
    run.remarks = vec!["compaction is not simulated".to_owned()];
    run.statistics.simulated_seconds = 60.0;
    run.statistics.events = 123_456;
    run.statistics.cpu_seconds = 0.25;
    run.statistics.events_per_cpu_second = 493_824.0;
    run.statistics.simulated_seconds_per_cpu_second = 240.0;
    run.statistics.peak_memory_bytes = 23 << 20;
    run.reproduce = "rehearsal run lose-the-leader --seed 7".to_owned();
    run
}

/// A server reverts to an older epoch, and there is an unexpected outage.
fn failed() -> Run {
    violating(Rule::ZooKeeperEpochOrder)
}

fn violating(rule: Rule) -> Run {
    let mut violation = Violation::new(
        rule,
        "A server never goes back to an older epoch.".to_owned(),
        duration(20_000_100),
        "zk-3 had accepted epoch 2 and now has 1".to_owned(),
        ViolationKind::Scenario,
    );
    violation.preceding_steps = vec!["20.000s ! down kill zk-3".to_owned()];
    let mut run = passed().with_finding(Finding::Violation(violation));
    run.seed = 8;
    run.impact.outages[0].expected = None;
    run.reproduce = "rehearsal run lose-the-leader --seed 8".to_owned();
    run
}

fn inconclusive() -> Run {
    let reason = InconclusiveKind::StepNotExecuted.with("step `down` never fired".to_owned());
    let mut run = passed().with_finding(Finding::Inconclusive(reason));
    run.seed = 9;
    run.impact.outages = Vec::new();
    run.reproduce = "rehearsal run lose-the-leader --seed 9".to_owned();
    run
}

#[test]
fn the_short_report_fits_on_one_screen() {
    assert_snapshot!(text::short(&failed(), &Style { colour: false, width: 80 }), @r"
    FAIL  lose-the-leader  seed 8
    The invariant zookeeper-epoch-order was violated. From 20 s until the end of the
    run, client r1 could not use ZooKeeper.

    Failures
      20.0 s  zookeeper-epoch-order: zk-3 had accepted epoch 2 and now has 1

    Impact
      20.0 s  client w1 could not use ZooKeeper for 4.5 s
      20.0 s  client r1 could not use ZooKeeper until the end

    Held: 1 expectation; 0 invariants
    Replay: rehearsal run lose-the-leader --seed 8  # simulation 4f2a
    ");
}

#[test]
fn the_verbose_report_has_every_section() {
    let text = text::everything(&failed(), &Style::default());
    for part in [
        "preceding events\n      20.000s ! down kill zk-3",
        "met      eventually zk.quorum: came true at 20.401s",
        "not listed",
        "0.613 s   zk-1       follows 3 in epoch 1",
        "zk-2     leading",
        "compaction is not simulated",
        "123,456 events, 0.250 s of CPU time",
        "fingerprint 00a1b2c3d4e5f607",
        "\nReplay: rehearsal run lose-the-leader --seed 8  # simulation 4f2a\n",
    ] {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
fn text_fits_the_terminal_and_colour_does_not_change_it() {
    for run in [passed(), failed(), inconclusive()] {
        for width in [80, 100] {
            for render in [text::short, text::everything] {
                let plain = render(&run, &Style { colour: false, width });
                let painted = render(&run, &Style { colour: true, width });
                assert_ne!(painted, plain);
                assert_eq!(without_escapes(&painted), plain);
                let widest = plain.lines().map(|line| line.chars().count()).max();
                assert!(widest <= Some(width), "{widest:?} columns:\n{plain}");
            }
        }
    }
}

fn without_escapes(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain.push_str(part.split_once('m').map_or("", |(_, rest)| rest));
    }
    plain
}

#[test]
fn control_characters_in_names_are_escaped() {
    let mut run = passed();
    run_data::timeline_mut(&mut run).add(line(
        0,
        TimelineKind::Event,
        "zk-1",
        "says \u{1b}[2J\u{7}",
    ));
    assert!(!text::everything(&run, &Style::default()).contains(['\u{1b}', '\u{7}']));
}

#[test]
fn one_line_has_the_first_reason() {
    let lines =
        [passed(), failed(), inconclusive()].map(|run| text::one_line(&run, &Style::default()));
    assert_snapshot!(lines.join("\n"), @"
    PASS  lose-the-leader  seed 7  00a1b2c3d4e5f607
    FAIL  lose-the-leader  seed 8  00a1b2c3d4e5f607  zookeeper-epoch-order at 20.000 s: zk-3 had accepted epoch 2 and now has 1
    INCONCLUSIVE  lose-the-leader  seed 9  00a1b2c3d4e5f607  step `down` never fired
    ");
}

#[test]
fn json_has_times_in_seconds() {
    let run: serde_json::Value =
        serde_json::from_str(&failed().to_json()).expect("the output is valid JSON");
    assert_eq!(run["verdict"], "fail");
    assert_eq!(run["violations"][0]["invariant"], "zookeeper-epoch-order");
    assert_eq!(
        run["impact"]["outages"][0],
        json!({
            "operation": "write(w1)", "from": 19.99025, "to": 24.512345, "expected": null,
            "work": "zookeeper", "symptom": "stalls", "is_closing": false,
            "client": "w1", "group": null, "longest_stretch": null, "absent_members": [], "errors": [],
            "topic": null, "partitions": [], "topic_partitions": 0,
        })
    );
    assert_eq!(
        run["steps"],
        json!([{ "id": "down", "at": 20.0, "action": "kill zk-3", "nodes": ["zk-3"], "effect": { "kind": "full" } }])
    );
    assert_eq!(run["losses"][0]["records"], 84);
    assert!(run.get("timeline").is_none());
}

#[test]
fn the_summary_of_many_runs_lists_failures_first() {
    let mut summary = Batch::default();
    let wanted = ["connection-loss".to_owned(), "session-resumed".to_owned()];
    for mut run in [passed(), inconclusive(), failed()] {
        run.sometimes = wanted.to_vec();
        summary.add_run(&run);
    }
    assert_eq!(summary.verdict(), Verdict::Fail);
    assert_snapshot!(by_scenario::render(&summary, &Style::default()), @r"
    FAIL  3 runs: 1 failed, 1 inconclusive, 1 passed; 1 coverage point never reached
    Build: rehearsal 1.2.3, simulation 4f2a

    FAIL  lose-the-leader  seed 8
      zookeeper-epoch-order at 20.000 s: zk-3 had accepted epoch 2 and now has 1
      Replay: rehearsal run lose-the-leader --seed 8

    INCONCLUSIVE  lose-the-leader  seed 9
      step `down` never fired
      Replay: rehearsal run lose-the-leader --seed 9

      scenario          runs   pass   fail   inconclusive   first seed   failures
     ──────────────────────────────────────────────────────────────────────────────────────────
      lose-the-leader   3      1      1      1              8            zookeeper-epoch-order

    Impact
      - 2 runs had an outage (first: seed 7)
      - 2 runs ended during an outage (first: seed 7)

    Outages
      operation     runs     shortest   median     longest     expected
     ──────────────────────────────────────────────────────────────────────────────────────────────
      session(r1)   2 of 3   39.999 s   39.999 s   until end   opens down..down + 2s, never closes
      write(w1)     1 of 3   4.522 s    4.522 s    4.522 s     not listed
      write(w1)     1 of 3   4.522 s    4.522 s    4.522 s     opens down..down + 2s

    Coverage points  with the number of runs that reached each
      lose-the-leader: `session-resumed` NEVER, `connection-loss` 3×
    ");
}

#[test]
fn runs_with_the_same_failure_are_grouped() {
    let mut summary = Batch::default();
    for seed in 1..=30 {
        let mut run = match seed {
            20 => violating(Rule::CommittedWriteLost),
            _ if seed % 2 == 0 => failed(),
            _ => passed(),
        };
        run.seed = seed;
        summary.add_run(&run);
    }
    let style = Style::default();
    let text = by_scenario::render(&summary, &style);
    let kinds: Vec<_> = text.lines().filter(|line| line.starts_with("FAIL")).collect();
    assert_snapshot!(kinds.join("\n"), @"
    FAIL  30 runs: 15 failed, 15 passed
    FAIL  lose-the-leader  seed 2 and 13 more: 4, 6, 8, 10, 12, 14, 16, 18, 22, …
    FAIL  lose-the-leader  seed 20
    ");
    assert_snapshot!(
        by_scenario::lines(&summary, &style).join("\n"),
        @"FAIL  lose-the-leader  seeds 1..30  15 failed, 15 passed  first seed 2: \
             zookeeper-epoch-order"
    );
    assert_eq!(
        by_scenario::reproduce_commands(&summary),
        ["rehearsal run lose-the-leader --seed 8"]
    );
}

#[test]
fn an_unreached_coverage_point_makes_many_runs_inconclusive() {
    let mut run = passed();
    run.sometimes = vec!["session-resumed".to_owned()];
    assert_eq!(Batch::from(&run).verdict(), Verdict::Pass, "a replay need not reach the point");
    let mut summary = Batch::new(false);
    summary.add_run(&run);
    summary.add_run(&run);
    assert_eq!(summary.verdict(), Verdict::Inconclusive);
    assert_eq!(
        summary.results_of_all_runs()[0].message,
        "lose-the-leader: none of 2 runs reached the coverage point `session-resumed`"
    );
    assert_eq!(
        by_scenario::reproduce_commands(&summary),
        Vec::<String>::new(),
        "each run passed on its own"
    );
}

#[test]
fn an_interrupted_command_does_not_pass() {
    let mut summary = Batch::default();
    summary.add_run(&passed());
    summary.interrupted(1_000);
    let text = by_scenario::render(&summary, &Style::default());
    assert!(text.starts_with("INTERRUPTED  1 of 1,000 runs: 1 passed\n"), "{text}");
    summary.add_run(&failed());
    assert!(by_scenario::render(&summary, &Style::default()).starts_with("FAIL  2 of 1,000 runs"));
}

#[test]
fn a_report_without_a_cluster_is_only_about_the_guests() {
    let run_with = |findings, is_complete| {
        let conclusion = Conclusion::of(findings, is_complete, duration(0));
        let mut run = Run::new("register".to_owned(), 7, conclusion);
        run.build = build();
        run.has_guests = true;
        run.has_only_guests = true;
        run.reproduce = "cargo test".to_owned();
        run
    };
    let run = run_with(Vec::new(), true);
    assert_eq!(
        text::short(&run, &Style::default()),
        "PASS  register  seed 7\nNo guest failed.\n\n\
         Replay: cargo test  # simulation 4f2a\n"
    );

    let open = expectation("always up(a)", ExpectationStatus::NotEvaluated, "");
    let panic = Violation::new(
        Rule::Guest,
        String::new(),
        duration(2_000_000),
        "a panicked".to_owned(),
        ViolationKind::Scenario,
    );
    let run = run_with(vec![open, Finding::Violation(panic)], false);
    assert_eq!(
        text::short(&run, &Style::default()),
        "FAIL  register  seed 7\nGuest failure at 2.000 s: a panicked.\n\n\
         Replay: cargo test  # simulation 4f2a\n"
    );
}
