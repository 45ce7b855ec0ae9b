//! The simulation against the recordings of real Kafka in `scenarios/real`. This needs no Java.
//! `docs/reference/real-kafka.md` and the second half of each page in `docs/found-in-kafka` are
//! generated here; with `INSTA_UPDATE=always` the tests write them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use rehearsal::Verdict;
use report::style::Style;
use runner::check_list::KnownBehaviour;
use scenario::known_behaviour::Evidence;
use scenario::move_to_platform;
use scenario::plan::make_plan;
use scenario::platform::Platform;
use tests::{assert_generated, root, scenarios, stem};
use witness::comparison::{Agreement, Comparison, RESOLUTION_MS, TOLERANCE_PERCENT, compare};
use witness::observation::{Fact, Observation};
use witness::recording::Recording;
use witness::text::{first_difference, side_by_side, time_cells, verdict};

const SEEDS: u64 = 20;
/// Known behaviours whose stories are also on the page.
const MIGRATION_BEHAVIOURS: [&str; 3] =
    ["finalized-by-accident", "rollback-epoch-ahead", "stale-migration-znode"];
const PLAIN: Style = Style { colour: false, width: 100 };

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Those of a control are in the file of its story.
fn recordings_of(story: &str) -> Vec<Recording> {
    let file = story.trim_end_matches("--control");
    let text = read(&root().join(format!("scenarios/real/recordings/{file}.jsonl")));
    let mut recordings = Recording::parse_all(&text).expect("the command has written them");
    recordings.retain(|recording| recording.scenario == story);
    recordings
}

/// Runs the plan of a recording with some seeds.
fn simulate(story: &Path, recording: &Recording, seeds: u64) -> Vec<Observation> {
    let script = scenario::parse(&read(story), stem(story)).expect("it was played");
    let own = script.build_cluster(None).expect("it has its own");
    let platform: Platform = recording.platform.parse().expect("it was simulated");
    let script = move_to_platform(&script, &own, platform).expect("it was played there");
    let cluster = script.build_cluster(None).expect("it has its own");
    let mut plan = make_plan(&script, &cluster, recording.seed);
    assert!(recording.is_of(&plan), "{} has changed: record it again", stem(story));
    recording.run.pin_replicas(&mut plan);
    (1..=seeds).map(|seed| Observation::of_simulation(&plan, &cluster, seed)).collect()
}

// -- the stories

/// One story on one release.
struct Row {
    real: Vec<Recording>,
    comparison: Comparison,
}

fn rows_of(story: &Path) -> Vec<Row> {
    let mut by_release: BTreeMap<String, Vec<Recording>> = BTreeMap::new();
    for recording in recordings_of(stem(story)) {
        by_release.entry(recording.kafka.clone()).or_default().push(recording);
    }
    let row = |real: Vec<Recording>| {
        let runs: Vec<_> = real.iter().map(|recording| &recording.run).collect();
        let comparison = compare(&runs, &simulate(story, &real[0], SEEDS));
        Row { real, comparison }
    };
    by_release.into_values().map(row).collect()
}

impl Row {
    fn summary(&self) -> String {
        let runs = self.real.len();
        let same = self.comparison.matches.iter().filter(|it| it.has_same_order()).count();
        match self.comparison.agreement {
            Agreement::Same => format!("same ({runs} runs)"),
            Agreement::OtherTimes => format!("**other times** ({runs} runs)"),
            Agreement::OtherOrder => format!("**other order** in {} of {runs} runs", runs - same),
        }
    }

    fn details(&self) -> String {
        let Recording { kafka, platform, .. } = &self.real[0];
        let runs: Vec<_> = self.real.iter().map(|recording| &recording.run).collect();
        let mut text = format!("\n**Kafka {kafka}** (`{platform}`)\n\n");
        text += &(PLAIN.wrap_after("", &verdict(&runs)) + "\n");
        let differences = self.comparison.matches.iter().filter_map(first_difference);
        for difference in BTreeSet::from_iter(differences) {
            text += &(PLAIN.wrap_after("", &format!("Only real: {difference}")) + "\n");
        }
        text += "| after | | | real | simulated | |\n|---|---|---|---|---|---|\n";
        for time in &self.comparison.times {
            let step = time.step.as_ref().map_or("the start", |(id, _)| id);
            let mark = if time.agrees() { "" } else { "**differs**" };
            text += &format!("| {step} | {} | {mark} |\n", time_cells(time).join(" | "));
        }
        text
    }
}

/// By story. A paragraph of the file begins with the names of its stories and a colon.
fn explanations() -> BTreeMap<String, String> {
    let text = read(&root().join("scenarios/real/differences.txt"));
    let mut found = BTreeMap::new();
    for paragraph in text.split("\n\n") {
        let (stories, why) = paragraph.split_once(':').expect("it begins with stories");
        for story in stories.split(',') {
            found.insert(story.trim().to_owned(), why.trim().to_owned());
        }
    }
    found
}

