//! Compares the simulation with the real Kafka recordings in `tests/corpus/real`. Java is not
//! required. These tests also generate the README files there, if you run them with
//! `INSTA_UPDATE=always`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use differential::comparison::{Agreement, Comparison, RESOLUTION_MS, TOLERANCE_PERCENT, compare};
use differential::observation::{Fact, Observation};
use differential::recording::RealRecording;
use differential::text::{first_difference, side_by_side, time_cells, verdict};
use rehearsal::Verdict;
use report::style::Style;
use runner::invariant_list::KnownIssue;
use scenario::kafka_variant::KafkaVariant;
use scenario::known_issue::Evidence;
use scenario::move_to_variant;
use scenario::plan::make_plan;
use tests::{assert_generated, corpus, root, stem};

const SEEDS: u64 = 20;
/// Known issues whose scenarios are also listed in `tests/corpus/real/README.md`.
const MIGRATION_ISSUES: [&str; 3] =
    ["finalized-by-accident", "rollback-epoch-ahead", "stale-migration-znode"];
const PLAIN: Style = Style { colour: false, width: 100 };

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Loads a scenario's recordings. Control runs are stored in the same file as the main scenario.
fn recordings_of(scenario: &str) -> Vec<RealRecording> {
    let file = scenario.trim_end_matches("--control");
    let text = read(&root().join(format!("tests/corpus/real/recordings/{file}.jsonl")));
    let mut recordings = RealRecording::parse_all(&text).expect("the recordings file is valid");
    recordings.retain(|recording| recording.scenario == scenario);
    recordings
}

/// Simulates a recording's plan with seeds 1 to `seeds`.
fn simulate(path: &Path, recording: &RealRecording, seeds: u64) -> Vec<Observation> {
    let scenario = scenario::parse(&read(path), stem(path)).expect("a recorded scenario is valid");
    let original = scenario.build_cluster(None).expect("the scenario defines its cluster");
    let kafka_variant: KafkaVariant = recording.model.parse().expect("the Kafka version is valid");
    let scenario = move_to_variant(&scenario, &original, kafka_variant)
        .expect("the scenario ran on this Kafka version");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its cluster");
    let mut plan = make_plan(&scenario, &cluster, recording.seed);
    assert!(recording.is_of(&plan), "{} has changed: record it again", stem(path));
    recording.run.pin_replicas(&mut plan);
    (1..=seeds).map(|seed| Observation::of_simulation(&plan, &cluster, seed)).collect()
}

// -- scenario comparisons

/// The real and simulated results for one scenario on one Kafka release.
struct Row {
    real: Vec<RealRecording>,
    comparison: Comparison,
}

fn rows_of(scenario: &Path) -> Vec<Row> {
    let mut by_release: BTreeMap<String, Vec<RealRecording>> = BTreeMap::new();
    for recording in recordings_of(stem(scenario)) {
        by_release.entry(recording.kafka.clone()).or_default().push(recording);
    }
    let row = |real: Vec<RealRecording>| {
        let runs: Vec<_> = real.iter().map(|recording| &recording.run).collect();
        let comparison = compare(&runs, &simulate(scenario, &real[0], SEEDS));
        Row { real, comparison }
    };
    by_release.into_values().map(row).collect()
}

impl Row {
    fn summary(&self) -> String {
        let runs = self.real.len();
        let same = self.comparison.matches.iter().filter(|found| found.has_same_order()).count();
        match self.comparison.agreement {
            Agreement::Same => format!("match ({runs} runs)"),
            Agreement::OtherTimes => format!("**timing differs** ({runs} runs)"),
            Agreement::OtherOrder => {
                format!("**event order differs** in {} of {runs} runs", runs - same)
            }
        }
    }

    fn details(&self) -> String {
        let RealRecording { kafka, model: kafka_variant, .. } = &self.real[0];
        let runs: Vec<_> = self.real.iter().map(|recording| &recording.run).collect();
        let mut text = format!("\n**Kafka {kafka}** (`{kafka_variant}`)\n\n");
        text += &(PLAIN.wrap_after("", &verdict(&runs)) + "\n");
        let differences = self.comparison.matches.iter().filter_map(first_difference);
        for difference in BTreeSet::from_iter(differences) {
            text += &(PLAIN.wrap_after("", &format!("First difference: {difference}")) + "\n");
        }
        text +=
            "| after step | subject | event | real | simulated | |\n|---|---|---|---|---|---|\n";
        for time in &self.comparison.times {
            let step = time.step.as_ref().map_or("the start", |(id, _)| id);
            let note = if time.agrees() { "" } else { "**differs**" };
            text += &format!("| {step} | {} | {note} |\n", time_cells(time).join(" | "));
        }
        text
    }
}

