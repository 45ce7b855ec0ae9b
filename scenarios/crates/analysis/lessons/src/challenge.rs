//! Grades attempts at a lesson's challenge.
//!
//! Only the learner's choices and moves determine the result, not how long they watched the run.
//! The goals must be met at the end of the challenge's scenario. After a late move they must still
//! be met a minute later, so that a fault whose effect is not visible yet does not pass.

use machine::{Duration, Instant};
use report::run_data;
use runner::RunObserver;
use scenario::ScenarioError;
use serde::Serialize;

use crate::Lesson;
use crate::error::PlaygroundError;
use crate::examiner::Examiner;
use crate::file::{Challenge, Solution, parse_moves, quoted};
use crate::playground::{Fork, Playground};

/// A move is late if less time than this is left after it.
const SETTLING_TIME: Duration = Duration::from_secs(40);

/// An attempt at a challenge.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The index of the selected option for each choice.
    pub options: Vec<usize>,
    /// The moves.
    pub fork: Fork,
}

/// The result of an attempt at a challenge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChallengeResult {
    /// Whether each goal was met.
    pub goals: Vec<bool>,
    /// The time to which `goals` refers, in µs.
    pub at: u64,
    /// Whether leaving out any one move misses a goal. It is evaluated only if the challenge
    /// requires it, and the attempt would otherwise solve it.
    pub is_minimal: Option<bool>,
    /// Whether the attempt meets all goals, and the challenge's limits on moves.
    pub is_solved: bool,
}

/// The state of a challenge's goals at one time.
struct Evaluation {
    goals: Vec<bool>,
    at: Instant,
}

impl Evaluation {
    fn meets_goals(&self) -> bool {
        !self.goals.contains(&false)
    }
}

/// A challenge with its options applied.
struct Grader<'a> {
    challenge: &'a Challenge,
    given: Playground,
    seed: u64,
}

