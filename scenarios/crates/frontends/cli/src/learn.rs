//! `rehearsal learn`: serves the built-in lessons or user-written ones.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use import::Source;
use lessons::{Lesson, LessonSource, Scene};
use scenario::ScenarioError;
use serde_json::json;
use web::Backend;

use crate::diagnostics::exit_of;
use crate::error::CommandError;
use crate::json::ObjectType;
use crate::library;
use crate::load::read_text;
use crate::terminal::{self, Exit};
use crate::ui::ServerArgs;

const LESSON_SUFFIX: &str = ".lesson.toml";

const EXAMPLES: &str = "\
Examples:
  # Open the built-in lessons on quorums, replication and clients
  rehearsal learn

  # Open your own lessons: each NAME.lesson.toml next to its scenario NAME.toml
  rehearsal learn week-3/

  # Verify that the simulation produces the answers your lessons expect
  rehearsal learn week-3/ --check";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct LearnArgs {
    /// Lesson files, or directories that contain them [default: the built-in lessons]
    #[arg(value_name = "PATH", value_hint = ValueHint::AnyPath)]
    paths: Vec<PathBuf>,
    /// Verify the expected answers against the simulation, without opening a browser
    #[arg(long, conflicts_with_all = ["port", "no_open"])]
    check: bool,
    /// Print results and errors as JSON, one object per line
    #[arg(long, requires = "check")]
    json: bool,
    /// Seed for scenarios that do not set their own
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    server: ServerArgs,
}

pub fn learn(args: &LearnArgs) -> Exit {
    let seed = args.seed;
    exit_of(load(&args.paths).map_err(CommandError::Input).and_then(|lessons| {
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
        let Some(scenario_file) =
            file.strip_suffix(LESSON_SUFFIX).map(|stem| format!("{stem}.toml"))
        else {
            let message =
                format!("`{file}` is not a lesson file or a directory containing lessons");
            let help = "a lesson is a NAME.lesson.toml file next to its scenario NAME.toml";
            return Err(ScenarioError::in_file(&file, message).with_help(help));
        };

        let source =
            LessonSource { lesson: read_source(&file)?, scenario: read_source(&scenario_file)? };
        let name = Lesson::parse(&source)?.name;
        if names.contains(&name) {
            let message = format!("two lessons use a scenario named `{name}`");
            return Err(ScenarioError::in_file(&file, message)
                .with_help(format!("change `name` in {scenario_file}")));
        }
        names.push(name);
        lessons.push(source);
    }
    Ok(lessons)
}

fn read_source(name: &str) -> Result<Source, ScenarioError> {
    Ok(Source { name: name.to_owned(), text: read_text(name)? })
}

/// Returns the sorted lesson files in a directory, or `path` itself if there are none.
fn lesson_files(path: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let files = entries.map(|entry| entry.path().display().to_string());
    let mut files: Vec<_> = files.filter(|file| file.ends_with(LESSON_SUFFIX)).collect();
    files.sort();
    if files.is_empty() { vec![path.display().to_string()] } else { files }
}

fn scene_json(scene: &Scene) -> serde_json::Value {
    let from_seconds = scene.from as f64 / 1e6;
    let to_seconds = scene.to as f64 / 1e6;
    json!({ "step": scene.step, "from": from_seconds, "to": to_seconds, "answer": scene.answer })
}

fn check(lessons: &[LessonSource], seed: u64, is_json: bool) -> Result<Exit, CommandError> {
    let mut exit = Exit::Pass;
    for source in lessons {
        let lesson = Lesson::parse(source)?;
        let (scenes, mismatches) = lesson.check(seed)?;
        if !mismatches.is_empty() {
            exit = Exit::Fail;
        }

        if is_json {
            let name = &lesson.name;
            let scenes: Vec<_> = scenes.iter().map(scene_json).collect();
            terminal::print_json(
                ObjectType::Lesson,
                &json!({ "lesson": name, "scenes": scenes, "surprises": mismatches }),
            );
            continue;
        }
        let verdict = if mismatches.is_empty() { "PASS" } else { "FAIL" };
        terminal::print(&format!("{verdict}  {}  {} steps\n", lesson.name, scenes.len()));
        for mismatch in mismatches {
            terminal::print(&format!("  mismatch: {mismatch}\n"));
        }
    }
    Ok(exit)
}
