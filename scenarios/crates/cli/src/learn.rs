//! `rehearsal learn`: serves lessons, those that come with the command or a teacher's own.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use import::Source;
use lessons::{Lesson, LessonSource};
use scenario::ScenarioError;
use serde_json::json;
use web::Backend;

use crate::diagnostics::exit_of;
use crate::library;
use crate::load::read_text;
use crate::terminal::{self, Exit};
use crate::ui::ServerArgs;

const ENDING: &str = ".lesson.toml";

const EXAMPLES: &str = "\
Examples:
  rehearsal learn
      lessons about quorums, replication and clients, in English and Korean
  rehearsal learn week-3/
      your own lessons: each NAME.lesson.toml beside its scenario NAME.toml
  rehearsal learn week-3/ --check
      whether the runs give the answers that you expect";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct LearnArgs {
    /// Lesson files, or folders with them [default: those that come with this command]
    #[arg(value_name = "PATH", value_hint = ValueHint::AnyPath)]
    paths: Vec<PathBuf>,
    /// Compute all answers and compare them with the expected ones, without a browser
    #[arg(long, conflicts_with_all = ["port", "no_open"])]
    check: bool,
    /// With --check: one JSON object for each lesson
    #[arg(long, requires = "check")]
    json: bool,
    /// The seed of all runs whose scenarios have none
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    server: ServerArgs,
}

pub fn learn(args: &LearnArgs) -> Exit {
    let seed = args.seed;
    exit_of(load(&args.paths).and_then(|lessons| {
        if args.check {
            check(&lessons, seed, args.json)
        } else {
            args.server.serve(Backend { seed: Some(seed), ..Backend::default() }, lessons)
        }
    }))
}

fn load(paths: &[PathBuf]) -> Result<Vec<LessonSource>, ScenarioError> {
    if paths.is_empty() {
        return Ok(library::lessons());
    }
    let mut lessons = Vec::new();
    let mut names = Vec::new();
    for file in paths.iter().flat_map(|path| lesson_files(path)) {
        let Some(beside) = file.strip_suffix(ENDING).map(|stem| format!("{stem}.toml")) else {
            let message = format!("`{file}` is neither a lesson nor a folder with lessons");
            let help = "a lesson is a file NAME.lesson.toml beside its scenario NAME.toml";
            return Err(ScenarioError::new(&file, message, help));
        };
        let read = |name: &String| read_text(name).map(|text| Source { name: name.clone(), text });
        let source = LessonSource { lesson: read(&file)?, scenario: read(&beside)? };
        let name = Lesson::parse(&source)?.name;
        if names.contains(&name) {
            let message = format!("two lessons are about a scenario called `{name}`");
            return Err(ScenarioError::new(&file, message, &format!("change `name` in {beside}")));
        }
        names.push(name);
        lessons.push(source);
    }
    Ok(lessons)
}

/// The lessons in a folder, sorted; the path itself if there are none.
fn lesson_files(path: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let files = entries.map(|entry| entry.path().display().to_string());
    let mut files: Vec<_> = files.filter(|file| file.ends_with(ENDING)).collect();
    files.sort();
    if files.is_empty() { vec![path.display().to_string()] } else { files }
}

fn check(lessons: &[LessonSource], seed: u64, is_json: bool) -> Result<Exit, ScenarioError> {
    let mut exit = Exit::Pass;
    for source in lessons {
        let lesson = Lesson::parse(source)?;
        let (scenes, surprises) = lesson.check(seed)?;
        if !surprises.is_empty() {
            exit = Exit::Fail;
        }
        if is_json {
            let name = &lesson.name;
            terminal::print_json(
                &json!({ "lesson": name, "scenes": scenes, "surprises": surprises }),
            );
            continue;
        }
        let verdict = if surprises.is_empty() { "PASS" } else { "FAIL" };
        terminal::print(&format!("{verdict}  {}  {} steps\n", lesson.name, scenes.len()));
        for surprise in surprises {
            terminal::print(&format!("  not as expected: {surprise}\n"));
        }
    }
    Ok(exit)
}
