//! File system operations for outputs: file identity, symbolic links and atomic replacement.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

/// The maximum number of symbolic links to follow, as on Linux.
const SYMLINKS_MAX: usize = 40;

/// The permissions of an output file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// An existing file keeps its permissions, and a new one gets the default permissions.
    Unchanged,
    OwnerOnly,
}

/// Whether both paths refer to the same regular file, following symbolic and hard links.
pub fn is_same_file(first: &Path, second: &Path) -> bool {
    first.is_file() && identity(first) == identity(second)
}

/// The device and inode numbers.
#[cfg(unix)]
fn identity(path: &Path) -> Option<(u64, u64)> {
    use std::os::unix::fs::MetadataExt;

    path.metadata().ok().map(|metadata| (metadata.dev(), metadata.ino()))
}

#[cfg(not(unix))]
fn identity(path: &Path) -> Option<PathBuf> {
    path.canonicalize().ok()
}

/// The absolute path without symbolic links. The file need not exist, but its directory must.
pub fn resolve(path: &Path) -> io::Result<PathBuf> {
    let mut path = std::path::absolute(path)?;
    for _ in 0..SYMLINKS_MAX {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::ErrorKind::IsADirectory.into());
        };
        let directory = parent.canonicalize()?;
        match path.read_link() {
            Ok(target) => path = directory.join(target),
            Err(_) => return Ok(directory.join(name)),
        }
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// Fails if [`replace`] would be denied permission. `path` must already be resolved.
pub fn check_writable(path: &Path) -> io::Result<()> {
    temporary_file_for(path, Access::OwnerOnly).map(drop)
}

/// Replaces or creates a file, so that readers see either the old content or all of `parts`.
pub fn replace(path: &Path, parts: &[&[u8]], access: Access) -> io::Result<()> {
    let path = resolve(path)?;
    let mut file = temporary_file_for(&path, access)?;
    if let (Access::Unchanged, Ok(metadata)) = (access, path.metadata()) {
        fs::set_permissions(file.path(), metadata.permissions())?;
    }
    parts.iter().try_for_each(|part| file.write_all(part))?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

/// Appends to a file in place, creating it if necessary.
pub fn append(path: &Path, content: &[u8]) -> io::Result<()> {
    File::options().create(true).append(true).open(path)?.write_all(content)
}

fn temporary_file_for(path: &Path, access: Access) -> io::Result<NamedTempFile> {
    // A rename would bypass the file's read-only permission.
    if path.exists() {
        File::options().append(true).open(path)?;
    }
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    if access == Access::Unchanged {
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
    }
    let directory = path.parent().expect("a resolved path has a directory");
    // Drop the original error message, because the temporary file name in it is confusing.
    builder.prefix(".rehearsal-").tempfile_in(directory).map_err(|error| error.kind().into())
}
