//! Embeds the scenario library, the lessons and the puzzles in the binary, sorted by file name. The
//! directories are symbolic links, which `cargo package` replaces with the actual files.

#![expect(
    clippy::disallowed_methods,
    reason = "it reads a link that Git has checked out as a file"
)]

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

fn main() {
    embed("library");
    embed("lessons");
    embed("puzzles");
}

fn embed(collection: &str) {
    let package = env::var("CARGO_MANIFEST_DIR").expect("Cargo sets CARGO_MANIFEST_DIR");
    let mut directory = Path::new(&package).join(collection);
    // On Windows, Git writes a symbolic link as a file that contains its target.
    if let Ok(target) = fs::read_to_string(&directory) {
        directory = Path::new(&package).join(target);
    }
    println!("cargo::rerun-if-changed={}", directory.display());
    let mut names: Vec<String> = fs::read_dir(&directory)
        .expect("the directory is part of the package")
        .map(|entry| entry.expect("directory entries are readable").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "toml"))
        .filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()))
        .collect();
    names.sort();
    let mut list = String::from("&[\n");
    for name in names {
        let path = directory.join(format!("{name}.toml"));
        let scenario =
            format!("LibraryScenario {{ name: {name:?}, source: include_str!({path:?}) }},");
        writeln!(list, "    {scenario}").expect("writing to a string cannot fail");
    }
    list.push(']');
    let out = env::var("OUT_DIR").expect("Cargo sets OUT_DIR");
    fs::write(Path::new(&out).join(format!("{collection}.rs")), list).expect("OUT_DIR is writable");
}
