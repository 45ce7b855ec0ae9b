//! Puzzles: a scenario has an injected bug, and the learner looks for the moves that turn the bug
//! into harm. The invariants grade an attempt, on servers with and without the bug.

use machine::SortedMap;
use report::rule::Rule;
use report::run::Violation;
use report::time::Micros;
use runner::RunObserver;
use scenario::ScenarioError;
use serde::{Deserialize, Serialize};

use crate::LessonSource;
use crate::error::PlaygroundError;
use crate::file::{LocalisedText, parse_moves};
use crate::playground::{Fork, ManualAction, Playground};

/// The puzzle file format, described in `docs/reference/lessons.md`.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct PuzzleFile {
    /// It is checked before the rest of the file is read.
    #[serde(skip_serializing, rename = "format")]
    _format: Option<u32>,
    title: LocalisedText,
    bug: LocalisedText,
    goal: LocalisedText,
    /// The invariants whose violation reaches the goal, each with its rule in plain words.
    invariants: SortedMap<String, LocalisedText>,
    #[serde(skip_serializing)]
    start: String,
    /// How long after the violation the two servers are compared.
    #[serde(skip_serializing)]
    aftermath: Option<String>,
    log: Option<LogTable>,
    /// The page offers the solution as one more hint after these.
    hints: Vec<LocalisedText>,
    explanation: LocalisedText,
    #[serde(skip_serializing)]
    solution: Vec<(String, ManualAction)>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum LogTable {
    Quorum,
    Partitions,
}

/// A parsed puzzle.
#[derive(Debug, Serialize)]
pub struct Puzzle {
    /// The name of the puzzle's scenario.
    pub name: String,
    #[serde(flatten)]
    file: PuzzleFile,
    /// The time at which the learner takes over, in µs.
    start: u64,
    /// How long after the violation the two servers are compared, in µs.
    aftermath: u64,
    solution: Fork,
    source: LessonSource,
    #[serde(skip)]
    buggy: Playground,
    #[serde(skip)]
    seed: u64,
}

/// Whether the servers of a puzzle have its injected bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PuzzleServer {
    Buggy,
    Correct,
}

/// The result of an attempt at a puzzle.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum PuzzleResult {
    /// No goal invariant was violated.
    GoalMissed,
    /// The moves reach the goal on the correct server too, so they say nothing about the bug.
    BugNotNeeded,
    /// The moves reach the goal only with the bug.
    Solved {
        /// The goal invariant that was violated first.
        invariant: Rule,
        /// The time of that violation, in µs.
        at: u64,
        /// The other invariants that the same moves violate on the correct server.
        violated_when_correct: Vec<Rule>,
    },
}

impl Puzzle {
    /// Parses a puzzle. Use [`Self::check`] to find errors that only show up when it is run.
    ///
    /// # Errors
    /// A file is invalid, or a translation is missing.
    pub fn parse(source: &LessonSource) -> Result<Self, ScenarioError> {
        let file: PuzzleFile = source.parse_file()?;
        let mut texts = vec![&file.bug, &file.goal, &file.explanation];
        texts.extend(&file.hints);
        texts.extend(file.invariants.values());
        source.check_languages(&file.title, &texts)?;
        for name in file.invariants.keys() {
            if runner::invariant_list::find(name).is_none() {
                return Err(source.error(format!("unknown invariant `{name}`")));
            }
        }

        let buggy = Playground::of_scenario(&source.scenario.text, &source.scenario.name)?;
        let Some(seed) = buggy.scenario.seed else {
            return Err(source.error("the scenario of a puzzle must set `seed`"));
        };
        let parse = |text: &str| what_if::parse_duration(text).map_err(|cause| source.error(cause));
        let start = parse(&file.start)?;
        let aftermath = file.aftermath.as_deref().map(parse).transpose()?;
        let solution = parse_moves(&file.solution).map_err(|cause| source.error(cause))?;
        Ok(Self {
            name: buggy.scenario.name.value.clone(),
            file,
            start: start.as_micros(),
            aftermath: aftermath.map_or(0, |time| time.as_micros()),
            solution,
            source: source.clone(),
            buggy,
            seed,
        })
    }

    /// Returns the puzzle's scenario, with or without its injected bugs.
    pub fn playground(&self, server: PuzzleServer) -> Playground {
        let mut playground = self.buggy.clone();
        if server == PuzzleServer::Correct {
            let section = &mut playground.scenario.cluster_section;
            section.zookeeper_mechanisms.remove_injected_bugs();
            section.kraft_mechanisms.remove_injected_bugs();
            section.kafka_mechanisms.remove_injected_bugs();
        }
        playground
    }

    /// Runs an attempt to completion and grades it.
    ///
    /// # Errors
    /// A move is invalid for the scenario, or comes before the puzzle starts.
    pub fn grade(&self, fork: &Fork) -> Result<PuzzleResult, PlaygroundError> {
        if fork.actions.iter().any(|(at, _)| *at < self.start) {
            let message = format!("a move comes before the start at {}", self.file.start);
            return Err(self.source.error(message).into());
        }

        let buggy = self.violations(PuzzleServer::Buggy, fork)?;
        let Some(goal) = self.first_goal(&buggy) else {
            return Ok(PuzzleResult::GoalMissed);
        };
        let correct = self.violations(PuzzleServer::Correct, fork)?;
        if self.first_goal(&correct).is_some() {
            return Ok(PuzzleResult::BugNotNeeded);
        }

        let mut names: Vec<_> = correct.into_iter().map(|violation| violation.invariant).collect();
        names.sort();
        names.dedup();
        Ok(PuzzleResult::Solved {
            invariant: goal.invariant,
            at: goal.at.micros(),
            violated_when_correct: names,
        })
    }

    fn violations(
        &self,
        server: PuzzleServer,
        fork: &Fork,
    ) -> Result<Vec<Violation>, PlaygroundError> {
        let (run, _) = self.playground(server).run(fork, self.seed, &mut RunObserver::default())?;
        Ok(run.violations.iter().chain(&run.accepted).cloned().collect())
    }

    fn first_goal<'a>(&self, violations: &'a [Violation]) -> Option<&'a Violation> {
        violations
            .iter()
            .filter(|violation| self.file.invariants.contains_key(violation.invariant.as_str()))
            .min_by_key(|violation| violation.at)
    }

    /// Runs the puzzle without moves and with its solution. Returns a message for each result that
    /// differs from the author's expectation.
    ///
    /// # Errors
    /// The errors of [`Self::grade`].
    pub fn check(&self) -> Result<Vec<String>, PlaygroundError> {
        let mut mismatches = Vec::new();
        if self.grade(&Fork::default())? != PuzzleResult::GoalMissed {
            mismatches.push("the goal is reached by doing nothing".to_owned());
        }
        match self.grade(&self.solution)? {
            PuzzleResult::GoalMissed => {
                mismatches.push("the solution does not reach the goal".to_owned());
            }
            PuzzleResult::BugNotNeeded => {
                mismatches.push("the solution reaches the goal without the bug".to_owned());
            }
            PuzzleResult::Solved { violated_when_correct, .. } => {
                for name in violated_when_correct {
                    mismatches.push(format!("the solution violates `{name}` without the bug"));
                }
            }
        }
        Ok(mismatches)
    }
}
