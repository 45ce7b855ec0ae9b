//! Builds a copy of the simulator with the fixes that `docs/found-in-kafka` proposes. Then runs the
//! scenario of each finding, which must now pass, and a sweep.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::{fs, io};

use anyhow::{Context, Result};
use tests::root;

use crate::command;

pub fn main() -> Result<()> {
    let copy = root().join("target/with-fixes");
    copy_tracked_files(&copy)?;
    let in_copy = |program: &Path, arguments: &str| {
        let mut command = command::new(program);
        command.current_dir(&copy).args(arguments.split(' '));
        command
    };
    let apply_fixes = "-p1 --quiet --input scenarios/real/proposed-fixes.patch";
    command::run(&mut in_copy(Path::new("patch"), apply_fixes))?;
    let rehearsal = command::build_rehearsal(&copy)?;
    command::run(in_copy(&rehearsal, "run --quiet --seeds 1..20").args(finding_scenarios()?))?;
    let sweep = "sweep --seeds 1..500 --kafka-version 3.9-zookeeper,4.4-kraft";
    command::run(&mut in_copy(&rehearsal, sweep))
}

fn copy_tracked_files(destination: &Path) -> Result<()> {
    let files = command::read(command::new("git").current_dir(root()).args(["ls-files", "-z"]))?;
    for file in files.split_terminator('\0') {
        let copy = destination.join(file);
        fs::create_dir_all(copy.parent().expect("the copy is inside the destination"))?;
        copy_file(&root().join(file), &copy).with_context(|| format!("cannot copy {file}"))?;
    }
    Ok(())
}

/// Replaces `to` with a copy of `from`. A symbolic link is copied as a link.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    if to.is_symlink() {
        fs::remove_file(to)?;
    }
    if from.is_symlink() { symlink(fs::read_link(from)?, to) } else { fs::copy(from, to).map(drop) }
}

/// The scenario path for each page in `docs/found-in-kafka`, relative to the workspace root.
fn finding_scenarios() -> Result<Vec<String>> {
    let mut scenarios = Vec::new();
    for entry in fs::read_dir(root().join("docs/found-in-kafka"))? {
        if let Some(name) = entry?.file_name().to_string_lossy().strip_suffix(".md")
            && name != "README"
        {
            scenarios.push(format!("scenarios/real/known/{name}.toml"));
        }
    }
    scenarios.sort();
    Ok(scenarios)
}
