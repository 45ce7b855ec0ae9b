//! The scenario library built into the command. Its scenarios can be listed, shown and run by name
//! from any directory.

use std::ffi::OsStr;
use std::path::Path;

use clap::Args;
use clap_complete::engine::{
    ArgValueCompleter, CompletionCandidate, PathCompleter, ValueCompleter,
};
use cluster::nearest_names;
use import::Source;
use lessons::LessonSource;
use report::style::Paint;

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
/// The files of `scenarios/lessons`, sorted by name: each scenario, followed by its lesson.
const LESSONS: &[LibraryScenario] = include!(concat!(env!("OUT_DIR"), "/lessons.rs"));

const EXAMPLES: &str = "\
Examples:
  rehearsal library
      all of them
  rehearsal library broker lose
      those with both words in their name or description
  rehearsal library lose-the-leader-broker > mine.toml
      one to change, and to run with `rehearsal run mine.toml`
  rehearsal library --json | jq -r .name
      for programs: one JSON object per line";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct LibraryArgs {
    /// The name of a scenario, to print it; or words that its name or description must have
    #[arg(value_name = "NAME|WORD", add = ArgValueCompleter::new(complete_name))]
    words: Vec<String>,
    /// One JSON object per scenario: name, summary, description and file
    #[arg(long)]
    json: bool,
}

impl LibraryScenario {
    /// The description on one line.
    fn about(&self) -> String {
        let script = scenario::parse(self.source, self.name);
        let about = script.map_or_else(|_| String::new(), |script| script.about);
        about.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn to_json(self) -> String {
        let json = serde_json::json!({
            "name": self.name,
            "summary": self.summary(),
            "about": self.about(),
            "source": self.source,
        });
        format!("{json}\n")
    }

    /// The first sentence of the description.
    fn summary(&self) -> String {
        let about = self.about();
        let end = about.find(". ").map_or(about.len(), |end| end + 1);
        about[..end].to_owned()
    }
}

/// The text of all scenarios.
pub fn sources() -> Vec<String> {
    LIBRARY.iter().map(|scenario| scenario.source.to_owned()).collect()
}

/// The lessons that come with the command.
pub fn lessons() -> Vec<LessonSource> {
    let source = |file: &LibraryScenario| Source {
        name: format!("{}.toml", file.name),
        text: file.source.to_owned(),
    };
    let pairs = LESSONS.as_chunks().0.iter();
    pairs
        .map(|[scenario, lesson]| LessonSource {
            lesson: source(lesson),
            scenario: source(scenario),
        })
        .collect()
}

/// Finds a scenario by name, with or without `.toml`.
pub fn find_scenario(name: &str) -> Option<LibraryScenario> {
    let name = name.strip_suffix(".toml").unwrap_or(name);
    LIBRARY.iter().find(|scenario| scenario.name == name).copied()
}

/// What to try instead of an unknown name.
pub fn suggestion(name: &str) -> String {
    terminal::did_you_mean(&similar_names(name))
        .unwrap_or_else(|| "`rehearsal library` shows all of them".to_owned())
}

/// Scenarios with a similar name, or with all its words.
pub fn similar_names(name: &str) -> Vec<&'static str> {
    let name = name.strip_suffix(".toml").unwrap_or(name).to_lowercase();
    let names = || LIBRARY.iter().map(|scenario| scenario.name);
    let mut similar = nearest_names(&name, names());
    if similar.is_empty() {
        let words: Vec<_> = name.split(['-', '_', ' ']).collect();
        similar = names().filter(|name| words.iter().all(|word| name.contains(word))).collect();
    }
    similar.truncate(3);
    similar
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

pub fn library(args: &LibraryArgs) -> Exit {
    if let [name] = &args.words[..]
        && let Some(scenario) = find_scenario(name)
    {
        terminal::print(&if args.json { scenario.to_json() } else { scenario.source.to_owned() });
        return Exit::Pass;
    }
    let words: Vec<_> = args.words.iter().map(|word| word.to_lowercase()).collect();
    let matches = |scenario: &&LibraryScenario| {
        let text = format!("{} {}", scenario.name, scenario.about()).to_lowercase();
        words.iter().all(|word| text.contains(word))
    };
    let found: Vec<_> = LIBRARY.iter().filter(matches).collect();
    if found.is_empty() {
        let message = format!("no scenario of the library has `{}`", args.words.join(" "));
        terminal::print_error(&message, Some(&suggestion(&args.words.join("-"))));
        return Exit::Unusable;
    }
    let style = terminal::stdout_style();
    let width = found.iter().map(|scenario| scenario.name.len()).max().unwrap_or(0);
    let line = |scenario: &&LibraryScenario| {
        let name = scenario.name;
        let summary = scenario.summary();
        if args.json {
            return scenario.to_json();
        }
        let line = style.wrap_after(&format!("{name:width$}  "), &summary);
        line.replacen(name, &style.paint(Paint::Bold, name), 1)
    };
    terminal::print(&found.iter().map(line).collect::<String>());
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
            ("zzz", "`rehearsal library` shows all of them"),
        ] {
            assert_eq!(suggestion(wrong), right);
        }
    }
}
