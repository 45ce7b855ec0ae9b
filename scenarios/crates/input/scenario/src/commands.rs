//! The commands in a scenario. A file is data, so they run only if the user allows it.

use cluster::diagnostic::Diagnostic;
use cluster::shell;
use report::diagnostic_code::ScenarioCode::RunsCommands;
use report::style::escape_control_chars;

use crate::application::Application;
use crate::application::secrets::Secrets;
use crate::syntax::file_context::FileContext;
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
    /// Describes the code that the scenario brings along, if any. A setting can name only classes
    /// from `jars`, from Apache's release and from the JDK.
    pub fn commands(&self) -> Option<String> {
        let mut parts = Vec::from_iter(self.application.as_deref().map(list_commands));
        let mut java = Vec::from_iter(self.cluster_section.jars.iter().map(ToString::to_string));
        for program in self.clients.iter().filter_map(|client| client.work.java()) {
            java.push(program.main.clone());
            java.extend(program.jars.iter().map(ToString::to_string));
        }
        if !java.is_empty() {
            let code = escape_control_chars(&java.join("`, `"));
            parts.push(format!("`{code}` (with `--engine apache`)"));
        }
        if parts.is_empty() { None } else { Some(parts.join(", ")) }
    }

    /// W0613, if running the scenario would execute commands on this machine.
    pub fn commands_warning(&self) -> Option<Diagnostic> {
        let commands = self.commands()?;
        let span = self.application.as_ref().map_or(&self.name.span, |table| &table.span);
        let cx = FileContext::of(&self.source);
        let message = format!("this scenario runs commands: {commands}");
        cx.warn(RunsCommands, span, message)
            .help("they run only under `rehearsal test` or with `--allow-commands`");
        cx.take_sorted().pop()
    }

    /// # Errors
    /// The scenario would execute commands. The error shows them, and `help` says how to allow
    /// them.
    pub fn reject_commands(&self, help: &str) -> Result<(), ScenarioError> {
        let Some(commands) = self.commands() else { return Ok(()) };
        let file = &self.source.file;
        let message = format!("`{file}` would run commands: {commands}");
        Err(ScenarioError::in_file(file, message).with_help(help))
    }
}
