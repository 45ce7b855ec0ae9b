//! The files that people write: those of a cluster, and scenarios. A word in the text chooses the
//! reader, so that the files of `scenarios` can be the first corpus.

#![no_main]

use import::{Source, import_sources};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data).into_owned();
    if text.contains("duration") {
        drop(scenario::parse(&text, "scenario.toml"));
    } else {
        // Without a known name, the importer tells the kind of a file by its content.
        let name = if text.contains("services") { "docker-compose.yml" } else { "file" };
        drop(import_sources(&[Source { name: name.to_owned(), text }]));
    }
});
