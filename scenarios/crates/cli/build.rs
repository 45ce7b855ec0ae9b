//! Embeds the scenario library and the lessons into the binary: every file, sorted by name. The
//! two folders here are links, which `cargo package` replaces by the files.

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

fn main() {
    embed("library");
    embed("lessons");
}

fn embed(collection: &str) {
    let here = env::var("CARGO_MANIFEST_DIR").expect("cargo says where the package is");
    let folder = Path::new(&here).join(collection);
    println!("cargo::rerun-if-changed={}", folder.display());
    let mut names: Vec<String> = fs::read_dir(&folder)
        .expect("the folder is beside the command")
        .map(|entry| entry.expect("an entry can be read").path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "toml"))
        .filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()))
        .collect();
    names.sort();
    let mut list = String::from("&[\n");
    for name in names {
        let path = folder.join(format!("{name}.toml"));
        let story =
            format!("LibraryScenario {{ name: {name:?}, source: include_str!({path:?}) }},");
        writeln!(list, "    {story}").expect("writing to a string cannot fail");
    }
    list.push(']');
    let out = env::var("OUT_DIR").expect("cargo says where products go");
    fs::write(Path::new(&out).join(format!("{collection}.rs")), list)
        .expect("the list can be written");
}
