//! Scenarios on other platforms than their own: the whole library, and the comparison in
//! `scenarios/platforms`. `REHEARSAL_SEEDS=1..3 INSTA_UPDATE=always` writes its README anew.

use std::fs;
use std::path::Path;

use cluster::diagnostic::Diagnostic;
use rehearsal::{Run, Verdict};
use render::platforms::PlatformTable;
use report::recording;
use runner::RunObserver;
use tests::{is_thorough, library_sample, problems, root, scenarios, stem};

const PLATFORMS: [&str; 5] = [
    "kafka-2.3-zookeeper",
    "kafka-2.5-zookeeper",
    "kafka-3.9-zookeeper",
    "kafka-3.9-kraft",
    "kafka-4.4-kraft",
];

/// What Kafka's rules and default timeouts allow on each platform. Ranges are in seconds.
const EXPECTED: &str = "\
01  | eventually controller is up            | 4-8.1    12-20.1  12-20.1  1.5-7    1.5-7
02  | produce(safe) interrupted              | 0        0        0        0        0
02  | consume(reader) interrupted            | 0        0        0        0        0
02  | list exits 0                           | yes      yes      yes      yes      yes
02  | describe exits 1                       | yes      yes      yes      yes      yes
02  | create exits 1                         | yes      yes      yes      yes      yes
03  | produce(safe) interrupted              | 59-61    59-61    59-61    59-61    59-61
03  | consume(reader) interrupted            | 59-61    59-61    59-61    59-61    59-61
03  | produce(fast) interrupted              | 44-51    14-31    0        0        0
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

/// `None` if the scenario needs something that the platform does not have.
fn run_on(path: &Path, platform: &str, seed: u64) -> Option<Run> {
    let is_lacking = |one: &Diagnostic| {
        one.code == "E0319" || one.message.contains("does not have the consumer protocol")
    };
    let (script, cluster) = tests::load(path);
    let target = platform.parse().expect("it is a platform");
    let script = match scenario::move_to_platform(&script, &cluster, target) {
        Err(error) if error.diagnostics().iter().any(is_lacking) => return None,
        moved => moved.expect("nothing else depends on the platform"),
    };
    let cluster = scenario::TargetCluster::FromScenario.resolve(&script).expect("it is valid");
    let plan = scenario::plan::make_plan(&script, &cluster, seed);
    // From another release, its upgrade would be a downgrade.
    let mut changes = plan.steps.iter().filter_map(|step| step.action.change.as_ref());
    if changes.any(|change| change.kafka_version.is_some()) {
        return None;
    }
    let mut observer = RunObserver { records_story: true, ..RunObserver::default() };
    let mut run = runner::run(&plan, &cluster, &mut observer);
    run.platform = Some(platform.to_owned());
    Some(run)
}

/// Whether the run has failed only by expectations, which have the times of another platform.
fn keeps_guarantees(run: &Run) -> bool {
    run.violations.iter().all(|it| it.check == "expect" || it.is_about_outages())
}

#[test]
fn the_library_plays_on_the_other_kind_of_quorum() {
    let mut played = 0;
    for path in library_sample().iter().filter(|path| !stem(path).contains("reference-load")) {
        let (_, own) = tests::load(path);
        let platform = if own.is_kraft() { "kafka-3.9-zookeeper" } else { "kafka-4.4-kraft" };
        let Some(run) = run_on(path, platform, 1) else { continue };
        assert!(keeps_guarantees(&run), "{}: {}", run.title(), problems(&run));
        if !own.is_kraft() {
            for line in recording::timeline(&run).iter() {
                let text = format!("{} {:?}", line.message, line.rule);
                assert!(!text.contains("ZooKeeper") && !text.contains("znode"), "{text}");
            }
        }
        played += 1;
    }
    assert!(
        played >= if is_thorough() { 80 } else { 5 },
        "only {played} scenarios make sense on both"
    );
}

fn seed_count() -> usize {
    if is_thorough() { 3 } else { 1 }
}

fn is_as_expected(expected: &str, values: &[u64]) -> bool {
    let micros = |seconds: &str| (seconds.parse::<f64>().expect("it is a number") * 1e6) as u64;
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
fn seventeen_failures_end_as_the_rules_of_each_platform_say() {
    let readme = root().join("docs/explanation/zookeeper-and-kraft.md");
    let committed = fs::read_to_string(&readme).expect("it is there");
    let mut page = committed.split("\n## 1.").next().unwrap_or_default().to_owned();
    let mut wrong = Vec::new();
    for path in scenarios("platforms") {
        let (number, _) = stem(&path).split_once('-').expect("it begins with a number");
        let mut table = PlatformTable::default();
        for platform in PLATFORMS {
            table.add_platform(platform.to_owned(), None);
            for run in (1..=seed_count() as u64).filter_map(|seed| run_on(&path, platform, seed)) {
                // In 13b the quorum loses what it had committed.
                if keeps_guarantees(&run) == (number == "13b")
                    || run.verdict == Verdict::Inconclusive
                {
                    wrong.push(format!("{}: {:?} {}", run.title(), run.verdict, problems(&run)));
                }
                table.add(&run);
            }
        }
        let lines: Vec<_> = EXPECTED.lines().filter(|line| line.starts_with(number)).collect();
        assert!(!lines.is_empty(), "nothing is expected of {number}");
        for line in lines {
            let parts: Vec<_> = line.split('|').map(str::trim).collect();
            for (column, expected) in parts[2].split_whitespace().enumerate() {
                let values = table.values(parts[1], column).expect("the table has this row");
                if !is_as_expected(expected, &values) {
                    wrong.push(format!("{line}: {values:?} on {}", PLATFORMS[column]));
                }
            }
        }
        page += &section(&path, &table);
    }
    if is_thorough() && std::env::var("INSTA_UPDATE").is_ok_and(|when| when == "always") {
        fs::write(&readme, &page).expect("the repository can be written");
    } else if is_thorough() && page != committed {
        wrong.push("the README is out of date: run this test with INSTA_UPDATE=always".to_owned());
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn section(path: &Path, table: &PlatformTable) -> String {
    let name = stem(path);
    let (script, _) = tests::load(path);
    let (number, words) = name.trim_start_matches('0').split_once('-').unwrap_or_default();
    let title =
        words[..1].to_uppercase() + &words[1..].replace('-', " ").replace("in sync", "in-sync");
    let rows = table.rows().into_iter().map(|row| format!("| {} |\n", row.join(" | ")));
    format!(
        "\n## {number}. {title}\n\n{}\n\n| [scenario](../../scenarios/platforms/{name}.toml) | 2.3 | 2.5 | 3.9 ZooKeeper | \
         3.9 KRaft | 4.4 KRaft |\n|---|---|---|---|---|---|\n{}",
        script.about,
        rows.collect::<String>()
    )
}
