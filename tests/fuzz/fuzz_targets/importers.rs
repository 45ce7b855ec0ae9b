//! The files that people write: those of a cluster, and scenarios. Every text is read as each of
//! them, so that the files of `scenarios` can be its first corpus.

#![no_main]

use cluster::import::{Source, import_sources};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    for name in ["docker-compose.yml", "zoo.cfg", "server.properties", "topics.txt"] {
        drop(import_sources(&[Source { name: name.to_owned(), text: text.to_string() }]));
    }
    drop(scenario::parse(&text, "scenario.toml"));
});