/// The explanations in `differences.txt`, keyed by scenario name. Each paragraph in the file starts
/// with a comma-separated list of scenario names, followed by a colon.
fn explanations() -> BTreeMap<String, String> {
    let text = read(&root().join("tests/corpus/real/differences.txt"));
    let mut found = BTreeMap::new();
    for paragraph in text.split("\n\n") {
        let (scenarios, why) =
            paragraph.split_once(':').expect("a paragraph starts with scenario names");
        for scenario in scenarios.split(',') {
            found.insert(scenario.trim().to_owned(), why.trim().to_owned());
        }
    }
    found
}

#[test]
#[ignore = "full suite"]
fn the_reference_shows_every_scenario_and_explains_every_difference() {
    let mut scenarios = corpus("real");
    scenarios.extend(MIGRATION_ISSUES.map(scenario_of));
    let explanations = explanations();
    let mut table = String::new();
    let mut details = String::new();
    let mut differing = BTreeSet::new();
    let mut runs = 0;
    let mut same_order = 0;
    let mut within_tolerance = 0;
    for scenario in &scenarios {
        let name = stem(scenario);
        let rows = rows_of(scenario);
        let mut summaries: Vec<_> = rows.iter().map(Row::summary).collect();
        if rows[0].real[0].run.facts().contains_key("migration") {
            summaries.push("not applicable".to_owned());
        }
        assert_eq!(summaries.len(), 2, "{name} must be recorded on two releases");
        let directory = if MIGRATION_ISSUES.contains(&name) { "known/" } else { "" };
        table += &format!("| [{name}](#{name}) | {} |\n", summaries.join(" | "));
        details += &format!("\n## {name}\n\n[Scenario file]({directory}{name}.toml).\n");
        details.extend(explanations.get(name).map(|why| format!("{why}\n")));
        details.extend(rows.iter().map(Row::details));
        runs += rows.iter().map(|row| row.real.len()).sum::<usize>();
        let worst = rows.iter().map(|row| row.comparison.agreement).max();
        if worst != Some(Agreement::Same) {
            differing.insert(name);
        }
        if worst != Some(Agreement::OtherOrder) {
            same_order += 1;
            let mut times = rows.iter().flat_map(|row| &row.comparison.times);
            within_tolerance += usize::from(times.all(|time| time.is_within_tolerance()));
        }
    }
    let total = scenarios.len();
    let agreeing = total - differing.len();
    let summary = format!(
        "This page compares the results of {total} scenarios on real Apache Kafka ({runs} runs \
         in total) with simulated runs that use {SEEDS} different seeds. Of these scenarios, \
         {agreeing} match on every release in both event order and timing, and {same_order} have \
         the same event order. Timings match if their ranges overlap, or are at most \
         {TOLERANCE_PERCENT} % or {RESOLUTION_MS} ms apart. Without the {RESOLUTION_MS} ms \
         tolerance, only {within_tolerance} scenarios match, because work that takes a real \
         broker 0.1 s takes no time in the simulation."
    );
    let page = format!(
        "# The simulation compared with real Kafka\n\n{}\n{INTRODUCTION}\n\
         | scenario | Kafka 3.9 or 4.1 | Kafka 4.4 |\n|---|---|---|\n{table}{details}",
        PLAIN.wrap_after("", &summary)
    );
    assert_generated("tests/corpus/real/README.md", &page);
    let explained: BTreeSet<_> = explanations.keys().map(String::as_str).collect();
    assert_eq!(
        differing, explained,
        "tests/corpus/real/differences.txt must list exactly the scenarios that differ"
    );
}

const INTRODUCTION: &str = "\
A real run has the same event order as the simulation if at least one seed produces the same events,
in the same order, for every partition, broker, tool and client. Times are measured from the
preceding step. Migration scenarios do not apply to Kafka 4.4, which has no ZooKeeper mode.
[How close is the simulation to real Kafka?](../../../docs/explanation/fidelity.md) describes the
limitations of this comparison.

`cargo xtask record` creates the recordings, and
`INSTA_UPDATE=always cargo test --test main real_kafka -- --include-ignored` generates this page
from them.
";

