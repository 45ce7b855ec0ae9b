//! Keeps the secrets of an application's command out of saved scenarios.

use explore::search;
use scenario::application_secrets::{RedactedCommands, Secrets};
use scenario::{ScenarioFile, build};

/// `text`, a scenario that was derived from `script`, with references to environment variables in
/// the place of the secrets in its `command` and `reset`.
pub fn without_secrets(text: String, script: &ScenarioFile) -> String {
    let Some(application) = &script.application else { return text };
    let RedactedCommands { command, reset, variables } =
        Secrets::of(application).redact(&application.command, application.reset.as_ref());
    if variables.is_empty() {
        return text;
    }
    let mut changes = build::application(&application.name).with("command", command);
    if let Some(reset) = reset {
        changes = changes.with("reset", reset);
    }
    format!(
        "# Secrets were left out of [application]. To replay this run, set these environment\n\
         # variables to them: {}\n{}",
        variables.join(", "),
        search::with_application(&text, changes)
    )
}
