//! The directories in which input files may refer to other files. Without this limit, a file from
//! someone else could copy any of the user's files into a report.

use std::path::{Path, PathBuf};

pub(super) struct Project {
    /// Canonical paths.
    directories: Vec<PathBuf>,
}

impl Project {
    /// The project consists of the working directory, the directories of the files that the user
    /// has named, the Git work trees around those, and the `allowed` directories.
    pub fn new(named_files: &[PathBuf], allowed: &[PathBuf]) -> Self {
        // A pipe (`<(docker compose config)`) has no directory.
        let files = named_files.iter().filter(|file| file.is_file() || !file.exists());
        let named_directories = named_files.iter().filter(|file| file.is_dir());
        let parents = files.filter_map(|file| file.parent()).chain([Path::new(".")]);
        let parents = parents.chain(named_directories.map(PathBuf::as_path));
        let mut directories = Vec::new();
        for directory in parents.flat_map(Path::canonicalize) {
            if let Some(work_tree) = directory.ancestors().find(|path| path.join(".git").exists()) {
                directories.push(work_tree.to_owned());
            }
            directories.push(directory);
        }
        // These hold keys and credentials, and are no project even if a file was saved there.
        let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
        let home = home.unwrap_or_else(|| "/".into());
        directories.retain(|directory| !home.starts_with(directory));
        directories.extend(allowed.iter().flat_map(|directory| directory.canonicalize()));
        Self { directories }
    }

    /// Returns the real location of a file if it exists outside the project. Git's own files are
    /// outside, because CI systems store their token there.
    pub fn location_outside(&self, file: &Path) -> Option<PathBuf> {
        let real = file.canonicalize().ok()?;
        let mut relative =
            self.directories.iter().flat_map(|directory| real.strip_prefix(directory));
        if relative.any(|path| path.iter().all(|part| part != ".git")) { None } else { Some(real) }
    }
}