/// A real three-broker Kafka 3.9.0 cluster has the same states and znodes in its migration.
#[test]
fn a_migration_has_the_recorded_states_znodes_and_epochs() {
    let states = [
        "WAIT_FOR_CONTROLLER_QUORUM",
        "WAIT_FOR_BROKERS",
        "BECOME_CONTROLLER",
        "ZK_MIGRATION",
        "SYNC_KRAFT_TO_ZK",
        "KRAFT_CONTROLLER_TO_BROKER_COMM",
        "DUAL_WRITE",
        // After a failover, the migration driver neither waits for brokers nor copies the metadata.
        "WAIT_FOR_CONTROLLER_QUORUM",
        "BECOME_CONTROLLER",
        "SYNC_KRAFT_TO_ZK",
        "KRAFT_CONTROLLER_TO_BROKER_COMM",
        "DUAL_WRITE",
        "is finalized",
    ];
    // The controller that finalizes the migration does not write a znode.
    let claim = "the KRaft leader, persistent, format 2";
    let controller = ["a broker, ephemeral, format 2", claim, claim];
    let progress = [
        "no owner, no offset",
        "the KRaft leader, no offset",
        "the KRaft leader, offset from its own epoch",
        "the KRaft leader, offset from another epoch",
        "the KRaft leader, offset from its own epoch",
    ];
    let scenario = root().join("tests/corpus/real/migration-completed.toml");
    let recordings = recordings_of(stem(&scenario));
    let simulated = simulate(&scenario, &recordings[0], 5);
    for run in recordings.iter().map(|recording| &recording.run).chain(&simulated) {
        let facts = run.facts();
        let texts = |subject: &str| Vec::from_iter(facts[subject].iter().map(Fact::to_string));
        assert_eq!(texts("migration"), states);
        assert_eq!(texts("/controller"), controller);
        assert_eq!(texts("/migration"), progress);
        // `/controller_epoch` increases by one for each new controller, however many KRaft epochs
        // its election took.
        assert_eq!(texts("/controller_epoch"), ["increments by one"; 3]);
    }
}

// -- known issues

fn scenario_of(name: &str) -> std::path::PathBuf {
    root().join(format!("tests/corpus/real/known/{name}.toml"))
}

fn releases_with(verdict: Verdict, scenario: &str) -> Vec<String> {
    let recordings =
        recordings_of(scenario).into_iter().filter(|recording| recording.run.verdict == verdict);
    Vec::from_iter(BTreeSet::from_iter(recordings.map(|recording| recording.kafka)))
}

