//! The errors that end a command, and their conversion to diagnostics.

use std::io;
use std::path::{Path, PathBuf};

use apache::LaunchError;
use cluster::diagnostic::Diagnostic;
use differential::reproducible::Unreproducible;
use lessons::PlaygroundError;
use local_cluster::error::UpError;
use monitoring::AlertError;
use operations::PlanError;
use report::style::Style;
use scenario::stored_format::FormatError;
use scenario::{ScenarioError, render_diagnostics};
use thiserror::Error;
use what_if::WhatIfError;

/// Why a command cannot do its work. `{}` shows all of its [diagnostics](Self::diagnostics).
#[derive(Debug, Error)]
#[error("{}", render_diagnostics(&self.diagnostics(), &Style::default()).trim_end())]
pub enum CommandError {
    /// A scenario, a cluster file, a rule file or a lesson is invalid.
    Input(#[from] ScenarioError),
    /// The arguments or the environment variables are invalid.
    Usage {
        message: String,
        help: Option<String>,
    },
    /// A file cannot serve the purpose for which it was passed.
    UnusableFile {
        file: String,
        message: String,
        help: Option<&'static str>,
    },
    Read {
        file: String,
        cause: cluster::text::ReadError,
        help: Option<&'static str>,
    },
    Output(#[from] OutputError),
    Database {
        file: Option<String>,
        cause: rusqlite::Error,
    },
    /// The web UI cannot bind its port.
    Listen(io::Error),
    #[cfg(feature = "fleet")]
    Nats {
        server: String,
        cause: String,
    },
    /// These parts of a scenario cannot be run on real Kafka.
    Unreproducible {
        parts: Vec<Unreproducible>,
        help: Option<&'static str>,
    },
    /// `confirm` cannot use the Apache engine, for this reason.
    ApacheEngineUnavailable(Box<Self>),
    Launch(#[from] LaunchError),
    Snapshot(#[from] snapshot::Error),
    WhatIf(#[from] WhatIfError),
    Plan(#[from] PlanError),
    Alert(#[from] AlertError),
    Playground(#[from] PlaygroundError),
    /// The errors of all scenarios that could not be loaded.
    Several(Vec<Self>),
}

impl CommandError {
    pub fn usage(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Usage { message: message.into(), help: Some(help.into()) }
    }

    pub fn unusable_file(
        file: &str,
        message: impl Into<String>,
        help: Option<&'static str>,
    ) -> Self {
        Self::UnusableFile { file: file.to_owned(), message: message.into(), help }
    }

    /// `help` is the advice for a file that is invalid, as opposed to newer.
    pub fn unreadable_format(path: &Path, error: &FormatError, help: Option<&'static str>) -> Self {
        let name = path.display().to_string();
        Self::unusable_file(&name, format!("cannot read `{name}`: {error}"), error.help(help))
    }

    /// What is printed for this error, as text or as JSON.
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        match self {
            Self::Input(error)
            | Self::WhatIf(WhatIfError::Input(error))
            | Self::Plan(PlanError::Input(error) | PlanError::WhatIf(WhatIfError::Input(error)))
            | Self::Alert(AlertError::Input(error))
            | Self::Playground(PlaygroundError::Input(error)) => error.diagnostics().to_vec(),
            Self::Usage { message, help } => without_file(message, help.clone()),
            Self::UnusableFile { file, message, help } => about_file(file, message, *help),
            Self::Read { file, cause, help } => {
                about_file(file, format!("cannot read `{file}`: {cause}"), *help)
            }
            Self::Output(error) => about_file(&error.path.to_string_lossy(), error, error.help),
            Self::Database { file, cause } => {
                let message = format!("cannot use the sweep database: {cause}");
                vec![Diagnostic::without_span(file.as_deref(), message, None)]
            }
            Self::Listen(cause) => without_file(
                format!("cannot listen on 127.0.0.1: {cause}"),
                Some("use --port 0 to pick a free port".to_owned()),
            ),
            #[cfg(feature = "fleet")]
            Self::Nats { server, cause } => {
                let message = format!("cannot use the NATS server at {server}: {cause}");
                let help = "check that `nats-server --jetstream` is running at that address";
                without_file(cluster::secrets::mask_text(&message), Some(help.to_owned()))
            }
            Self::Unreproducible { parts, help } => about_parts(parts, *help),
            Self::ApacheEngineUnavailable(cause) => suggest_wall_clock(cause.diagnostics()),
            Self::Launch(error) => without_file(error, error.help.clone()),
            Self::Snapshot(error) => without_file(error, error.help.clone()),
            Self::WhatIf(error) => without_file(error, error.help()),
            Self::Plan(error) => without_file(error, error.help()),
            Self::Alert(error) => without_file(error, error.help()),
            Self::Playground(error) => without_file(error, error.help()),
            Self::Several(errors) => errors.iter().flat_map(Self::diagnostics).collect(),
        }
    }
}

impl From<Vec<Diagnostic>> for CommandError {
    fn from(diagnostics: Vec<Diagnostic>) -> Self {
        Self::Input(diagnostics.into())
    }
}

fn without_file(message: impl ToString, help: Option<String>) -> Vec<Diagnostic> {
    vec![Diagnostic::without_span(None, message.to_string(), help)]
}

fn about_file(file: &str, message: impl ToString, help: Option<&str>) -> Vec<Diagnostic> {
    vec![Diagnostic::without_span(Some(file), message.to_string(), help.map(str::to_owned))]
}

/// One diagnostic for each part. The help applies to all of them, so it is shown once, at the end.
fn about_parts(parts: &[Unreproducible], help: Option<&str>) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    for part in parts {
        diagnostics.extend(without_file(format!("not supported on real Kafka: {part}"), None));
    }
    if let Some(last) = diagnostics.last_mut() {
        last.help = help.map(str::to_owned);
    }
    diagnostics
}

fn suggest_wall_clock(mut diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let suggestion = "If you trust the file, `--wall-clock` runs Kafka as unconfined processes";
    let first = &mut diagnostics[0];
    first.help = Some(match &first.help {
        Some(help) => format!("{help}. {suggestion}"),
        None => suggestion.to_owned(),
    });
    diagnostics
}

/// An output file or directory cannot be written.
#[derive(Debug, Error)]
#[error("cannot write `{path}`: {cause}")]
pub struct OutputError {
    path: PathBuf,
    cause: io::Error,
    help: Option<&'static str>,
}

impl OutputError {
    pub fn io(path: &Path, cause: io::Error) -> Self {
        Self { path: path.to_owned(), cause, help: None }
    }

    /// The destination was rejected before anything was written to it.
    pub fn rejected(path: &Path, reason: impl Into<String>, help: &'static str) -> Self {
        Self { path: path.to_owned(), cause: io::Error::other(reason.into()), help: Some(help) }
    }
}

impl From<OutputError> for UpError {
    fn from(error: OutputError) -> Self {
        Self { message: error.to_string(), help: error.help.map(str::to_owned) }
    }
}
