//! Saved runs: scenario files that replay one run exactly, using its seed and fingerprint.

use std::path::PathBuf;

use cluster::Cluster;
use cluster::setting_origins::modelled_keys;
use report::apache_build::ApacheBuild;
use report::replay::Build;
use report::run::Run;

use crate::Located;
use crate::cluster::kafka_variant::KafkaVariant;
use crate::cluster::section::{ServerLists, ServerSource};
use crate::expect::Expectations;
use crate::model::SavedBy;
use crate::target_cluster::cluster_files;
use crate::{Scenario, ScenarioError};

/// The scenario that replays `run`, a run of `scenario`. It imports its cluster from the same files
/// as `scenario`, or from `imported` if the run used those instead.
pub fn record(scenario: &Scenario, cluster: &Cluster, run: &Run, imported: &[PathBuf]) -> Scenario {
    let fingerprint = if run.is_reproducible() { Some(run.fingerprint.clone()) } else { None };
    saved(
        standalone(scenario, cluster, imported),
        cluster,
        run.seed,
        fingerprint,
        run.apache.clone(),
    )
}

/// Marks a scenario as the run that this build has produced with `seed`.
pub fn saved(
    scenario: Scenario,
    cluster: &Cluster,
    seed: u64,
    fingerprint: Option<String>,
    apache: Option<ApacheBuild>,
) -> Scenario {
    let scenario = Scenario { seed: Some(seed), ..scenario };
    let saved_by = Some(SavedBy { build: Build::current(), digest: digest(&scenario, cluster) });
    Scenario { fingerprint, saved_by, apache, ..scenario }
}

/// The scenario without the keys that identify a saved run.
pub fn unsaved(scenario: Scenario) -> Scenario {
    Scenario { seed: None, fingerprint: None, saved_by: None, apache: None, ..scenario }
}

/// A hash of what the events of a scenario's run depend on, apart from the user's own code. An edit
/// that leaves it equal, such as another name or expectation, cannot explain another fingerprint.
pub fn digest(scenario: &Scenario, cluster: &Cluster) -> String {
    // Only these expectations can end a run early.
    let Expectations { recovery, recovery_phase, known, allows_metadata_loss, .. } =
        scenario.expect.clone();
    let mut essence = Scenario {
        name: Located::default(),
        description: String::new(),
        seed: scenario.seed,
        expect: Expectations {
            recovery,
            recovery_phase,
            known,
            allows_metadata_loss,
            ..Expectations::default()
        },
        ..unsaved(scenario.clone())
    };
    essence.cluster_section.ignored_settings.clear();
    // The contents of the cluster's files count, and not their names.
    if let ServerSource::Files(names) = &mut essence.cluster_section.source {
        names.clear();
    }
    let mut text = essence.to_toml();
    // The comment about secrets is only there while the scenario still contains them.
    text = text.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect();
    if scenario.build_cluster(None).as_ref() != Some(cluster) {
        text += &contents(cluster);
    }
    format!("{:08x}", twox_hash::XxHash3_64::oneshot(text.as_bytes()) >> 32)
}

/// Everything in an imported cluster, except where it was defined. Its secrets are already masked.
fn contents(cluster: &Cluster) -> String {
    let text = format!(
        "{:?}",
        Cluster {
            findings: Vec::new(),
            unknowns: Vec::new(),
            ignored_settings: Vec::new(),
            source_files: Default::default(),
            import_options: Default::default(),
            ..cluster.clone()
        }
    );
    let parts = text.split("Location { path: ").enumerate();
    parts
        .map(
            |(index, part)| {
                if index == 0 { part } else { part.split_once(" }").map_or(part, |(_, rest)| rest) }
            },
        )
        .collect()
}

/// The text to write when a scenario is saved. Settings that the saved scenario omits because they
/// are not simulated are listed in comments.
pub fn saved_text(scenario: &Scenario) -> String {
    let approximations = scenario
        .source
        .approximations()
        .filter(|limit| !scenario.apache.as_ref().is_some_and(|build| build.simulates(limit)));
    let comments: String =
        approximations.map(|setting| format!("# Not simulated: {setting}.\n")).collect();
    comments + &scenario.to_toml()
}

/// Returns the scenario with its cluster imported from `files`, so that it can refer to their nodes
/// by name.
///
/// # Errors
/// The scenario has keys that an imported cluster cannot have.
pub fn importing(
    scenario: &Scenario,
    cluster: &Cluster,
    files: &[PathBuf],
) -> Result<Scenario, ScenarioError> {
    if let ServerSource::Inline { lists, .. } = scenario.cluster_section.source
        && lists != ServerLists::Correct
    {
        let message = "the scenario sets `server-entries`, which an imported cluster cannot have";
        return Err(ScenarioError::in_file(&scenario.source.file, message)
            .with_help("remove --cluster, or remove `server-entries`"));
    }
    Ok(portable(scenario, cluster, files))
}

