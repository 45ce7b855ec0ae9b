//! `rehearsal learn`: serves lessons, those that come with the command or a teacher's own.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use rehearsal::ScenarioError;
use rehearsal::lesson::Lesson;
use reports::html::PageData;
use serde_json::json;

use crate::diagnostics::exit_of;
use crate::http::{Request, Response};
use crate::library::LibraryScenario;
use crate::load::read_text;
use crate::terminal::{self, Exit};
use crate::ui::{self, ServerArgs};

/// The files of `scenarios/lessons`, sorted by name: each scenario, followed by its lesson.
const FILES: &[LibraryScenario] = include!(concat!(env!("OUT_DIR"), "/lessons.rs"));
const ENDING: &str = ".lesson.toml";

const EXAMPLES: &str = "\
Examples:
  rehearsal learn
      twelve lessons about quorums and replication, in English and Korean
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
    /// The seed of all runs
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
            args.server
                .serve(move |request| handle(&lessons, seed, request).unwrap_or_else(ui::not_found))
        }
    }))
}

fn load(paths: &[PathBuf]) -> Result<Vec<Lesson>, ScenarioError> {
    if paths.is_empty() {
        let lesson = |[script, lesson]: &[LibraryScenario; 2]| {
            Lesson::parse(lesson.source, lesson.name, &scenario::parse(script.source, script.name)?)
        };
        return FILES.as_chunks().0.iter().map(lesson).collect();
    }
    let mut lessons: Vec<Lesson> = Vec::new();
    for file in paths.iter().flat_map(|path| lesson_files(path)) {
        let Some(beside) = file.strip_suffix(ENDING).map(|stem| format!("{stem}.toml")) else {
            let message = format!("`{file}` is neither a lesson nor a folder with lessons");
            let help = "a lesson is a file NAME.lesson.toml beside its scenario NAME.toml";
            return Err(ScenarioError::new(&file, message, help));
        };
        let source = read_text(&file)?;
        let lesson =
            Lesson::parse(&source, &file, &scenario::parse(&read_text(&beside)?, &beside)?)?;
        if lessons.iter().any(|other| other.name == lesson.name) {
            let message = format!("two lessons are about a scenario called `{}`", lesson.name);
            return Err(ScenarioError::new(&file, message, &format!("change `name` in {beside}")));
        }
        lessons.push(lesson);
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

fn check(lessons: &[Lesson], seed: u64, is_json: bool) -> Result<Exit, ScenarioError> {
    let mut exit = Exit::Pass;
    for lesson in lessons {
        let (_, outcomes) = lesson.run(seed)?;
        let surprises = lesson.surprises(&outcomes);
        if !surprises.is_empty() {
            exit = Exit::Fail;
        }
        if is_json {
            let name = &lesson.name;
            terminal::print_json(
                &json!({ "lesson": name, "outcomes": outcomes, "surprises": surprises }),
            );
            continue;
        }
        let verdict = if surprises.is_empty() { "PASS" } else { "FAIL" };
        terminal::print(&format!("{verdict}  {}  {} answers\n", lesson.name, outcomes.len()));
        for surprise in surprises {
            terminal::print(&format!("  not as expected: {surprise}\n"));
        }
    }
    Ok(exit)
}

/// `NAME/answers` runs a lesson, and `NAME/2/` is the live page of one of its variants.
fn handle(lessons: &[Lesson], seed: u64, request: &Request) -> Option<Response> {
    let find = |name: &str| lessons.iter().find(|lesson| lesson.name == name);
    Some(match (request.method.as_str(), &request.path.split('/').collect::<Vec<_>>()[..]) {
        ("GET", [""]) => ui::page("Lessons", &json!({ "lessons": lessons })),
        ("POST", [name, "answers"]) => match find(name)?.run(seed) {
            Ok((runs, outcomes)) => {
                let reports: Vec<_> = runs.iter().map(PageData::new).collect();
                Response::json(&json!({ "reports": reports, "outcomes": outcomes }))
            }
            Err(error) => Response::error(400, &error.to_string()),
        },
        (_, [name, variant, path]) => {
            let variant = find(name)?.variants.get(variant.parse::<usize>().ok()?)?;
            ui::handle(variant, seed, &[], &Request { path: (*path).to_owned(), ..request.clone() })
        }
        _ => return None,
    })
}
