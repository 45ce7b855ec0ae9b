//! Lessons: steps that each show a part of a run, predictions that the run decides, and a challenge
//! that it marks.

mod examiner;
mod file;
pub mod playground;

use cluster::diagnostic::Diagnostic;
use import::Source;
use machine::Instant;
use report::recording;
use report::run::Run;
use runner::{RunObserver, TrafficWindow};
use scenario::ScenarioError;

use serde::{Deserialize, Serialize};
use toml::de::DeTable;

use crate::playground::{Fork, Playground};
use examiner::Examiner;
use file::{Challenge, LessonFile, LessonStep, quoted};

/// The two files of a lesson.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct LessonSource {
    /// `NAME.lesson.toml`
    pub lesson: Source,
    /// `NAME.toml`
    pub scenario: Source,
}

/// A lesson. It is serialised as what a learner sees.
#[derive(Debug, Serialize)]
pub struct Lesson {
    /// The name of its scenario.
    pub name: String,
    #[serde(flatten)]
    file: LessonFile,
    #[serde(skip)]
    source: LessonSource,
}

/// The part of a run that a step shows, in µs.
#[derive(Clone, Debug, Serialize)]
pub struct Scene {
    /// The index of the step.
    pub step: usize,
    /// When it begins.
    pub from: u64,
    /// When it ends.
    pub to: u64,
    /// The answer to its question.
    pub answer: Option<bool>,
}

/// What an attempt at a challenge has achieved.
#[derive(Clone, Debug, Serialize)]
pub struct Marks {
    /// Whether each goal is reached.
    pub goals: Vec<bool>,
    /// Whether all are, with no more moves than allowed.
    pub is_solved: bool,
}

impl Lesson {
    /// Reads a lesson. What only its runs can tell is found by [`Self::check`].
    ///
    /// # Errors
    /// A file is invalid, or a translation is missing.
    pub fn parse(source: &LessonSource) -> Result<Self, ScenarioError> {
        let Source { name: path, text } = &source.lesson;
        let file: LessonFile = toml::from_str(text).map_err(|error| {
            let span = error.span().unwrap_or_default();
            vec![Diagnostic::error("E0001", (path, text.as_str().into()), span, error.message())]
        })?;
        let name = scenario::parse(&source.scenario.text, &source.scenario.name)?.name.value;
        let lesson = Self { name, file, source: source.clone() };
        let file = &lesson.file;
        if file.steps.is_empty() || file.title.is_empty() {
            return Err(lesson.error("a lesson needs a title and a step"));
        }
        if let Some(text) = file.texts().iter().find(|text| text.keys().ne(file.title.keys())) {
            return Err(
                lesson.error(format!("`{}` has other languages than the title", quoted(text)))
            );
        }
        Ok(lesson)
    }

    fn error(&self, message: impl std::fmt::Display) -> ScenarioError {
        let path = &self.source.lesson.name;
        ScenarioError::new(path, format!("{path}: {message}"), "")
    }

