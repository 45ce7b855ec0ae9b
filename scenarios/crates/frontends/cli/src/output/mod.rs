//! Writes the output files of all commands, following the rules in
//! `docs/reference/output-files.md`.
//!
//! A command loads its inputs, gets an [`OutputTarget`] for each output from [`Outputs`], does its
//! work, prints the result, and then writes to the destinations.

mod files;
mod kind;

use std::path::{Path, PathBuf};

use clap::Args;
use scenario::stored_format::FormatError;

use crate::error::OutputError;
use crate::terminal;
use files::Access;
pub use files::is_same_file;
pub use kind::{DATABASE_ID, Kind};

const STDOUT_NAMES: [&str; 4] = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];
/// Paths that refer to open file descriptors. They are written in place, because a rename would
/// detach the descriptor from its file.
const DESCRIPTOR_PATHS: [&str; 3] = ["/dev/stderr", "/dev/fd", "/proc/self/fd"];

#[derive(Args, Clone, Copy, Debug)]
pub struct OutputArgs {
    /// Overwrite output files that were edited or written by another program. Input files are never
    /// overwritten
    #[arg(long, help_heading = "Output")]
    pub force: bool,
}

/// Validates the outputs of one command against its inputs and against each other.
pub struct Outputs {
    force: bool,
    inputs: Vec<PathBuf>,
    /// The resolved paths of the destinations so far.
    files: Vec<PathBuf>,
    is_stdout_taken: bool,
}

impl Outputs {
    /// `inputs` are all files that the command reads; `-` is stdin. They need not exist.
    pub fn new(args: OutputArgs, inputs: impl IntoIterator<Item = PathBuf>) -> Self {
        let inputs = inputs
            .into_iter()
            .map(|input| if input == Path::new("-") { "/dev/stdin".into() } else { input })
            .collect();
        Self { force: args.force, inputs, files: Vec::new(), is_stdout_taken: false }
    }

    /// With `--json`, no other output can go to stdout.
    pub fn with_json(self, is_json: bool) -> Self {
        Self { is_stdout_taken: is_json, ..self }
    }

    /// Like [`Self::file`], for an optional path.
    pub fn optional(
        &mut self,
        path: Option<&Path>,
        kind: Kind,
    ) -> Result<Option<OutputTarget>, OutputError> {
        path.map(|path| self.file(path, kind)).transpose()
    }

    /// Validates a destination without modifying it. If it is stdout, all other output of this
    /// process is redirected to stderr.
    pub fn file(&mut self, path: &Path, kind: Kind) -> Result<OutputTarget, OutputError> {
        let is_stdout = STDOUT_NAMES.iter().any(|name| path.as_os_str() == *name);
        if !is_stdout && self.inputs.iter().any(|input| is_same_file(input, path)) {
            return Err(OutputError::rejected(
                path,
                "it is an input to this command",
                "choose another file",
            ));
        }

        let is_stream = DESCRIPTOR_PATHS.iter().any(|prefix| path.starts_with(prefix))
            || path.metadata().is_ok_and(|metadata| !metadata.is_file());
        let sink = if (is_stdout || is_stream) && kind == Kind::Database && !path.is_dir() {
            return Err(OutputError::rejected(
                path,
                "a database must be a regular file",
                "specify a file name",
            ));
        } else if is_stdout {
            self.take_stdout(path)?
        } else if path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator) {
            return Err(OutputError::rejected(path, "it is a directory", "specify a file name"));
        } else if is_stream {
            Sink::Stream
        } else {
            self.take_file(path)?
        };

