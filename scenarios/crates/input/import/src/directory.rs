//! Finds the cluster files in a directory that the user has passed.

use std::path::{Path, PathBuf};

use cluster::diagnostic::Diagnostic;
use report::finding_code::FindingCode;

use crate::compose::DEFAULT_NAMES;
use crate::file_kind::{FileKind, by_name, detect_kind};
use crate::project::Project;
use crate::{READER, Source, file_error, join_names, outside_error, read_error};

const EXTENSIONS: [&str; 7] = ["cfg", "out", "properties", "tf", "txt", "yaml", "yml"];
const ENTRIES_MAX: usize = 10_000;

/// Reads the files that describe a cluster, its topics or its clients. Planned changes are left
/// out, because a directory does not say whether they have been applied.
pub(super) fn read_directory(
    directory: &Path,
    project: &Project,
) -> Result<Vec<Source>, Box<Diagnostic>> {
    let error = |message: String, help: &str| {
        let error = file_error(FindingCode::UnusableFile, &directory.to_string_lossy(), message);
        Box::new(Diagnostic { help: Some(help.to_owned()), ..error })
    };
    // Compose reads one file, which names all others that it needs.
    let compose = DEFAULT_NAMES.iter().map(|name| directory.join(name)).find(|file| file.exists());

    let mut sources = Vec::new();
    let mut compose_files = Vec::new();
    for file in candidates(directory)? {
        if let Some(outside) = project.location_outside(&file) {
            return Err(outside_error(directory, &outside).into());
        }
        let name = file.display().to_string();
        let text = READER.read(&file).map_err(|cause| read_error(&name, cause))?;
        let source = Source { name, text };
        let is_wanted = match detect_kind(&source) {
            _ if compose.as_ref() == Some(&file) => true,
            Some(FileKind::Snapshot | FileKind::ToolOutput) => true,
            // Kafka Connect and the tools have files with client settings too.
            Some(FileKind::Client) => by_name(&source.name).is_some(),
            _ if compose.is_some() => false,
            Some(FileKind::Compose) => {
                compose_files.push(source.name.clone());
                true
            }
            // Subdirectories hold modules, which are read where they are called.
            Some(FileKind::Terraform) => file.parent() == Some(directory),
            Some(FileKind::Reassignment | FileKind::ConfigCommands | FileKind::Auxiliary) => false,
            kind => kind.is_some(),
        };
        sources.extend(is_wanted.then_some(source));
    }

    let name = directory.display();
    if compose_files.len() > 1 {
        let message = format!("`{name}` has several Compose files: {}", join_names(&compose_files));
        return Err(error(message, "pass the ones that you deploy, in the order of `-f`"));
    }
    if sources.is_empty() {
        return Err(error(format!("`{name}` has no cluster files"), crate::KINDS_HELP));
    }
    Ok(sources)
}

/// The files with one of the [`EXTENSIONS`], sorted. Hidden entries are skipped.
fn candidates(root: &Path) -> Result<Vec<PathBuf>, Box<Diagnostic>> {
    let mut files = Vec::new();
    let mut directories = vec![root.to_owned()];
    let mut entries = 0;
    while let Some(directory) = directories.pop() {
        let failed =
            |cause: &dyn std::fmt::Display| read_error(&directory.to_string_lossy(), cause);
        for entry in directory.read_dir().map_err(|cause| failed(&cause))? {
            let path = entry.map_err(|cause| failed(&cause))?.path();
            entries += 1;
            if entries > ENTRIES_MAX {
                let cause = format!("it has more than {ENTRIES_MAX} entries; pass a smaller one");
                return Err(read_error(&root.to_string_lossy(), cause).into());
            }
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
            if name.starts_with('.') {
                continue;
            }
            if path.is_dir() {
                directories.push(path);
            } else if path.is_file() && EXTENSIONS.contains(&extension) {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}
