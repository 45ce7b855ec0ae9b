//! The format version of a data directory.

use std::path::Path;

use local_cluster::error::UpError;
use scenario::stored_format::{FormatError, check_version};

use crate::output;

const FORMAT: u32 = 1;
/// The file that holds the version. A directory without it has format 1.
const FILE: &str = "rehearsal-format";

/// Fails unless this release can read the directory.
pub fn check(directory: &Path) -> Result<(), UpError> {
    let version = match cluster::text::read(directory.join(FILE)) {
        Err(cluster::text::ReadError::Absent) => Ok(1),
        Err(error) => Err(FormatError::Invalid(format!("cannot read `{FILE}`: {error}"))),
        Ok(text) => text.trim().parse().map_err(|_| {
            FormatError::Invalid(format!("`{FILE}` does not contain a format version"))
        }),
    };
    version.and_then(|version| check_version(version, FORMAT)).map_err(|error| UpError {
        message: format!("cannot use the directory `{}`: {error}", directory.display()),
        help: error.help(None).map(str::to_owned),
    })
}

/// Writes the version if the directory has none.
pub fn record(directory: &Path) -> Result<(), UpError> {
    let path = directory.join(FILE);
    if !path.exists() {
        // An empty file, left by a crash or a full disk, would make the directory unusable.
        output::create(&path, &format!("{FORMAT}\n"))?;
    }
    Ok(())
}
