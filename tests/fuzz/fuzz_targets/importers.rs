//! Fuzzes the parsers for hand-written files: cluster configuration and scenarios. A keyword in the
//! input selects the parser, so the files in `scenarios` can serve as the seed corpus.

#![no_main]

use import::{Source, import_sources};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data).into_owned();
    if text.contains("duration") {
        drop(scenario::parse(&text, "scenario.toml"));
    } else {
        // If the file name is not recognised, the importer detects the format from the content.
        let name = if text.contains("services") {
            "docker-compose.yml"
        } else if text.contains("resource \"") {
            "main.tf"
        } else if text.contains("hosts:") {
            "hosts.yml"
        } else {
            "file"
        };
        drop(import_sources(&[Source { name: name.to_owned(), text }]));
    }
});
