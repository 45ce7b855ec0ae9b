//! Every variable and key in the files under `clusters/` must be reported: as a setting, in a
//! finding, or as an ignored setting.
use std::path::Path;

use machine::SortedSet;
use report::inspect::Inspection;
use report::origin::Origin;

use crate::{directories, files, has_extension, inspect_directory};

/// All lines mentioned in the report, as `path:line`.
fn reported_lines(inspection: &Inspection) -> SortedSet<String> {
    let settings = inspection.settings.iter().flat_map(|group| &group.settings);
    let origins = settings.flat_map(|setting| &setting.values).flat_map(|value| &value.origins);
    let findings = inspection.findings.iter().map(|finding| &finding.location);
    let ignored = inspection.ignored_settings.iter().map(|setting| &setting.location);
    let locations = origins.filter_map(Origin::location).chain(findings).chain(ignored);
    locations.map(|location| format!("{}:{}", location.path, location.line)).collect()
}

/// Variables that are read by the images but do not become settings: `myid` is shown in the table
/// of servers, and `ALLOW_…` variables only permit the container to start.
const SHOWN_ELSEWHERE: [&str; 5] =
    ["ZOO_MY_ID", "ZOO_SERVER_ID", "ZOOKEEPER_SERVER_ID", "SERVER_ID", "ALLOW_PLAINTEXT_LISTENER"];

/// The environment variable that a line of a compose file sets, if any.
fn variable(line: &str) -> Option<&str> {
    let line = line.trim().trim_start_matches("- ").trim_matches(['"', '\'']);
    let (name, _) = line.split_once([':', '='])?;
    let is_upper =
        |letter: char| letter.is_ascii_uppercase() || letter.is_ascii_digit() || letter == '_';
    let is_variable = name.len() > 3 && name.contains('_') && name.chars().all(is_upper);
    (is_variable && !SHOWN_ELSEWHERE.contains(&name)).then_some(name)
}

/// The key that a line of a properties file sets.
fn key(line: &str) -> Option<&str> {
    line.trim().split_once('=').map(|(key, _)| key).filter(|key| !key.starts_with('#'))
}

/// The settings in a file, as `path:line`.
fn written_lines(file: &Path) -> SortedSet<String> {
    let name_in: fn(&str) -> Option<&str> = if has_extension(file, "yml") {
        variable
    } else if has_extension(file, "cfg") || has_extension(file, "properties") {
        key
    } else {
        return SortedSet::new();
    };
    let text = std::fs::read_to_string(file).expect("it is in the repository");
    let lines = text.lines().zip(1..).filter(|(line, _)| name_in(line).is_some());
    lines.map(|(_, number)| format!("{}:{number}", file.display())).collect()
}

#[test]
fn nothing_is_dropped() {
    for directory in directories() {
        // Files that cannot be imported report errors instead.
        let Ok(inspection) = inspect_directory(&directory, 1) else { continue };
        let reported = reported_lines(&inspection);
        let files = files(&Path::new("clusters").join(&directory));
        let written = files.iter().flat_map(|file| written_lines(file));
        let dropped: Vec<String> = written.filter(|line| !reported.contains(line)).collect();
        assert!(dropped.is_empty(), "no report mentions {dropped:?}");
    }
}
