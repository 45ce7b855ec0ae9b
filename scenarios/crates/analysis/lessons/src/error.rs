//! The error type for runs in the playground and in lessons.

use scenario::ScenarioError;
use thiserror::Error;

/// Why a scenario cannot be run with the user's actions.
#[derive(Debug, Error)]
pub enum PlaygroundError {
    /// The lesson is invalid, or the scenario is, once the actions are added.
    #[error(transparent)]
    Input(#[from] ScenarioError),
    #[error("a run can be extended by at most {minutes_max} minutes")]
    ExtensionTooLong { minutes_max: u64 },
    #[error("`{verb}` is not a node action")]
    UnknownAction { verb: String },
    #[error("`{name}` is not a broker with a session to expire")]
    NoSession { name: String },
    #[error("`acks` cannot be `{acks}`")]
    InvalidAcks { acks: String, cause: String },
}

impl PlaygroundError {
    /// How to fix the error. The diagnostics of [`Self::Input`] have their own help.
    pub fn help(&self) -> Option<String> {
        let help = match self {
            Self::ExtensionTooLong { .. } => "save the scenario and increase its `duration`",
            Self::InvalidAcks { cause, .. } => cause,
            Self::Input(_) | Self::UnknownAction { .. } | Self::NoSession { .. } => return None,
        };
        Some(help.to_owned())
    }
}
