//! The error type for requests from the web UI.

use lessons::PlaygroundError;
use report::style::Style;
use scenario::ScenarioError;
use thiserror::Error;
use what_if::WhatIfError;

/// Why a request cannot be answered.
#[derive(Debug, Error)]
pub(crate) enum RequestError {
    #[error(transparent)]
    Input(#[from] ScenarioError),
    #[error(transparent)]
    Playground(#[from] PlaygroundError),
    #[error(transparent)]
    WhatIf(#[from] WhatIfError),
    #[error(transparent)]
    Malformed(serde_json::Error),
    #[error("invalid seed `{0}`")]
    InvalidSeed(String),
    #[error("this link needs `rehearsal ui`")]
    NothingServed,
    #[error("this is too large for the web UI")]
    TooLarge,
    #[error("with their secrets masked, the files would have other errors")]
    MaskChangesErrors,
}

impl RequestError {
    /// The text that the page shows, including the help.
    pub fn render(&self) -> String {
        let help = match self {
            Self::Input(error)
            | Self::Playground(PlaygroundError::Input(error))
            | Self::WhatIf(WhatIfError::Input(error)) => return error.to_string(),
            Self::Playground(error) => error.help(),
            Self::WhatIf(error) => error.help(),
            Self::TooLarge => Some("run it with the `rehearsal` command instead".to_owned()),
            Self::MaskChangesErrors => Some("fix the errors in the files first".to_owned()),
            Self::Malformed(_) | Self::InvalidSeed(_) | Self::NothingServed => None,
        };
        Style::default().error(&self.to_string(), help.as_deref()).trim_end().to_owned()
    }
}