impl Grader<'_> {
    fn end_micros(&self) -> u64 {
        self.given.scenario.duration.as_micros()
    }

    /// `moves` must all come before the end of the scenario, and have no extra minutes.
    fn evaluate(&self, moves: &Fork) -> Result<Evaluation, PlaygroundError> {
        let on_time = self.evaluate_at_end(moves)?;
        let late_from = self.end_micros().saturating_sub(SETTLING_TIME.as_micros());
        let has_late_move = moves.actions.iter().any(|(at, _)| *at > late_from);
        if !on_time.meets_goals() || !has_late_move {
            return Ok(on_time);
        }
        self.evaluate_at_end(&Fork { extra_minutes: 1, ..moves.clone() })
    }

    fn evaluate_at_end(&self, fork: &Fork) -> Result<Evaluation, PlaygroundError> {
        let mut attempt = self.given.clone();
        attempt.scenario = self.given.scenario_with(fork)?;

        let mut observer = RunObserver { builds_recording: true, ..RunObserver::default() };
        let (run, _) = attempt.run(&Fork::default(), self.seed, &mut observer)?;
        let at = Instant::from_micros(run_data::recording(&run).expect("the run was recorded").end);

        let mut examiner = Examiner::new(&attempt, self.seed);
        let mut goals = Vec::new();
        for goal in &self.challenge.goals {
            goals.push(examiner.holds(&goal.observe, at, &run)? == goal.expected);
        }
        Ok(Evaluation { goals, at })
    }

    fn needs_every_move(&self, moves: &Fork) -> Result<bool, PlaygroundError> {
        for index in 0..moves.actions.len() {
            let mut fewer = moves.clone();
            fewer.actions.remove(index);
            if self.evaluate(&fewer)?.meets_goals() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Lesson {
    fn challenge(&self) -> Result<&Challenge, ScenarioError> {
        self.file.challenge.as_ref().ok_or_else(|| self.error("the lesson has no challenge"))
    }

    /// Returns the challenge scenario with the selected option of each choice applied. The default
    /// is the first option.
    ///
    /// # Errors
    /// An option does not exist, or the options make the scenario invalid.
    pub fn challenge_with(&self, options: &[usize]) -> Result<Playground, ScenarioError> {
        let challenge = self.challenge()?;
        let mut variants: Vec<_> = challenge.variant.iter().collect();
        for (index, choice) in challenge.choices.iter().enumerate() {
            let selected = options.get(index).copied().unwrap_or(0);
            let Some(option) = choice.options.get(selected) else {
                return Err(self.error(format!("`{}` has no such option", quoted(&choice.text))));
            };
            variants.extend(&option.variant);
        }
        self.variant(variants)
    }

    /// Grades an attempt at the challenge. The fork's extra minutes are not simulated, so an
    /// attempt with a move in them does not solve it.
    ///
    /// # Errors
    /// An option, a move or a goal is invalid for the scenario.
    pub fn grade(
        &self,
        options: &[usize],
        fork: &Fork,
        seed: u64,
    ) -> Result<ChallengeResult, PlaygroundError> {
        let challenge = self.challenge()?;
        let given = self.challenge_with(options)?;
        let grader = Grader { challenge, seed: given.scenario.seed.unwrap_or(seed), given };

        let mut moves = Fork { extra_minutes: 0, ..fork.clone() };
        moves.actions.retain(|(at, _)| *at < grader.end_micros());

        let evaluation = grader.evaluate(&moves)?;
        let is_in_time = moves.moves() == fork.moves();
        let is_reached = evaluation.meets_goals() && is_in_time && fork.moves() <= challenge.moves;
        let is_minimal = if is_reached && challenge.minimal {
            Some(grader.needs_every_move(&moves)?)
        } else {
            None
        };
        Ok(ChallengeResult {
            goals: evaluation.goals,
            at: evaluation.at.as_micros(),
            is_minimal,
            is_solved: is_reached && is_minimal != Some(false),
        })
    }

    /// The author's solution to the challenge.
    ///
    /// # Errors
    /// The lesson has no challenge, or the time of a move is invalid.
    pub fn solution(&self) -> Result<Attempt, ScenarioError> {
        self.attempt_of(&self.challenge()?.solution)
    }

    /// The attempts that the author expects the challenge to reject.
    ///
    /// # Errors
    /// The same as for [`Self::solution`].
    pub fn wrong_solutions(&self) -> Result<Vec<Attempt>, ScenarioError> {
        self.challenge()?.wrong_solutions.iter().map(|wrong| self.attempt_of(wrong)).collect()
    }

    fn attempt_of(&self, solution: &Solution) -> Result<Attempt, ScenarioError> {
        let fork = parse_moves(&solution.moves).map_err(|cause| self.error(cause))?;
        Ok(Attempt { options: solution.choices.clone(), fork })
    }

    /// Returns a message for each result that differs from the author's expectation.
    pub(crate) fn check_challenge(&self, seed: u64) -> Result<Vec<String>, PlaygroundError> {
        let challenge = self.challenge()?;
        let mut mismatches = Vec::new();

        let solution = self.solution()?;
        let result = self.grade(&solution.options, &solution.fork, seed)?;
        if let Some(missed) = result.goals.iter().position(|is_met| !is_met) {
            let goal = quoted(&challenge.goals[missed].text);
            mismatches.push(format!("the solution does not meet the goal `{goal}`"));
        } else if self.grade(&[], &Fork::default(), seed)?.is_solved {
            mismatches.push("the challenge is solved by doing nothing".to_owned());
        } else if result.is_minimal == Some(false) {
            mismatches.push("the solution has a move that is not necessary".to_owned());
        } else if !result.is_solved {
            mismatches.push("the solution has too many moves".to_owned());
        }

        for (number, wrong) in (1_usize..).zip(self.wrong_solutions()?) {
            if wrong.fork.moves() > challenge.moves {
                // The limit would reject it, so it would say nothing about the goals.
                mismatches.push(format!("wrong solution {number} has too many moves"));
            } else if self.grade(&wrong.options, &wrong.fork, seed)?.is_solved {
                mismatches.push(format!("wrong solution {number} solves the challenge"));
            }
        }
        Ok(mismatches)
    }
}