        let destination = OutputTarget { path: path.to_owned(), kind, sink, force: self.force };
        destination.check_replaceable()?;
        Ok(destination)
    }

    /// Creates an output directory and its parents. Each file in it must still be validated with
    /// [`Self::file`].
    pub fn directory(&self, path: &Path) -> Result<(), OutputError> {
        if path == Path::new("-") {
            return Err(OutputError::rejected(
                path,
                "a directory cannot be written to stdout",
                "specify a directory name",
            ));
        }
        if path.exists() && !path.is_dir() {
            return Err(OutputError::rejected(
                path,
                "it is not a directory",
                "specify a directory name",
            ));
        }
        std::fs::create_dir_all(path).map_err(|cause| OutputError::io(path, cause))
    }

    /// Like [`Self::file`], for a name that the user has not chosen. The directory may come from
    /// someone else, so a symbolic link in it is not followed.
    pub fn file_in(
        &mut self,
        directory: &Path,
        name: &str,
        kind: Kind,
    ) -> Result<OutputTarget, OutputError> {
        let path = directory.join(name);
        if path.is_symlink() {
            return Err(OutputError::rejected(
                &path,
                "it is a symbolic link",
                "remove it, or use another directory",
            ));
        }
        self.file(&path, kind)
    }

    fn take_stdout(&mut self, path: &Path) -> Result<Sink, OutputError> {
        if std::mem::replace(&mut self.is_stdout_taken, true) {
            let reason = "--json or another output already uses stdout";
            return Err(OutputError::rejected(path, reason, "specify a file name"));
        }
        terminal::reserve_stdout();
        Ok(Sink::Stdout)
    }

    fn take_file(&mut self, path: &Path) -> Result<Sink, OutputError> {
        let resolved = files::resolve(path).map_err(|cause| match cause.kind() {
            std::io::ErrorKind::NotFound => OutputError::rejected(
                path,
                "its directory does not exist",
                "create the directory first",
            ),
            _ => OutputError::io(path, cause),
        })?;
        if self.files.iter().any(|other| *other == resolved || is_same_file(other, &resolved)) {
            return Err(OutputError::rejected(
                path,
                "another output is written to the same file",
                "choose another file",
            ));
        }
        files::check_writable(&resolved).map_err(|cause| OutputError::io(path, cause))?;
        self.files.push(resolved);
        Ok(Sink::File)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sink {
    Stdout,
    /// A device, a FIFO or an open descriptor, which is written in place.
    Stream,
    /// A regular file, which is replaced atomically.
    File,
}

/// A validated destination for one output.
pub struct OutputTarget {
    path: PathBuf,
    kind: Kind,
    sink: Sink,
    force: bool,
}

impl OutputTarget {
    /// The path as it was given, if it is a regular file that a later command can read.
    pub fn file(&self) -> Option<&Path> {
        match self.sink {
            Sink::File => Some(&self.path),
            Sink::Stdout | Sink::Stream => None,
        }
    }

    /// Whether the file exists, and is an unedited output of the same kind.
    pub fn has_earlier_output(&self) -> bool {
        self.file().is_some_and(|path| self.kind.recognises(path))
    }

    /// Truncates a previous output, so that it cannot be mistaken for the result of this command.
    pub fn clear(&self) -> Result<(), OutputError> {
        if self.has_earlier_output() { edit(&self.path, "") } else { Ok(()) }
    }

    /// Removes the file. Used for outputs whose existence is a signal, such as the ready file.
    pub fn remove(&self) -> Result<(), OutputError> {
        let Some(path) = self.file().filter(|path| path.exists()) else { return Ok(()) };
        files::resolve(path)
            .and_then(std::fs::remove_file)
            .map_err(|cause| OutputError::io(path, cause))
    }

    /// Replaces the content. Recordings are appended instead.
    pub fn write(&self, content: impl AsRef<[u8]>) -> Result<(), OutputError> {
        let content = content.as_ref();
        // The user may have edited the file while the command was running.
        self.check_replaceable()?;
        let written = match self.sink {
            Sink::Stdout => terminal::write_to_stdout(content).map(drop),
            Sink::Stream => files::append(&self.path, content),
            Sink::File if self.kind == Kind::Recording && self.has_earlier_output() => {
                files::append(&self.path, content)
            }
            Sink::File => {
                let (body, stamp) = self.kind.stamped(content);
                // The ready file contains the control interface's secret token.
                let access = if self.kind == Kind::ReadyFile {
                    Access::OwnerOnly
                } else {
                    Access::Unchanged
                };
                files::replace(&self.path, &[body, stamp.as_bytes()], access)
            }
        };
        written.map_err(|cause| OutputError::io(&self.path, cause))
    }

    fn check_replaceable(&self) -> Result<(), OutputError> {
        let metadata = self.file().and_then(|path| path.metadata().ok());
        let has_content = metadata.is_some_and(|metadata| metadata.len() > 0);
        if self.force || !has_content || self.has_earlier_output() {
            return Ok(());
        }
        if let Some(error) = self.kind.newer_format(&self.path) {
            let reason = error.to_string();
            return Err(OutputError::rejected(&self.path, reason, FormatError::UPGRADE_HELP));
        }
        let reason = format!(
            "the file exists, and has been edited or is not a rehearsal {}",
            self.kind.name()
        );
        Err(OutputError::rejected(
            &self.path,
            reason,
            "choose another file, or add --force to overwrite it",
        ))
    }
}

/// Atomically replaces a file that the command is meant to edit.
pub fn edit(path: &Path, text: &str) -> Result<(), OutputError> {
    let written = if path.is_file() {
        files::replace(path, &[text.as_bytes()], Access::Unchanged)
    } else {
        files::append(path, text.as_bytes())
    };
    written.map_err(|cause| OutputError::io(path, cause))
}

/// Atomically creates a file that has no stamp.
pub fn create(path: &Path, text: &str) -> Result<(), OutputError> {
    files::replace(path, &[text.as_bytes()], Access::Unchanged)
        .map_err(|cause| OutputError::io(path, cause))
}

/// Appends to a file that other programs also write, such as the GitHub Actions job summary.
pub fn append(path: &Path, text: &str) -> Result<(), OutputError> {
    files::append(path, text.as_bytes()).map_err(|cause| OutputError::io(path, cause))
}
