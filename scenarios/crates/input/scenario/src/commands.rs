//! The commands in a scenario. A file is data, so they run only if the user allows it.

use cluster::diagnostic::Diagnostic;
use cluster::shell;
use report::style::escape_control_chars;

use crate::application::Application;
use crate::application_secrets::Secrets;
use crate::file_context::FileContext;
use crate::{Scenario, ScenarioError};

/// Lists everything that determines which code runs, including variables such as `LD_PRELOAD`.
fn list_commands(application: &Application) -> String {
    let mut parts = vec![format!("command `{}`", shell::join(&application.process.command))];
    parts.extend(application.process.reset.iter().map(|script| format!("reset `{script}`")));
    parts.extend(application.results.commands.iter().map(|script| format!("results `{script}`")));
    parts.extend(application.contract().check.iter().map(|script| format!("check `{script}`")));
    parts.extend(application.process.env.iter().map(|variable| format!("env `{variable}`")));
    if let Some(url) = &application.process.postgres_template {
        parts.push(format!("`psql` to clone `{url}`"));
    }
    if application.process.has_real_clock {
        parts.push("all without containment (`clock = \"real\"`)".to_owned());
    }
    // A line break ends a shell comment, so it must not be shown as a space.
    escape_control_chars(&Secrets::of(application).mask_plain_words(parts.join(", ")))
}

impl Scenario {
    /// W0613, if running the scenario would execute commands on this machine.
    pub fn commands_warning(&self) -> Option<Diagnostic> {
        let application = self.application.as_ref()?;
        let cx = FileContext::of(&self.source);
        let message = format!("this scenario runs commands: {}", list_commands(application));
        cx.warn("W0613", &application.span, message)
            .help("they run only under `rehearsal test` or with `--allow-commands`");
        cx.take_sorted().pop()
    }

    /// # Errors
    /// The scenario would execute commands. The error shows them, and `help` says how to allow
    /// them.
    pub fn reject_commands(&self, help: &str) -> Result<(), ScenarioError> {
        let Some(application) = &self.application else { return Ok(()) };
        let file = &self.source.file;
        let message = format!("`{file}` would run commands: {}", list_commands(application));
        Err(ScenarioError::in_file(file, message).with_help(help))
    }
}
