//! Runs scenarios on Kafka versions and modes other than the one they were written for: the whole
//! library, and the scenarios in `scenarios/comparisons`. Run with `REHEARSAL_SAMPLE=all
//! INSTA_UPDATE=always` to update `docs/explanation/zookeeper-and-kraft.md`.

use std::fs;
use std::path::Path;

use cluster::diagnostic::Diagnostic;
use rehearsal::{Run, Verdict};
use render::kafka_variants::VariantTable;
use report::run_data;
use report::verdict::Conclusion;
use runner::Case;
use runner::RunObserver;
use tests::{is_thorough, library_sample, problems, root, scenarios, stem};

const VARIANTS: [&str; 5] =
    ["2.3-zookeeper", "2.5-zookeeper", "3.9-zookeeper", "3.9-kraft", "4.4-kraft"];

/// The results that Kafka's rules and default timeouts allow, with one column per entry in
/// `VARIANTS`. Ranges are in seconds.
const EXPECTED: &str = "\
01  | eventually controller is up            | 4-8.1    12-20.1  12-20.1  1.5-7    1.5-7
02  | produce(safe) unavailable              | 0        0        0        0        0
02  | consume(reader) unavailable            | 0        0        0        0        0
02  | list exits 0                           | yes      yes      yes      yes      yes
02  | describe exits 1                       | yes      yes      yes      yes      yes
02  | create exits 1                         | yes      yes      yes      yes      yes
03  | produce(safe) unavailable              | 59-61    59-61    59-61    59-61    59-61
03  | consume(reader) unavailable            | 59-61    59-61    59-61    59-61    59-61
03  | produce(fast) unavailable              | 44-51    14-31    0        0        0
04  | never leader(orders-0) is up           | yes      yes      yes      yes      yes
04  | eventually leader(orders-0) is up      | 7-12     19-24    19-24    11-17    11-17
05  | eventually kafka-3 is down             | 8-11.1   20-23.1  20-23.1  62-65.1  62-65.1
06  | eventually kafka-1 is down             | no       no       no       300-301  300-301
07  | eventually isr(orders-0).size = 2      | 0-4      0-4      0-4      0-1      0-1
07  | eventually victims(down) is fenced     | 6-8.1    18-20.1  18-20.1  9-9.1    9-10.2
08  | eventually leader(orders-0) is up      | 4-8.1    12-20.1  12-20.1  7-9.1    7-10.2
09  | eventually victims(down) is fenced     | 4-8.1    12-20.1  12-20.1  10.5-16  10.5-16
10  | eventually leader(orders-0) is up      | no       no       no       no       2-5.5
11  | finally lost(orders) = 0               | no       no       no       no       yes
12  | eventually leader(orders-0) is up      | 0-1      0-1      0-1      270-276  230-236
13a | eventually victims(wiped) is following | 1-6      1-6      1-6      1-6      1-6
13b | eventually controller.quorum           | 1-4      1-4      1-4      3-9      3-9
13c | finally topic(news) exists             | n/a      n/a      n/a      yes      yes
13c | add exits 0                            | n/a      n/a      n/a      yes      yes
14a | finally not controller.quorum          | no       no       no       yes      yes
14b | remove exits 1                         | n/a      n/a      n/a      yes      yes
14b | eventually controller is up            | n/a      n/a      n/a      2-5      2-5
15  | always controller.quorum               | yes      yes      yes      no       yes
16  | eventually kafka-1 is fenced           | 4-8.1    12-20.1  12-20.1  7-9.1    7-10.2
16  | produce(safe) lost                     | 0        0        0        0        0
16  | produce(fast) lost                     | some     some     some     some     some
17  | eventually isr(orders-0).size = 2      | 9-16     29-46    29-46    29-46    29-46
17  | finally leader-epoch(orders-0) = 0     | yes      yes      yes      yes      yes
";

/// Returns `None` if the scenario needs a feature that this Kafka version or mode does not support.
fn run_on(path: &Path, kafka_variant: &str, seed: u64) -> Option<Run> {
    let is_unsupported = |diagnostic: &Diagnostic| {
        diagnostic.code == "E0319"
            || diagnostic.message.contains("does not support the consumer protocol")
    };
    let (scenario, cluster) = tests::load(path);
    let target = kafka_variant.parse().expect("the Kafka version is valid");
    let scenario = match scenario::move_to_variant(&scenario, &cluster, target) {
        Err(error) if error.diagnostics().iter().any(is_unsupported) => return None,
        moved => moved.expect("nothing else depends on the Kafka version"),
    };
    let cluster =
        scenario::TargetCluster::FromScenario.resolve(&scenario).expect("the scenario is valid");
    let plan = scenario::plan::make_plan(&scenario, &cluster, seed);
    // Skip upgrade scenarios: if the cluster starts on another release, the upgrade could become a
    // downgrade.
    let mut changes = plan.steps.iter().filter_map(|step| step.action.change.as_ref());
    if changes.any(|change| change.kafka_version.is_some()) {
        return None;
    }
    let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
    let mut run = Case::of_plan(plan, &cluster).run_with(&mut observer);
    run.kafka_variant = Some(kafka_variant.to_owned());
    Some(run)
}

/// Returns true if all violations concern the scenario's expectations or outages. Their time limits
/// were written for another Kafka version or mode.
fn keeps_guarantees(run: &Conclusion) -> bool {
    run.violations
        .iter()
        .all(|violation| violation.invariant == "expect" || violation.is_about_outages())
}

