//! Saved runs: scenario files that repeat one run exactly, with its seed and its fingerprint.

use std::path::PathBuf;

use cluster::Cluster;
use cluster::setting_origins::modelled_keys;
use report::run::Run;

use crate::build::{Builder, toml_string};
use crate::platform::Platform;
use crate::target_cluster::cluster_files;
use crate::{ScenarioError, ScenarioFile};

/// The file that repeats `run`, a run of `script`. It imports its cluster from the same files, or
/// from `imported` if the run was on those instead.
pub fn record(script: &ScenarioFile, cluster: &Cluster, run: &Run, imported: &[PathBuf]) -> String {
    let scenario = standalone(script, cluster, imported);
    if !run.is_repeatable() {
        return scenario.with("seed", run.seed).to_toml();
    }
    scenario.with_record(run.seed, &run.fingerprint).to_toml()
}

/// The scenario without the known behaviours that it accepts, so that they fail its runs.
pub fn denying_known(script: &ScenarioFile) -> ScenarioFile {
    let mut scenario = Builder::from_toml(&script.source);
    if scenario.expect.remove("known").is_none() {
        return script.clone();
    }
    crate::parse(&scenario.to_toml(), &script.file).expect("it was valid with that key")
}

/// The scenario with its cluster imported from these files, so that it may name their nodes.
///
/// # Errors
/// The scenario has keys that an imported cluster cannot have.
pub fn importing(script: &ScenarioFile, files: &[PathBuf]) -> Result<ScenarioFile, ScenarioError> {
    Ok(crate::parse(&portable(script, files).to_toml(), &script.file)?)
}

/// As [`portable`], and on the platform of `cluster`.
pub fn standalone(script: &ScenarioFile, cluster: &Cluster, imported: &[PathBuf]) -> Builder {
    let mut scenario = portable(script, imported);
    if let Some(platform) = Platform::of(cluster)
        && script.cluster_section.is_moved_to(cluster)
    {
        // The expectations are still those of another platform.
        scenario.cluster.set("platform", platform.to_string());
    }
    scenario
}

/// The scenario as a file that names the cluster on which it runs, and that can be anywhere.
pub fn portable(script: &ScenarioFile, imported: &[PathBuf]) -> Builder {
    let mut scenario = Builder::from_toml(&script.source);
    scenario.remove_record();
    let own = cluster_files(&script.cluster_section, &script.file);
    let files = if imported.is_empty() { own.as_slice() } else { imported };
    if !files.is_empty() {
        let absolute = |file: &PathBuf| std::path::absolute(file).unwrap_or_else(|_| file.clone());
        let files: Vec<String> =
            files.iter().map(|file| absolute(file).to_string_lossy().into_owned()).collect();
        for key in
            ["zookeeper", "brokers", "controllers", "combined", "voters", "spare-controllers"]
        {
            scenario.cluster.remove(key);
        }
        scenario.cluster.set("from", files);
    }
    scenario
}

/// The scenario without its comments, its description and the settings that are not simulated.
pub fn without_secrets(script: &ScenarioFile, cluster: &Cluster) -> String {
    let keys = modelled_keys(cluster);
    let mut scenario = Builder::from_toml(&script.source);
    scenario.top_level.remove("about");
    for config in ["zookeeper-config", "kafka-config", "controller-config"] {
        if scenario.cluster.contains(config) {
            scenario.cluster.table(config).retain("", &|key| keys.contains(key));
        }
    }
    scenario.to_toml()
}

/// A Rust test that runs a saved run. The prefix makes an identifier of `3-zones` and of `loop`.
pub fn rust_test(name: &str, text: &str) -> String {
    let name: String =
        name.chars().map(|one| if one.is_ascii_alphanumeric() { one } else { '_' }).collect();
    let quoted = if text.contains("\"#") { toml_string(text) } else { format!("r#\"\n{text}\"#") };
    format!(
        "#[test]\nfn replay_{}() {{\n    let scenario = rehearsal::Scenario::parse({quoted});\n    \
         scenario.expect(\"the scenario is valid\").assert_holds();\n}}\n",
        name.to_ascii_lowercase()
    )
}