#[test]
#[ignore = "full suite"]
fn the_evidence_for_each_issue_matches_the_recordings() {
    let mut errors = Vec::new();
    for issue in KnownIssue::ALL {
        let name = issue.name();
        let evidence = issue.description().evidence;
        if !matches!(evidence, Evidence::Seen(_)) {
            assert!(!scenario_of(name).exists(), "{name} must not have a real-Kafka scenario");
            continue;
        }
        let failed = releases_with(Verdict::Fail, name);
        if failed != evidence.seen_on() {
            errors.push(format!("{name} failed on {failed:?}"));
        }
        let control = format!("{name}--control");
        if releases_with(Verdict::Pass, &control).is_empty()
            || !releases_with(Verdict::Fail, &control).is_empty()
        {
            errors.push(format!("{control} did not pass"));
        }
        if tests::run_source(&read(&scenario_of(&control)), &control, 1).verdict != Verdict::Pass {
            errors.push(format!("the simulation of {control} does not pass"));
        }
        // The scenario must fail because of this issue. Only a simulation can identify the cause.
        let simulated = simulate(&scenario_of(name), &recordings_of(name)[0], 3);
        let mut failures = simulated.iter().flat_map(|run| &run.failures);
        if !failures.any(|failure| failure.known.as_deref() == Some(name)) {
            errors.push(format!("the simulation of {name} does not reproduce the issue"));
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

/// `cargo xtask apache known-issues` checks the same results on Apache's code.
#[test]
#[ignore = "full suite"]
fn the_model_reproduces_the_issues_that_were_seen_with_the_apache_engine() {
    use Evidence::{SeenOnKafkaJars, SeenOnZooKeeperJars};
    for issue in KnownIssue::ALL {
        if let SeenOnKafkaJars(_) | SeenOnZooKeeperJars(_) = issue.description().evidence {
            let name = issue.name();
            let run = |suffix, seed| {
                let file = format!("tests/apache/known-issues/{name}{suffix}.toml");
                // The file's own seed is the one for Apache's code.
                let source = read(&root().join(file)).replace("\nseed ", "\n# seed ");
                tests::run_source(&source, name, seed)
            };
            let mut violations = (1..=SEEDS).flat_map(|seed| run("", seed).violations.clone());
            assert!(
                violations.any(|violation| violation
                    .kind
                    .known()
                    .is_some_and(|known| known.name == name)),
                "{name}"
            );
            assert_eq!(run("--control", 1).verdict, Verdict::Pass, "{name}");
        }
    }
}

/// Verifies the claim about Kafka 4.4 and 4.2 in `docs/found-in-kafka/eligible-without-log.md`.
#[test]
fn two_reassignments_lose_a_partition_on_4_4_but_not_on_4_2() {
    let name = "eligible-without-log--default-settings";
    assert_eq!(releases_with(Verdict::Fail, name), ["4.4.0"]);
    assert_eq!(releases_with(Verdict::Pass, name), ["4.2.2"]);
    for recording in recordings_of(name) {
        let simulated = simulate(&scenario_of(name), &recording, 1);
        assert_eq!(simulated[0].verdict, recording.run.verdict, "{}", recording.kafka);
    }
}

/// Returns true if a Kafka ticket, a KIP or Kafka's documentation describes the issue.
fn is_documented_upstream(issue: KnownIssue) -> bool {
    let source = issue.description().source;
    ["KAFKA-", "KIP-", "documentation"].iter().any(|word| source.contains(word))
}

fn recorded_issues() -> impl Iterator<Item = KnownIssue> {
    let all = KnownIssue::ALL.iter().copied();
    all.filter(|issue| matches!(issue.description().evidence, Evidence::Seen(_)))
}

#[test]
fn each_finding_without_a_ticket_has_a_page_or_a_row() {
    let index = read(&root().join("docs/found-in-kafka/README.md"));
    let reference = read(&root().join("docs/reference/known-issues.md"));
    for issue in recorded_issues().filter(|issue| !is_documented_upstream(*issue)) {
        let name = issue.name();
        if index.contains(&format!("]({name}.md) |")) {
            let page = read(&root().join(format!("docs/found-in-kafka/{name}.md")));
            assert!(page.contains("## Proposed fix"), "{name} has no proposed fix");
        } else {
            assert!(reference.contains(&format!("| [{name}](#{name}) |")), "{name} has no row");
        }
    }
}

#[test]
#[ignore = "full suite"]
fn each_recorded_issue_is_compared_with_the_model() {
    let mut page = "# Known issues on real Kafka\n\nThis page is generated from the recordings. \
        `cargo xtask apache known-issues` runs the same\nscenarios on the Apache engine.\n"
        .to_owned();
    page.extend(recorded_issues().map(comparison_of));
    assert_generated("tests/corpus/real/known/README.md", &page);
}

fn comparison_of(issue: KnownIssue) -> String {
    let known = issue.description();
    let name = known.name;
    let mut recordings = recordings_of(name);
    let recorded = recordings.len();
    recordings.retain(|recording| recording.run.verdict == Verdict::Fail);
    let real =
        recordings.iter().max_by_key(|recording| &recording.kafka).expect("a recorded run failed");
    let (text, _) = side_by_side(real, &simulate(&scenario_of(name), real, 5), &PLAIN);
    let controls = recordings_of(&format!("{name}--control"));
    let source = read(&scenario_of(&format!("{name}--control")));
    let description =
        source.split("\"\"\"").nth(1).expect("the control scenario has a description").trim();
    let failed_runs = match (recordings.len(), recorded) {
        (1, 1) => "the only recorded run".to_owned(),
        (2, 2) => "both recorded runs".to_owned(),
        (failed, _) if failed == recorded => format!("all {recorded} recorded runs"),
        (failed, _) => format!("{failed} of the {recorded} recorded runs"),
    };
    let control = &controls[0];
    let control_result = match verdict(&[&control.run]).as_str() {
        "PASS" => format!("passed on real Kafka {}", control.kafka),
        other => format!("did not pass on real Kafka {} ({other})", control.kafka),
    };
    format!(
        "\n## {name}\n\n[This issue]({name}.toml) was {}.\nIt occurred in {failed_runs}.\n\n\
         ```text\n$ {}\n{text}```\n\n{description}\n\n\
         [The control scenario]({name}--control.toml) {control_result}.\n",
        known.evidence,
        real.command.replace(" --seed", " \\\n    --seed"),
    )
}