    /// The scenario with the changes of these variants.
    ///
    /// # Errors
    /// There is no such variant, or it makes the scenario invalid.
    pub fn variant<'a>(
        &self,
        names: impl IntoIterator<Item = &'a String>,
    ) -> Result<Playground, ScenarioError> {
        let document = DeTable::parse(&self.source.lesson.text).expect("it was parsed before");
        let variants = document.get_ref().get("variants").map(|table| table.get_ref());
        let patch = |name: &String| {
            let patch = variants.and_then(|all| all.get(name.as_str())?.get_ref().as_table());
            patch.ok_or_else(|| self.error(format!("no [variants.{name}]")))
        };
        let patches = names.into_iter().map(patch).collect::<Result<Vec<_>, _>>()?;
        let Source { name, text } = &self.source.scenario;
        Playground::new(scenario::parse_with_patches(text, name, &patches)?)
    }

    /// Runs a variant. Returns the run with its traffic, and the scenes of all steps that show it.
    /// `seed` applies unless the scenario has one.
    ///
    /// # Errors
    /// A step does not fit the run.
    pub fn scenes(
        &self,
        variant: Option<&String>,
        seed: u64,
    ) -> Result<(Run, Vec<Scene>), ScenarioError> {
        let playground = self.variant(variant)?;
        let seed = playground.script.seed.unwrap_or(seed);
        let traffic = Some(TrafficWindow::complete(Instant::ZERO));
        let mut observer = RunObserver { records_story: true, traffic, ..RunObserver::default() };
        let (run, _) = playground.run(&Fork::default(), seed, &mut observer)?;
        let traffic = recording::story(&run).and_then(|story| story.traffic.as_ref());
        let end = Instant::from_micros(traffic.expect("it was recorded").until);
        let mut examiner = Examiner::new(&playground, seed);
        let mut scenes = Vec::new();
        let mut previous_end = Instant::ZERO;
        for (index, step) in self.file.steps.iter().enumerate() {
            if step.variant.as_ref() != variant {
                continue;
            }
            let (from, to) = self.times_of(step, previous_end, end, &mut examiner)?;
            previous_end = to;
            let answer = step.prediction.as_ref().map(|it| examiner.holds(&it.observe, to, &run));
            let answer = answer.transpose()?;
            scenes.push(Scene { step: index, from: from.as_micros(), to: to.as_micros(), answer });
        }
        Ok((run, scenes))
    }

    fn times_of(
        &self,
        step: &LessonStep,
        previous_end: Instant,
        end: Instant,
        examiner: &mut Examiner<'_>,
    ) -> Result<(Instant, Instant), ScenarioError> {
        let error = |message: String| self.error(format!("`{}`: {message}", quoted(&step.text)));
        // `+2s` is counted from `base`.
        let time = |text: &Option<String>, base: Instant| {
            let Some(text) = text else { return Ok(base) };
            let origin = if text.starts_with('+') { base } else { Instant::ZERO };
            let span = what_if::parse_duration(text.trim_start_matches('+')).map_err(error)?;
            Ok::<_, ScenarioError>(origin + span)
        };
        let mut wait = |words: &Option<String>, from: Instant| {
            let Some(words) = words else { return Ok(from) };
            let found = examiner.first_time(words, from, end)?;
            found.ok_or_else(|| error(format!("`{words}` is never true after {from}")))
        };
        let from = wait(&step.skip_until, time(&step.from, previous_end)?)?;
        let to = time(&step.to, wait(&step.until, from)?)?;
        if to > end {
            Err(error(format!("{to} is after the end of what the picture can show, at {end}")))
        } else if to <= from {
            Err(error(format!("it begins at {from}, and needs a later `to` or `until`")))
        } else {
            Ok((from, to))
        }
    }

    fn challenge(&self) -> Result<&Challenge, ScenarioError> {
        self.file.challenge.as_ref().ok_or_else(|| self.error("it has no challenge"))
    }

    /// The scenario of the challenge, with an option of each choice: by default the first.
    ///
    /// # Errors
    /// There is no such option, or the options make the scenario invalid.
    pub fn challenge_with(&self, options: &[usize]) -> Result<Playground, ScenarioError> {
        let challenge = self.challenge()?;
        let mut variants: Vec<_> = challenge.variant.iter().collect();
        for (index, choice) in challenge.choices.iter().enumerate() {
            let option = choice.options.get(options.get(index).copied().unwrap_or(0));
            let missing = || self.error(format!("`{}` has no such option", quoted(&choice.text)));
            variants.extend(&option.ok_or_else(missing)?.variant);
        }
        self.variant(variants)
    }

    /// Runs an attempt at the challenge to its end.
    ///
    /// # Errors
    /// An option, a move or a goal does not fit the scenario.
    pub fn mark(&self, options: &[usize], fork: &Fork, seed: u64) -> Result<Marks, ScenarioError> {
        let challenge = self.challenge()?;
        let given = self.challenge_with(options)?;
        let seed = given.script.seed.unwrap_or(seed);
        let attempt = Playground { script: given.script_of(fork)?, ..given };
        let mut observer = RunObserver { records_story: true, ..RunObserver::default() };
        let (run, _) = attempt.run(&Fork::default(), seed, &mut observer)?;
        let end = Instant::from_micros(recording::story(&run).expect("it was recorded").end);
        let mut examiner = Examiner::new(&attempt, seed);
        let goals = challenge
            .goals
            .iter()
            .map(|goal| Ok(examiner.holds(&goal.observe, end, &run)? == goal.expected));
        let goals = goals.collect::<Result<Vec<_>, ScenarioError>>()?;
        Ok(Marks { is_solved: !goals.contains(&false) && fork.moves() <= challenge.moves, goals })
    }

    /// Runs everything. Returns the scenes, and where the runs do not do what the author expects.
    ///
    /// # Errors
    /// The errors of [`Self::scenes`] and [`Self::mark`].
    pub fn check(&self, seed: u64) -> Result<(Vec<Scene>, Vec<String>), ScenarioError> {
        let mut scenes: Vec<Scene> = Vec::new();
        for (index, step) in self.file.steps.iter().enumerate() {
            if scenes.iter().all(|scene| scene.step != index) {
                scenes.extend(self.scenes(step.variant.as_ref(), seed)?.1);
            }
        }
        scenes.sort_by_key(|scene| scene.step);
        let mut surprises = Vec::new();
        for (step, scene) in self.file.steps.iter().zip(&scenes) {
            if let Some(prediction) = &step.prediction
                && scene.answer != Some(prediction.expected)
            {
                let answer = if prediction.expected { "no" } else { "yes" };
                surprises
                    .push(format!("the answer to `{}` is {answer}", quoted(&prediction.question)));
            }
        }
        if let Some(challenge) = &self.file.challenge {
            surprises.extend(self.check_challenge(challenge, seed)?);
        }
        Ok((scenes, surprises))
    }

    fn check_challenge(
        &self,
        challenge: &Challenge,
        seed: u64,
    ) -> Result<Option<String>, ScenarioError> {
        let mut solution = Fork::default();
        for (at, action) in &challenge.solution.moves {
            let at = what_if::parse_duration(at).map_err(|message| self.error(message))?;
            solution.actions.push((at.as_micros(), action.clone()));
        }
        let marks = self.mark(&challenge.solution.choices, &solution, seed)?;
        Ok(if let Some(missed) = marks.goals.iter().position(|is_reached| !is_reached) {
            Some(format!("the solution misses `{}`", quoted(&challenge.goals[missed].text)))
        } else if !marks.is_solved {
            Some("the solution has too many moves".to_owned())
        } else if self.mark(&[], &Fork::default(), seed)?.is_solved {
            Some("the challenge is solved by doing nothing".to_owned())
        } else {
            None
        })
    }
}
