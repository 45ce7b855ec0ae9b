//! The format versions of the files that users keep, such as baselines and sweep databases.
//!
//! Every release reads all earlier formats, and `tests/compatibility` has a file of each. A newer
//! format may hold something that this release would misread or drop, so it is rejected.

use std::fmt;

/// Why a stored file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FormatError {
    /// A later release wrote the file.
    Newer { found: u32, supported: u32 },
    /// The file is damaged, or is of another kind. The text says what is wrong with it.
    Invalid(String),
}

impl FormatError {
    /// The advice for [`Self::Newer`].
    pub const UPGRADE_HELP: &str = "upgrade rehearsal to use this file";

    pub fn invalid(cause: impl ToString) -> Self {
        Self::Invalid(cause.to_string())
    }

    /// What the user should try. The advice for an invalid file depends on the kind of file.
    pub fn help(&self, if_invalid: Option<&'static str>) -> Option<&'static str> {
        match self {
            Self::Newer { .. } => Some(Self::UPGRADE_HELP),
            Self::Invalid(_) => if_invalid,
        }
    }
}

impl fmt::Display for FormatError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Newer { found, supported } => write!(
                formatter,
                "it has format {found}, which is newer than this release's format {supported}"
            ),
            Self::Invalid(cause) => formatter.write_str(cause),
        }
    }
}

impl std::error::Error for FormatError {}

/// Checks the format version of a file. Call this before interpreting the rest of the file.
///
/// # Errors
/// The version is newer than `supported`.
pub fn check_version(found: u32, supported: u32) -> Result<(), FormatError> {
    if found > supported {
        return Err(FormatError::Newer { found, supported });
    }
    Ok(())
}
