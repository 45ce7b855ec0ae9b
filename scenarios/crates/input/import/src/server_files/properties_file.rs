//! A `zoo.cfg` or `server.properties`: its lines with their locations, and the names derived from
//! its path.

use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use cluster::Property;

use crate::Source;
use crate::importer::Importer;
use crate::properties::{self, PropertiesEntry};

pub(super) struct PropertiesFile<'s> {
    pub source: &'s Source,
    /// Keys and values without surrounding whitespace.
    pub entries: Vec<PropertiesEntry>,
    /// The location of the file as a whole.
    pub start: Range<usize>,
    directory: PathBuf,
    /// The number of leading components of `directory` that all input files share.
    shared_depth: usize,
}

/// The absolute directory of a file, without `..`. A saved scenario may spell its paths
/// differently, but must produce the same nodes.
fn directory_of(source: &Source) -> PathBuf {
    let path = std::path::absolute(&source.name).unwrap_or_else(|_| source.name.clone().into());
    let mut directory = PathBuf::new();
    for part in path.parent().into_iter().flat_map(Path::components) {
        match part {
            Component::ParentDir => {
                directory.pop();
            }
            Component::CurDir => {}
            part => directory.push(part),
        }
    }
    directory
}

/// The number of leading directory components that all files share.
pub(super) fn shared_depth(sources: &[&Source]) -> usize {
    let directories: Vec<_> = sources.iter().map(|source| directory_of(source)).collect();
    directories
        .iter()
        .map(|other| directories[0].iter().zip(other).take_while(|(a, b)| a == b).count())
        .min()
        .unwrap_or_default()
}

/// Drops the lines of a PEM key that was pasted without `\` continuations. They parse as settings
/// with no effect, and their names would reveal the secret.
fn remove_pasted_keys(entries: &mut Vec<PropertiesEntry>) {
    let mut is_in_key = false;
    entries.retain(|entry| {
        let is_base64 =
            entry.key.chars().all(|letter| letter.is_ascii_alphanumeric() || "+/".contains(letter));
        let has_no_value = entry.value.trim_matches('=').is_empty();
        let is_pasted = is_in_key && has_no_value && is_base64;
        is_in_key = is_pasted || entry.value.contains("-----BEGIN");
        !is_pasted
    });
}

impl<'s> PropertiesFile<'s> {
    pub fn read(importer: &mut Importer<'_>, source: &'s Source, shared_depth: usize) -> Self {
        let base = importer.add_file(&source.name, &source.text);
        let mut entries = properties::parse(&source.text);
        for entry in &mut entries {
            entry.key = entry.key.trim().to_owned();
            entry.value = entry.value.trim().to_owned();
            entry.span = entry.span.start + base..entry.span.end + base;
        }
        remove_pasted_keys(&mut entries);
        Self { source, entries, start: base..base, directory: directory_of(source), shared_depth }
    }

    /// The last line with this key, which overrides earlier ones.
    pub fn entry(&self, key: &str) -> Option<&PropertiesEntry> {
        self.entries.iter().rfind(|entry| entry.key == key)
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.entry(key).map(|entry| &*entry.value)
    }

    pub fn properties(&self, importer: &Importer<'_>) -> Vec<Property> {
        self.entries
            .iter()
            .map(|entry| Property::new(&entry.key, &entry.value, importer.origin(&entry.span)))
            .collect()
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The name of the file without its extension.
    pub fn stem(&self) -> String {
        let stem = Path::new(&self.source.name).file_stem();
        stem.map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default()
    }

    /// The innermost directory that is not shared by all files and has a distinctive name (not
    /// `config`, for example). If there is none, returns `fallback` when a directory has that name
    /// (`zookeeper` for ZooKeeper).
    pub fn directory_name(&self, fallback: &str) -> Option<String> {
        let generic =
            ["conf", "config", "etc", "files", "kafka", "kraft", "properties", "zookeeper"];
        let names: Vec<_> = self
            .directory
            .iter()
            .skip(self.shared_depth)
            .map(|part| part.to_string_lossy())
            .collect();
        let distinctive = names.iter().rfind(|name| {
            !generic.contains(&name.to_lowercase().as_str())
                && !name.trim_matches(['.', '/']).is_empty()
        });
        let name = distinctive.or_else(|| names.iter().find(|name| *name == fallback))?;
        Some(name.to_string())
    }
}