#[test]
#[ignore = "full suite"]
fn the_page_shows_every_story_and_explains_every_difference() {
    let mut stories = scenarios("real");
    stories.extend(MIGRATION_BEHAVIOURS.map(story_of));
    let explanations = explanations();
    let mut table = String::new();
    let mut details = String::new();
    let mut differing = BTreeSet::new();
    let mut runs = 0;
    let mut same_order = 0;
    let mut within_tolerance = 0;
    for story in &stories {
        let name = stem(story);
        let rows = rows_of(story);
        let mut summaries: Vec<_> = rows.iter().map(Row::summary).collect();
        if rows[0].real[0].run.facts().contains_key("migration") {
            summaries.push("cannot migrate".to_owned());
        }
        assert_eq!(summaries.len(), 2, "{name} is recorded on two releases");
        let folder = if MIGRATION_BEHAVIOURS.contains(&name) { "real/known" } else { "real" };
        table += &format!("| [{name}](#{name}) | {} |\n", summaries.join(" | "));
        details += &format!("\n## {name}\n\n[The story](../../scenarios/{folder}/{name}.toml).\n");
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
    let total = stories.len();
    let agreeing = total - differing.len();
    let summary = format!(
        "{total} stories were played on real Apache Kafka, {runs} times in all, and are compared \
         with {SEEDS} seeds. **{agreeing} agree on each release**, and {same_order} have the same \
         order of facts. Times agree if their ranges overlap, or miss each other by at most \
         {TOLERANCE_PERCENT} % or {RESOLUTION_MS} ms. Without that allowance in ms, \
         {within_tolerance} agree: what takes a real broker 0.1 s takes ours no time."
    );
    let page = format!(
        "# The simulation beside real Kafka\n\n{}\n{INTRODUCTION}\n\
         | story | Kafka 3.9 or 4.1 | Kafka 4.4 |\n|---|---|---|\n{table}{details}",
        PLAIN.wrap_after("", &summary)
    );
    assert_generated("docs/reference/real-kafka.md", &page);
    let explained: BTreeSet<_> = explanations.keys().map(String::as_str).collect();
    assert_eq!(differing, explained, "scenarios/real/differences.txt explains what differs");
}

const INTRODUCTION: &str = "\
A real run has the same order if one seed has the same facts for every partition, broker, tool and
client, each in the same order. Times are counted from the last step.
[How close is it to Kafka?](../explanation/fidelity.md) says what this does not show.

`cargo xtask record` makes the recordings, and
`INSTA_UPDATE=always cargo test --test main real_kafka -- --include-ignored` makes this page from
them.
";

/// A migration of Kafka 3.9.0 with three brokers, made by hand, had these states and znodes too.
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
        // After a failover, the driver neither waits for brokers nor copies.
        "WAIT_FOR_CONTROLLER_QUORUM",
        "BECOME_CONTROLLER",
        "SYNC_KRAFT_TO_ZK",
        "KRAFT_CONTROLLER_TO_BROKER_COMM",
        "DUAL_WRITE",
        "is finalized",
    ];
    // The controller that finalizes writes no znode.
    let claim = "KRaft's leader, persistent, format 2";
    let controller = ["a broker, ephemeral, format 2", claim, claim];
    let progress = [
        "nobody, no offset",
        "KRaft's leader, no offset",
        "KRaft's leader, offset of its epoch",
        "KRaft's leader, offset of another epoch",
        "KRaft's leader, offset of its epoch",
    ];
    let story = root().join("scenarios/real/migration-completed.toml");
    let recordings = recordings_of(stem(&story));
    let simulated = simulate(&story, &recordings[0], 5);
    for run in recordings.iter().map(|it| &it.run).chain(&simulated) {
        let facts = run.facts();
        let texts = |subject: &str| Vec::from_iter(facts[subject].iter().map(Fact::to_string));
        assert_eq!(texts("migration"), states);
        assert_eq!(texts("/controller"), controller);
        assert_eq!(texts("/migration"), progress);
        // Once for each controller, however many KRaft epochs its election has taken.
        assert_eq!(texts("/controller_epoch"), ["rises by one"; 3]);
    }
}

// -- the known behaviours

fn story_of(name: &str) -> std::path::PathBuf {
    root().join(format!("scenarios/real/known/{name}.toml"))
}

fn releases_with(verdict: Verdict, story: &str) -> Vec<String> {
    let recordings = recordings_of(story).into_iter().filter(|it| it.run.verdict == verdict);
    Vec::from_iter(BTreeSet::from_iter(recordings.map(|recording| recording.kafka)))
}