#[test]
#[ignore = "full suite"]
fn library_scenarios_keep_their_guarantees_in_the_other_mode() {
    let mut run_count = 0;
    for path in library_sample().iter().filter(|path| !stem(path).contains("reference-load")) {
        let (_, original) = tests::load(path);
        let kafka_variant = if original.is_kraft() { "3.9-zookeeper" } else { "4.4-kraft" };
        let Some(run) = run_on(path, kafka_variant, 1) else { continue };
        // The scenario restarts a broker on a full disk, which triggers this bug in Kafka 4.
        let conclusion = tests::allowing(&run, |violation| {
            stem(path) == "broker-disk-full"
                && violation.kind.known().is_some_and(|known| known.name == "recovery-deletes-log")
        });
        assert!(keeps_guarantees(&conclusion), "{}: {}", run.title(), problems(&run));
        if !original.is_kraft() {
            for line in run_data::timeline(&run).iter() {
                let text = format!("{} {:?}", line.message, line.rule);
                assert!(!text.contains("ZooKeeper") && !text.contains("znode"), "{text}");
            }
        }
        run_count += 1;
    }
    assert!(
        run_count >= if is_thorough() { 80 } else { 5 },
        "only {run_count} scenarios can run in both modes"
    );
}

fn seed_count() -> usize {
    if is_thorough() { 3 } else { 1 }
}

fn is_as_expected(expected: &str, values: &[u64]) -> bool {
    let micros =
        |seconds: &str| (seconds.parse::<f64>().expect("the bound is a number") * 1e6) as u64;
    let range = match (expected, expected.split_once('-')) {
        ("no" | "n/a", _) => return values.is_empty(),
        (_, Some((min, max))) => micros(min)..=micros(max),
        ("some", _) => 1..=u64::MAX,
        _ => 0..=0,
    };
    values.len() == seed_count() && values.iter().all(|value| range.contains(value))
}

#[test]
#[ignore = "full suite"]
fn seventeen_failures_have_the_expected_results_on_each_variant() {
    let page_path = root().join("docs/explanation/zookeeper-and-kraft.md");
    let committed = fs::read_to_string(&page_path).expect("the page exists");
    let mut page = committed.split("\n## 1.").next().unwrap_or_default().to_owned();
    let mut errors = Vec::new();
    for path in scenarios("comparisons") {
        let (number, _) = stem(&path).split_once('-').expect("the file name starts with a number");
        let mut table = VariantTable::default();
        for kafka_variant in VARIANTS {
            table.add_variant(kafka_variant.to_owned(), None);
            for run in
                (1..=seed_count() as u64).filter_map(|seed| run_on(&path, kafka_variant, seed))
            {
                // In scenario 13b, the quorum is expected to lose committed metadata.
                if keeps_guarantees(&run) == (number == "13b")
                    || run.verdict == Verdict::Inconclusive
                {
                    errors.push(format!("{}: {:?} {}", run.title(), run.verdict, problems(&run)));
                }
                table.add(&run);
            }
        }
        let lines: Vec<_> = EXPECTED.lines().filter(|line| line.starts_with(number)).collect();
        assert!(!lines.is_empty(), "EXPECTED has no rows for scenario {number}");
        for line in lines {
            let parts: Vec<_> = line.split('|').map(str::trim).collect();
            for (column, expected) in parts[2].split_whitespace().enumerate() {
                let values = table.values(parts[1], column).expect("the table has this row");
                if !is_as_expected(expected, &values) {
                    errors.push(format!("{line}: {values:?} on {}", VARIANTS[column]));
                }
            }
        }
        page += &section(&path, &table);
    }
    if is_thorough() && std::env::var("INSTA_UPDATE").is_ok_and(|when| when == "always") {
        fs::write(&page_path, &page).expect("the repository is writable");
    } else if is_thorough() && page != committed {
        errors.push(
            "zookeeper-and-kraft.md is out of date: run this test with INSTA_UPDATE=always"
                .to_owned(),
        );
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

fn section(path: &Path, table: &VariantTable) -> String {
    let name = stem(path);
    let (scenario, _) = tests::load(path);
    let (number, words) = name.trim_start_matches('0').split_once('-').unwrap_or_default();
    // The title is derived from the file name, except where that name is too terse for a heading.
    let words = match number {
        "9" => "the controller and a leader crash simultaneously",
        "11" => "the last in-sync replica restarts with an empty disk",
        "12" => "unclean leader election is enabled",
        "14b" => "a surviving voter is forced to form a new quorum",
        "15" => "a voter is isolated and reconnects",
        "16" => "a partition leader is disconnected from the quorum",
        _ => words,
    };
    let title =
        words[..1].to_uppercase() + &words[1..].replace('-', " ").replace("in sync", "in-sync");
    let rows = table.rows().into_iter().map(|row| format!("| {} |\n", row.join(" | ")));
    format!(
        "\n## {number}. {title}\n\n{}\n\n| [scenario](../../scenarios/comparisons/{name}.toml) | \
         2.3 | 2.5 | 3.9 ZooKeeper | 3.9 KRaft | 4.4 KRaft |\n|---|---|---|---|---|---|\n{}",
        scenario.description,
        rows.collect::<String>()
    )
}
