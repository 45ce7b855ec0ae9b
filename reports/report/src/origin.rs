//! The origin of a setting, which is carried from the parsed files through to every report.

use std::fmt;

use serde::Serialize;

/// A location in a file. Lines and columns start at 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Location {
    /// The file name, as given by the user.
    pub path: String,
    /// The line number, starting at 1.
    pub line: usize,
    /// The column, counted in characters.
    pub column: usize,
}

impl Location {
    /// The beginning of a line.
    pub fn line(path: &str, line: usize) -> Self {
        Self { path: path.to_owned(), line, column: 1 }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.path, self.line, self.column)
    }
}

/// The origin of a setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Origin {
    /// Set in a configuration file.
    File(Location),
    /// Reported by the running cluster, in a snapshot or in the output of a tool.
    Observed(Location),
    /// Set by a container image, either by its start script or in one of its files.
    Image {
        /// The name of the image.
        name: String,
        /// The file in the image; `None` for its start script.
        file: Option<&'static str>,
    },
    /// The default value in the named software (`Kafka 2.5`).
    Default(String),
    /// Derived from another source, which the string describes (`topic orders`, `assumed: …`).
    Derived(String),
    /// The input does not establish the value.
    Unknown,
}

impl Origin {
    /// The location in a file, if there is one.
    pub fn location(&self) -> Option<&Location> {
        match self {
            Self::File(location) | Self::Observed(location) => Some(location),
            _ => None,
        }
    }

    /// ` (docker-compose.yml:14)` if the user can look the setting up there, or else nothing.
    pub(crate) fn suffix(origin: Option<&Self>) -> String {
        match origin {
            Some(origin @ (Self::File(_) | Self::Observed(_) | Self::Image { .. })) => {
                format!(" ({})", origin.short())
            }
            _ => String::new(),
        }
    }

    /// Formats the origin, with long paths shortened to the file name.
    pub fn short(&self) -> String {
        const PATH_BYTES_MAX: usize = 40;
        match self {
            Self::File(Location { path, line, .. }) if path.len() > PATH_BYTES_MAX => {
                format!("{}:{line}", path.rsplit('/').next().unwrap_or(path))
            }
            other => other.to_string(),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(location) => write!(f, "{}:{}", location.path, location.line),
            Self::Observed(location) => {
                write!(f, "observed in {}:{}", location.path, location.line)
            }
            Self::Image { name, file: None } => write!(f, "image {name}"),
            Self::Image { name, file: Some(file) } => write!(f, "{file} in image {name}"),
            Self::Default(software) => write!(f, "{software} default"),
            Self::Unknown => f.write_str("unknown"),
            Self::Derived(text) => f.write_str(text),
        }
    }
}
