//! Saved runs: scenario files that repeat one run exactly, with its seed and its fingerprint.

use std::path::PathBuf;

use cluster::Cluster;
use cluster::setting_origins::modelled_keys;
use report::run::Run;

use crate::application_secrets::{RedactedCommands, Secrets};
use crate::cluster_section::{ServerLists, ServerSource};
use crate::file_context::Located;
use crate::platform::Platform;
use crate::table_reader::toml_string;
use crate::target_cluster::cluster_files;
use crate::{Scenario, ScenarioError};

/// The scenario that replays `run`, a run of `script`. It imports its cluster from the same files,
/// or from `imported` if the run was on those instead.
pub fn record(script: &Scenario, cluster: &Cluster, run: &Run, imported: &[PathBuf]) -> Scenario {
    let fingerprint = run.is_repeatable().then(|| run.fingerprint.clone());
    Scenario { seed: Some(run.seed), fingerprint, ..standalone(script, cluster, imported) }
}

/// The text of a scenario that is written to a file. The secrets in the `command` and `reset` of
/// its application are replaced by references to environment variables.
pub fn saved_text(script: &Scenario) -> String {
    let mut script = script.clone();
    let Some(Located { value: application, .. }) = &mut script.application else {
        return script.to_toml();
    };
    let RedactedCommands { command, reset, variables } =
        Secrets::of(application).redact(&application.command, application.reset.as_ref());
    if variables.is_empty() {
        return script.to_toml();
    }
    application.command = command;
    application.reset = reset;
    format!(
        "# Secrets were left out of [application]. To replay this run, set these environment\n\
         # variables to them: {}\n{}",
        variables.join(", "),
        script.to_toml()
    )
}

/// The scenario with its cluster imported from these files, so that it may name their nodes.
///
/// # Errors
/// The scenario has keys that an imported cluster cannot have.
pub fn importing(
    script: &Scenario,
    cluster: &Cluster,
    files: &[PathBuf],
) -> Result<Scenario, ScenarioError> {
    if let ServerSource::Inline { lists, .. } = script.cluster_section.source
        && lists != ServerLists::Correct
    {
        let message = "the scenario sets `server-entries`, which an imported cluster cannot have";
        return Err(ScenarioError::new(&script.source.file, message, "leave --cluster out"));
    }
    Ok(portable(script, cluster, files))
}

/// As [`portable`], and on the platform of `cluster`.
pub fn standalone(script: &Scenario, cluster: &Cluster, imported: &[PathBuf]) -> Scenario {
    let mut scenario = portable(script, cluster, imported);
    if let Some(platform) = Platform::of(cluster)
        && script.cluster_section.is_moved_to(cluster)
    {
        // The expectations are still those of another platform.
        scenario.cluster_section.platform = Some(platform);
    }
    scenario
}

/// The scenario without its seed and fingerprint. It names the cluster on which it runs by absolute
/// paths and has the options of its import, so it can be saved anywhere.
pub fn portable(script: &Scenario, cluster: &Cluster, imported: &[PathBuf]) -> Scenario {
    let mut scenario = Scenario { seed: None, fingerprint: None, ..script.clone() };
    let own = cluster_files(&script.cluster_section, &script.source.file);
    let files = if imported.is_empty() { own.as_slice() } else { imported };
    if !files.is_empty() {
        let absolute = |file: &PathBuf| std::path::absolute(file).unwrap_or_else(|_| file.clone());
        let names = files.iter().map(|file| absolute(file).to_string_lossy().into_owned());
        scenario.cluster_section.import_from(names);
        scenario.cluster_section.set_import_options(&cluster.import_options);
    }
    scenario
}

/// The scenario without its description and the settings that are not simulated.
pub fn without_secrets(script: &Scenario, cluster: &Cluster) -> Scenario {
    let keys = modelled_keys(cluster);
    let mut scenario = Scenario { about: String::new(), ..script.clone() };
    for settings in scenario.cluster_section.settings_mut() {
        settings.retain(|key, _| keys.contains(key.as_str()));
    }
    scenario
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
