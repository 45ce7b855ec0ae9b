//! Lets `rehearsal ctl` discover the user's running clusters. Each `up` process holds a lock on a
//! file that contains its control URL. The lock is released when the process exits, even after a
//! crash.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The registry file of this process.
pub struct RegistryEntry {
    path: PathBuf,
    _lock: File,
}

impl Drop for RegistryEntry {
    fn drop(&mut self) {
        // If this fails, the next process removes the stale file.
        let _ = fs::remove_file(&self.path);
    }
}

fn directory() -> Option<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty());
    let cache = cache.map(PathBuf::from).or_else(|| Some(std::env::home_dir()?.join(".cache")))?;
    Some(cache.join("rehearsal").join("up"))
}

/// Registers this cluster's control URL. Returns `None` if there is no writable cache directory.
pub fn register(url: &str) -> Option<RegistryEntry> {
    // Listing the clusters also removes stale files left by killed processes.
    running_clusters();
    fs::create_dir_all(directory()?).ok()?;
    let path = directory()?.join(format!("{}.url", std::process::id()));
    Some(RegistryEntry { _lock: write_private_file(&path, url).ok()?, path })
}

/// The URLs of the clusters that are running.
pub fn running_clusters() -> Vec<String> {
    let entries =
        directory().and_then(|directory| fs::read_dir(directory).ok()).into_iter().flatten();
    let paths = entries.flatten().map(|entry| entry.path());
    let mut urls = Vec::new();
    for path in paths.filter(|path| path.extension() == Some("url".as_ref())) {
        let Ok(file) = File::open(&path) else { continue };
        if !matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            // No process holds the lock, so the file is stale.
            let _ = fs::remove_file(path);
        } else if let Ok(url) = cluster::text::Reader::EXACT.read_from(file) {
            urls.push(url);
        }
    }
    urls
}

/// Atomically writes a file that only its owner can read, and returns it with a shared lock held.
pub fn write_private_file(path: &Path, text: &str) -> io::Result<File> {
    let unfinished = path.with_extension("unfinished");
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.read(true).write(true).create(true).truncate(true).open(&unfinished)?;
    file.write_all(text.as_bytes())?;
    // Ignore errors, because some file systems do not support locks.
    let _ = file.try_lock_shared();
    fs::rename(unfinished, path).map(|()| file)
}
