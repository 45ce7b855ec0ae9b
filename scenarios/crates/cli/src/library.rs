//! The scenario library built into the command. Its scenarios can be listed, shown and run by name
//! from any directory.

use std::ffi::OsStr;
use std::path::Path;

use clap::Args;
use clap_complete::engine::{
    ArgValueCompleter, CompletionCandidate, PathCompleter, ValueCompleter,
};
use cluster::nearest_names;
use reports::style::Paint;

use crate::terminal::{self, Exit};

#[derive(Clone, Copy, Debug)]
pub struct LibraryScenario {
    /// The name of its file, without `.toml`.
    pub name: &'static str,
    /// The content of its file.
    pub source: &'static str,
}

/// All scenarios of the library, sorted by name.
const LIBRARY: &[LibraryScenario] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

const LIST_EXAMPLES: &str = "\
Examples:
  rehearsal list
      all of them
  rehearsal list broker lose
      those with both words in their name or description
  rehearsal list --json | jq -r .name
      for programs: one JSON object per line";

#[derive(Args, Debug)]
#[command(after_help = LIST_EXAMPLES)]
pub struct ListArgs {
    /// Only scenarios with all these words in their name or description
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// One JSON object per scenario: name, summary and description
    #[arg(long)]
    json: bool,
}

const SHOW_EXAMPLES: &str = "\
Examples:
  rehearsal show lose-the-leader-broker
      how a scenario is written
  rehearsal show lose-the-leader-broker > mine.toml
      to change it, and run it with `rehearsal run mine.toml`";

#[derive(Args, Debug)]
#[command(after_help = SHOW_EXAMPLES)]
pub struct ShowArgs {
    /// Names from the library
    #[arg(value_name = "NAME", required = true, add = ArgValueCompleter::new(complete_name))]
    names: Vec<String>,
}

impl LibraryScenario {
    /// The description on one line.
    fn about(&self) -> String {
        let script = scenario::parse(self.source, self.name);
        let about = script.map_or_else(|_| String::new(), |script| script.about);
        about.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// The first sentence of the description.
    fn summary(&self) -> String {
        let about = self.about();
        let end = about.find(". ").map_or(about.len(), |end| end + 1);
        about[..end].to_owned()
    }
}

/// Finds a scenario by name, with or without `.toml`.
pub fn find_scenario(name: &str) -> Option<LibraryScenario> {
    let name = name.strip_suffix(".toml").unwrap_or(name);
    LIBRARY.iter().find(|scenario| scenario.name == name).copied()
}

/// Suggestions for an unknown name: scenarios with a similar name, or with all its words.
pub fn suggestion(name: &str) -> String {
    let name = name.strip_suffix(".toml").unwrap_or(name).to_lowercase();
    let names = || LIBRARY.iter().map(|scenario| scenario.name);
    let mut similar = nearest_names(&name, names());
    if similar.is_empty() {
        let words: Vec<_> = name.split(['-', '_', ' ']).collect();
        similar = names().filter(|name| words.iter().all(|word| name.contains(word))).collect();
    }
    similar.truncate(3);
    terminal::did_you_mean(&similar)
        .unwrap_or_else(|| "`rehearsal list` shows all of them".to_owned())
}

/// Completes the names of library scenarios.
fn complete_name(start: &OsStr) -> Vec<CompletionCandidate> {
    let start = start.to_string_lossy();
    let scenarios = LIBRARY.iter().filter(|scenario| scenario.name.starts_with(start.as_ref()));
    let candidate = |scenario: &LibraryScenario| {
        CompletionCandidate::new(scenario.name).help(Some(scenario.summary().into()))
    };
    scenarios.map(candidate).collect()
}

/// Completes the names of library scenarios, and scenario files.
pub fn complete_scenario(start: &OsStr) -> Vec<CompletionCandidate> {
    let is_scenario = |path: &Path| path.extension().is_some_and(|ending| ending == "toml");
    let mut candidates = complete_name(start);
    candidates.extend(PathCompleter::file().filter(is_scenario).complete(start));
    candidates
}

pub fn list(args: &ListArgs) -> Exit {
    let words: Vec<_> = args.words.iter().map(|word| word.to_lowercase()).collect();
    let matches = |scenario: &&LibraryScenario| {
        let text = format!("{} {}", scenario.name, scenario.about()).to_lowercase();
        words.iter().all(|word| text.contains(word))
    };
    let found: Vec<_> = LIBRARY.iter().filter(matches).collect();
    if found.is_empty() {
        let message = format!("no scenario of the library has `{}`", args.words.join(" "));
        terminal::print_error(&message, Some("`rehearsal list` shows all of them"));
        return Exit::Unusable;
    }
    let style = terminal::stdout_style();
    let width = found.iter().map(|scenario| scenario.name.len()).max().unwrap_or(0);
    let line = |scenario: &&LibraryScenario| {
        let name = scenario.name;
        let summary = scenario.summary();
        if args.json {
            let about = scenario.about();
            let json = serde_json::json!({ "name": name, "summary": summary, "about": about });
            return format!("{json}\n");
        }
        let line = style.wrap_after(&format!("{name:width$}  "), &summary);
        line.replacen(name, &style.paint(Paint::Bold, name), 1)
    };
    terminal::print(&found.iter().map(line).collect::<String>());
    Exit::Pass
}

pub fn show(args: &ShowArgs) -> Exit {
    let mut text = String::new();
    for name in &args.names {
        let Some(scenario) = find_scenario(name) else {
            let message = format!("there is no scenario `{name}` in the library");
            terminal::print_error(&message, Some(&suggestion(name)));
            return Exit::Unusable;
        };
        text.push_str(scenario.source);
    }
    terminal::print(&text);
    Exit::Pass
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scenario_of_the_folder_has_its_name_and_a_summary() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../library");
        let files = std::fs::read_dir(folder).expect("the library is in the repository");
        assert_eq!(LIBRARY.len(), files.count());
        for scenario in LIBRARY {
            let script = scenario::parse(scenario.source, scenario.name).expect("it can be read");
            assert_eq!(script.name.value, scenario.name);
            assert!(scenario.summary().ends_with('.'), "{}", scenario.name);
        }
    }

    #[test]
    fn names_that_were_meant() {
        for (wrong, right) in [
            ("lose-the-leader-brokr", "did you mean `lose-the-leader-broker`?"),
            ("lose-controller.toml", "did you mean `lose-the-controller`?"),
            ("steady_state", "did you mean `steady-state`?"),
            ("zzz", "`rehearsal list` shows all of them"),
        ] {
            assert_eq!(suggestion(wrong), right);
        }
    }
}
