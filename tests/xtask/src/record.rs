//! Runs scenarios on real Kafka and replaces their recordings. Each run takes a few minutes.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};
use serde::Deserialize;
use tests::root;

use crate::command;

/// Exit codes 1 and 2 are also valid results: the real run failed, or it differs from the
/// simulation.
const RESULT_EXIT_CODES: [i32; 3] = [0, 1, 2];

/// One line of a recording file.
#[derive(Deserialize)]
struct Recording {
    /// The command line that made the recording: `rehearsal confirm ...`.
    command: String,
}

pub fn main(names: &[String]) -> Result<()> {
    let files = recording_files(names)?;
    let rehearsal = command::build_rehearsal(&root())?;
    for file in files {
        record(&rehearsal, &file).with_context(|| format!("cannot record {}", file.display()))?;
    }
    println!("Now run: INSTA_UPDATE=always cargo test --test main real_kafka -- --include-ignored");
    Ok(())
}

/// The files with these names, or all files if no name is given.
fn recording_files(names: &[String]) -> Result<Vec<PathBuf>> {
    let directory = root().join("tests/corpus/real/recordings");
    let mut files = Vec::new();
    for name in names {
        let file_name = Path::new(name).file_name().context("a recording name is empty")?;
        files.push(directory.join(file_name).with_extension("jsonl"));
    }
    if names.is_empty() {
        for entry in fs::read_dir(&directory)? {
            files.push(entry?.path());
        }
        files.retain(|file| file.extension() == Some(OsStr::new("jsonl")));
        files.sort();
    }
    Ok(files)
}

/// Reruns every command in `file`. The file is replaced only after every command has produced a
/// result.
fn record(rehearsal: &Path, file: &Path) -> Result<()> {
    let new_file = file.with_extension("jsonl.new");
    if new_file.exists() {
        fs::remove_file(&new_file)?;
    }
    for line in fs::read_to_string(file)?.lines() {
        let recording: Recording = serde_json::from_str(line)?;
        let mut confirm = command::new(rehearsal);
        confirm.current_dir(root()).stdin(Stdio::null());
        let arguments = recording.command.split_whitespace().skip(1);
        confirm.args(arguments.filter(|word| *word != "--wall-clock"));
        confirm.args(["--wall-clock", "--record"]).arg(&new_file);
        command::run_accepting(&mut confirm, &RESULT_EXIT_CODES)?;
    }
    Ok(fs::rename(new_file, file)?)
}
