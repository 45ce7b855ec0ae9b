//! The build times that users wait for, in a fresh clone of HEAD.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use tests::root;

use super::markdown;
use crate::command;
use crate::usage::measure;

const FAST_PROFILE: &str = "[profile.dev.package.\"*\"]\ndebug = false\nincremental = false\n";

pub fn table(_rehearsal: &Path) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    let clone = scratch.path().join("clone");
    command::run(command::new("git").args(["clone", "--quiet"]).arg(root()).arg(&clone))?;
    let plain = scratch.path().join("plain");
    create_user_package(&plain, &clone, "")?;
    let fast = scratch.path().join("fast");
    create_user_package(&fast, &clone, FAST_PROFILE)?;

    let mut rows = Vec::new();
    for (place, directory, line) in [
        ("a fresh clone", &clone, "run -- run lose-the-leader-broker --seed 42"),
        ("the same clone", &clone, "test"),
        ("a new crate with one scenario test", &plain, "test"),
        ("the same with `debug` and `incremental` off for dependencies", &fast, "test"),
    ] {
        let mut cargo = command::in_root(Path::new("cargo"), line);
        cargo.current_dir(directory);
        for variable in ["CARGO_TARGET_DIR", "CARGO_INCREMENTAL", "RUSTC_WRAPPER"] {
            cargo.env_remove(variable);
        }
        let usage = measure(&cargo, &[0])?;
        rows.push([
            place.to_owned(),
            format!("{:.0}", usage.wall_seconds),
            format!("{:.0}", usage.cpu_seconds),
            format!("`cargo {line}`"),
        ]);
    }
    Ok(markdown(["in", "seconds", "CPU seconds", "command"], &rows))
}

/// Creates a crate with the first test of the Rust guide.
fn create_user_package(package: &Path, clone: &Path, profile: &str) -> Result<()> {
    let guide = fs::read_to_string(clone.join("docs/how-to/test-in-rust.md"))?;
    let test = guide.split_once("```rust\n").and_then(|(_, rest)| rest.split_once("```"));
    let (test, _) = test.context("the guide has no Rust test")?;
    let library = clone.join("scenarios/crates/frontends/rehearsal");
    let manifest = format!(
        "[package]\nname = \"user\"\nedition = \"2024\"\n\n\
         [dev-dependencies]\nrehearsal = {{ path = {library:?} }}\n\n{profile}"
    );
    fs::create_dir_all(package.join("tests"))?;
    fs::write(package.join("Cargo.toml"), manifest)?;
    let imports = "use std::error::Error;\nuse rehearsal::{Scenario, build::*};\n";
    Ok(fs::write(package.join("tests/guide.rs"), format!("{imports}{test}"))?)
}