#[test]
fn the_evidence_of_each_behaviour_is_what_was_recorded() {
    let mut wrong = Vec::new();
    for behaviour in KnownBehaviour::ALL {
        let name = behaviour.name();
        let evidence = behaviour.description().evidence;
        if let Evidence::NotPlayable(_) | Evidence::SeenManually(_) = evidence {
            assert!(!story_of(name).exists(), "{name} has a story");
            continue;
        }
        let failed = releases_with(Verdict::Fail, name);
        if failed != evidence.seen_on() {
            wrong.push(format!("{name} has failed on {failed:?}"));
        }
        let control = format!("{name}--control");
        if releases_with(Verdict::Pass, &control).is_empty()
            || !releases_with(Verdict::Fail, &control).is_empty()
        {
            wrong.push(format!("{control} has not passed"));
        }
        // The story must fail for this reason, which only a simulation can tell.
        let simulated = simulate(&story_of(name), &recordings_of(name)[0], 3);
        let mut failures = simulated.iter().flat_map(|run| &run.failures);
        if !failures.any(|failure| failure.known.as_deref() == Some(name)) {
            wrong.push(format!("the simulation of {name} does not show it"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The README's claim about Kafka 4.4 and 4.2.
#[test]
fn two_reassignments_lose_a_partition_on_4_4_but_not_on_4_2() {
    let name = "eligible-without-log--default-settings";
    assert_eq!(releases_with(Verdict::Fail, name), ["4.4.0"]);
    assert_eq!(releases_with(Verdict::Pass, name), ["4.2.2"]);
    for recording in recordings_of(name) {
        let simulated = simulate(&story_of(name), &recording, 1);
        assert_eq!(simulated[0].verdict, recording.run.verdict, "{}", recording.kafka);
    }
}

/// Where the generated half of a page begins.
const MARKER: &str = "<!-- The rest is generated by tests/tests/real_kafka.rs. -->\n";

/// Whether Kafka's tickets, KIPs or documents tell of it.
fn is_on_record(behaviour: KnownBehaviour) -> bool {
    let source = behaviour.description().source;
    ["KAFKA-", "KIP-", "documentation"].iter().any(|word| source.contains(word))
}

#[test]
fn each_finding_without_a_ticket_has_a_page() {
    let fixes = read(&root().join("scenarios/real/proposed-fixes.patch"));
    let index = read(&root().join("docs/found-in-kafka/README.md"));
    for behaviour in KnownBehaviour::ALL {
        let known = behaviour.description();
        let name = known.name;
        let path = format!("docs/found-in-kafka/{name}.md");
        if !matches!(known.evidence, Evidence::Seen(_))
            || is_on_record(*behaviour) && !root().join(&path).exists()
        {
            continue;
        }
        assert!(fixes.contains(&format!("Proposed fix of {name}:")), "{name} has no fix");
        let title = regenerate(&path, &generated_half(*behaviour));
        let row = format!("| [{title}]({name}.md) | {} |", known.evidence.seen_on().join(", "));
        assert!(index.contains(&row), "add this to the index, by its severity: {row}");
    }
}

/// Returns the title of the page.
fn regenerate(path: &str, generated: &str) -> String {
    let page = read(&root().join(path));
    let written = page.split(MARKER).next().expect("there is a first part").trim_end();
    assert_generated(path, &format!("{written}\n\n{MARKER}\n{generated}"));
    written.lines().next().expect("it has a title").trim_start_matches("# ").to_owned()
}

fn generated_half(behaviour: KnownBehaviour) -> String {
    let known = behaviour.description();
    let name = known.name;
    let mut recordings = recordings_of(name);
    let recorded = recordings.len();
    recordings.retain(|recording| recording.run.verdict == Verdict::Fail);
    let real = recordings.iter().max_by_key(|it| &it.kafka).expect("it was seen");
    let (text, _) = side_by_side(real, &simulate(&story_of(name), real, 5), &PLAIN);
    let controls = recordings_of(&format!("{name}--control"));
    let source = read(&story_of(&format!("{name}--control")));
    let about = source.split("\"\"\"").nth(1).expect("a control says what it changes").trim();
    format!(
        "## What avoids it\n\n{}\n\
         ## Reproduction on real Kafka\n\n```text\n{}```\n\n\
         It was {}, in {} of {recorded} recorded runs.\n\n\
         ```text\n$ {}\n{text}```\n\n\
         {about}\n[Its real run](../../scenarios/real/known/{name}--control.toml) on Kafka {}: {}.\n\n\
         [What we have not checked](README.md#what-we-have-not-checked).\n",
        PLAIN.wrap_after("", known.avoided_by),
        read(&story_of(name)),
        known.evidence,
        recordings.len(),
        real.command.replace(" --seed", " \\\n    --seed"),
        controls[0].kafka,
        verdict(&[&controls[0].run]),
    )
}