/// Like [`portable`], but also pins the Kafka version and mode of `cluster`.
pub fn standalone(original: &Scenario, cluster: &Cluster, imported: &[PathBuf]) -> Scenario {
    let mut scenario = portable(original, cluster, imported);
    if let Some(kafka_variant) = KafkaVariant::of(cluster)
        && original.cluster_section.is_moved_to(cluster)
    {
        // The expectations were written for another Kafka version or mode.
        scenario.cluster_section.kafka_variant = Some(kafka_variant);
    }
    scenario
}

/// Returns a copy of the scenario that can be saved anywhere: it refers to its cluster files by
/// absolute path and includes their import options. The seed and fingerprint are removed.
pub fn portable(original: &Scenario, cluster: &Cluster, imported: &[PathBuf]) -> Scenario {
    let mut scenario = unsaved(original.clone());
    scenario.cluster_section.ignore_settings_of(&cluster.import_options);
    let declared = cluster_files(&original.cluster_section, &original.source.file);
    let files = if imported.is_empty() { declared.as_slice() } else { imported };
    if !files.is_empty() {
        let names = files.iter().map(|file| {
            let absolute = std::path::absolute(file).unwrap_or_else(|_| file.clone());
            absolute.to_string_lossy().into_owned()
        });
        scenario.cluster_section.import_from(names);
        scenario.cluster_section.set_import_options(&cluster.import_options);
    }
    scenario
}

/// Returns the scenario without the parts that may hold secrets: its description and any settings
/// that are not simulated.
pub fn without_secrets(original: &Scenario, cluster: &Cluster) -> Scenario {
    let keys = modelled_keys(cluster);
    let mut scenario = Scenario { description: String::new(), ..original.clone() };
    for settings in scenario.cluster_section.settings_mut() {
        settings.retain(|key, _| keys.contains(key.as_str()));
    }
    scenario
}

/// Generates a Rust test that replays a saved run, and requires it to pass.
pub fn rust_test(name: &str, text: &str) -> String {
    test_function(name, text, "    scenario.expect(\"the scenario is valid\").assert_holds();\n")
}

/// Generates a Rust test that replays `run` from its saved `text`, and asserts the same verdict,
/// outages, loss and fingerprint. The cluster's files may be in the `readable` directories.
pub fn rust_test_of_results(run: &Run, text: &str, readable: &[PathBuf]) -> String {
    let Run { scenario: name, seed, fingerprint, impact, .. } = run;
    let (verdict, lost) = (run.verdict, impact.lost_records());
    let permissions = String::from_iter(
        readable
            .iter()
            .map(|directory| format!("\n        .allow_read({:?})", directory.to_string_lossy())),
    );
    let outages = String::from_iter(impact.incidents().filter_map(|incident| {
        let from = incident.period.from.as_millis();
        let to = incident.period.to.map(|to| to.as_millis());
        Some(format!("        ({:?}, {from}, {to:?}),\n", incident.unavailable?))
    }));
    // The fingerprint is compared last, because the other assertions say what has changed.
    let body = format!(
        r#"    let runs = scenario
        .expect("the scenario is valid"){permissions}
        .run_unchecked()
        .expect("the cluster is valid");
    let run = runs.iter().find(|run| run.seed == {seed}).expect("the seed is not overridden");
    assert_eq!(run.verdict, rehearsal::Verdict::{verdict:?}, "the verdict of {{run:?}}");

    // What was unavailable, from when until when, in ms. `None` is the end of the run.
    let expected: &[(&str, u128, Option<u128>)] = &[
{outages}    ];
    let incidents = Vec::from_iter(run.impact.incidents());
    let outages = Vec::from_iter(incidents.iter().filter_map(|incident| {{
        let to = incident.period.to.map(|to| to.as_millis());
        Some((incident.unavailable.as_deref()?, incident.period.from.as_millis(), to))
    }}));
    assert_eq!(outages, expected, "the outages");
    assert_eq!(run.impact.lost_records(), {lost}, "the lost records");
    assert_eq!(run.fingerprint, {fingerprint:?}, "the fingerprint");
"#
    );
    test_function(name, text, &body)
}

/// A test that parses `text` into `scenario`, and continues with `body`. The `replay_` prefix makes
/// names such as `3-zones` and `loop` valid identifiers.
fn test_function(name: &str, text: &str, body: &str) -> String {
    let name: String = name
        .chars()
        .map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' })
        .collect();
    let quoted =
        if text.contains("\"#") { format!("{text:?}") } else { format!("r#\"\n{text}\"#") };
    format!(
        "#[test]\nfn replay_{}() {{\n    let scenario = rehearsal::Scenario::parse({quoted});\n\
         {body}}}\n",
        name.to_ascii_lowercase()
    )
}
