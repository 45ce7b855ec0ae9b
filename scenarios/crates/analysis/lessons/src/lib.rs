//! Interactive lessons. Each step shows part of a simulated run and may ask the learner for a
//! prediction. The simulation determines the correct answers and grades the final challenge.

mod challenge;
mod error;
mod examiner;
mod file;
pub mod playground;
pub mod puzzle;

use cluster::diagnostic::Diagnostic;
use import::Source;
use machine::{Duration, Instant};
use report::diagnostic_code::ScenarioCode::InvalidToml;
use report::recording::Recording;
use report::run::Run;
use report::run_data;
use runner::{RunObserver, ScrapeOptions, TrafficWindow};
use scenario::ScenarioError;
use scenario::stored_format::{FormatError, check_version};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use toml::de::DeTable;

pub use challenge::{Attempt, ChallengeResult};
pub use error::PlaygroundError;
pub use file::Answer;

use crate::playground::{Fork, Playground};
use examiner::Examiner;
use file::{LessonFile, LessonStep, LocalisedText, Picture, Prediction, quoted};

/// The format version of lesson and puzzle files.
const FORMAT: u32 = 1;

#[derive(Deserialize)]
struct Header {
    format: Option<u32>,
}

/// The two files of a lesson or a puzzle.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct LessonSource {
    /// `NAME.lesson.toml` or `NAME.puzzle.toml`
    pub lesson: Source,
    /// `NAME.toml`
    pub scenario: Source,
}

impl LessonSource {
    fn parse_file<T: DeserializeOwned>(&self) -> Result<T, ScenarioError> {
        // A newer file may have unknown keys, whose errors would hide the reason.
        let header: Header = self.deserialize_file()?;
        check_version(header.format.unwrap_or(1), FORMAT)
            .map_err(|error| self.error(format!("{error}; {}", FormatError::UPGRADE_HELP)))?;
        self.deserialize_file()
    }

    fn deserialize_file<T: DeserializeOwned>(&self) -> Result<T, ScenarioError> {
        let Source { name: path, text } = &self.lesson;
        let file: T = toml::from_str(text).map_err(|error| {
            let span = error.span().unwrap_or_default();
            vec![Diagnostic::error(
                InvalidToml,
                (path, text.as_str().into()),
                span,
                error.message(),
            )]
        })?;
        Ok(file)
    }

    fn check_languages(
        &self,
        title: &LocalisedText,
        texts: &[&LocalisedText],
    ) -> Result<(), ScenarioError> {
        if let Some(text) = texts.iter().find(|text| text.keys().ne(title.keys())) {
            let message = format!("`{}` must have the same languages as the title", quoted(text));
            return Err(self.error(message));
        }
        Ok(())
    }

    fn error(&self, message: impl std::fmt::Display) -> ScenarioError {
        let path = &self.lesson.name;
        ScenarioError::in_file(path, format!("{path}: {message}"))
    }
}

/// A parsed lesson. Only the parts that a learner sees are serialised.
#[derive(Debug, Serialize)]
pub struct Lesson {
    /// The name of the lesson's scenario.
    pub name: String,
    #[serde(flatten)]
    file: LessonFile,
    #[serde(skip)]
    source: LessonSource,
}

/// The time range of a run that a lesson step shows.
#[derive(Clone, Debug, Serialize)]
pub struct Scene {
    /// The index of the step.
    pub step: usize,
    /// The start time, in µs.
    pub from: u64,
    /// The end time, in µs.
    pub to: u64,
    /// The correct answer to the step's prediction question, if it has one.
    pub answer: Option<Answer>,
    /// The lesson's phase at the start of the step, and its changes during the step.
    pub phases: Vec<PhaseChange>,
}

/// The beginning of one of a lesson's phases.
#[derive(Clone, Debug, Serialize)]
pub struct PhaseChange {
    /// The time, in µs.
    pub at: u64,
    /// The index of the first phase whose condition is true from then on, if there is one.
    pub phase: Option<usize>,
}

impl Lesson {
    /// Parses a lesson. Use [`Self::check`] to find errors that only show up when it is run.
    ///
    /// # Errors
    /// A file is invalid, or a translation is missing.
    pub fn parse(source: &LessonSource) -> Result<Self, ScenarioError> {
        let mut file: LessonFile = source.parse_file()?;
        for step in &mut file.steps {
            if step.picture.is_empty() {
                step.picture.clone_from(&file.picture);
            }
        }
        let name = scenario::parse(&source.scenario.text, &source.scenario.name)?.name.value;
        let lesson = Self { name, file, source: source.clone() };

        let file = &lesson.file;
        if file.steps.is_empty() || file.title.is_empty() {
            return Err(lesson.error("a lesson needs a title and at least one step"));
        }
        source.check_languages(&file.title, &file.texts())?;
        Ok(lesson)
    }

    fn error(&self, message: impl std::fmt::Display) -> ScenarioError {
        self.source.error(message)
    }

    /// Returns the scenario with the named variants applied.
    ///
    /// # Errors
    /// A variant does not exist or makes the scenario invalid.
    pub fn variant<'a>(
        &self,
        names: impl IntoIterator<Item = &'a String>,
    ) -> Result<Playground, ScenarioError> {
        let document =
            DeTable::parse(&self.source.lesson.text).expect("the lesson was already parsed");
        let variants = document.get_ref().get("variants").map(|table| table.get_ref());
        let mut patches = Vec::new();
        for name in names {
            let patch = variants.and_then(|all| all.get(name.as_str())?.get_ref().as_table());
            patches.push(patch.ok_or_else(|| self.error(format!("no [variants.{name}]")))?);
        }

        let Source { name, text } = &self.source.scenario;
        Playground::new(scenario::parse_with_patches(text, name, &patches)?)
    }

    /// Runs a variant. Returns the run with its recorded traffic, and the scenes of all steps that
    /// use this variant. `seed` applies unless the scenario sets its own.
    ///
    /// # Errors
    /// A step's times, conditions or subjects are invalid for this run.
    pub fn scenes(
        &self,
        variant: Option<&String>,
        seed: u64,
    ) -> Result<(Run, Vec<Scene>), PlaygroundError> {
        let playground = self.variant(variant)?;
        let seed = playground.scenario.seed.unwrap_or(seed);

        let traffic = Some(TrafficWindow::complete(Instant::ZERO));
        let mut observer =
            RunObserver { builds_recording: true, traffic, ..RunObserver::default() };
        if self.file.steps.iter().any(|step| step.picture.contains(&Picture::Lag)) {
            let interval = Duration::from_millis(200);
            observer.scrapes =
                Some(ScrapeOptions { interval, skips_startup: false, has_partitions: true });
        }
        let (run, _) = playground.run(&Fork::default(), seed, &mut observer)?;
        let recording = run_data::recording(&run).expect("the run was recorded");
        let traffic = recording.traffic.as_ref().expect("the traffic was recorded");
        let end = Instant::from_micros(traffic.until);

        let mut examiner = Examiner::new(&playground, seed);
        // With a single examiner, every step would rewind the run.
        let mut phase_examiner = Examiner::new(&playground, seed);
        let mut scenes = Vec::new();
        let mut previous_end = Instant::ZERO;
        for (index, step) in self.file.steps.iter().enumerate() {
            if step.variant.as_ref() != variant {
                continue;
            }
            self.check_subject(step, recording)?;
            let (from, to) = self.times_of(step, previous_end, end, &mut examiner)?;
            previous_end = to;
            let answer = match &step.prediction {
                Some(prediction) => Some(self.answer(prediction, to, &run, &mut examiner)?),
                None => None,
            };
            scenes.push(Scene {
                step: index,
                from: from.as_micros(),
                to: to.as_micros(),
                answer,
                phases: phase_examiner.phase_changes(&self.file.phases, from, to)?,
            });
        }
        Ok((run, scenes))
    }

    fn check_subject(&self, step: &LessonStep, recording: &Recording) -> Result<(), ScenarioError> {
        let mut nodes: Vec<&str> = Vec::new();
        nodes.extend(recording.servers.iter().map(|server| server.name.as_str()));
        nodes.extend(recording.brokers.iter().map(|broker| broker.name.as_str()));
        nodes.extend(recording.clients.iter().map(|client| client.name.as_str()));
        match step.subject.iter().find(|name| !nodes.contains(&name.as_str())) {
            Some(name) => {
                let all = nodes.join(", ");
                Err(self.error(format!("unknown subject `{name}`; expected one of: {all}")))
            }
            None => Ok(()),
        }
    }

    /// The correct answer to a prediction at time `at`.
    fn answer(
        &self,
        prediction: &Prediction,
        at: Instant,
        run: &Run,
        examiner: &mut Examiner<'_>,
    ) -> Result<Answer, ScenarioError> {
        let question = quoted(&prediction.question);
        if prediction.observe.is_some() != prediction.options.is_empty() {
            return Err(self.error(format!("`{question}` needs either `observe` or `options`")));
        }
        if let Some(statement) = &prediction.observe {
            return Ok(Answer::YesOrNo(examiner.holds(statement, at, run)?));
        }

        let mut correct = Vec::new();
        for option in &prediction.options {
            if examiner.holds(&option.observe, at, run)? {
                correct.push(option.text.name());
            }
        }
        if let [name] = correct[..] {
            return Ok(Answer::Named(name.to_owned()));
        }
        let count = correct.len();
        Err(self.error(format!("`{question}`: {count} options hold at {at}; exactly one must")))
    }

    fn times_of(
        &self,
        step: &LessonStep,
        previous_end: Instant,
        end: Instant,
        examiner: &mut Examiner<'_>,
    ) -> Result<(Instant, Instant), ScenarioError> {
        let error = |message: String| self.error(format!("`{}`: {message}", quoted(&step.text)));
        let mut wait_for = |words: &str, from: Instant| {
            let found = examiner.first_time(words, from, end)?;
            found.ok_or_else(|| error(format!("`{words}` is never true after {from}")))
        };

        let mut from = previous_end;
        if let Some(time) = &step.from {
            from = parse_time(time, from).map_err(error)?;
        }
        if let Some(condition) = &step.skip_until {
            from = wait_for(condition, from)?;
        }

        let mut to = from;
        if let Some(condition) = &step.until {
            to = wait_for(condition, to)?;
        }
        if let Some(time) = &step.to {
            to = parse_time(time, to).map_err(error)?;
        }

        if to > end {
            Err(error(format!("{to} is after the end of the recorded traffic at {end}")))
        } else if to <= from {
            Err(error(format!("the step starts at {from} and needs a later `to` or `until`")))
        } else {
            Ok((from, to))
        }
    }

    /// Runs all steps and the challenge. Returns the scenes, and a message for each result that
    /// differs from the author's expectation.
    ///
    /// # Errors
    /// The errors of [`Self::scenes`] and [`Self::grade`].
    pub fn check(&self, seed: u64) -> Result<(Vec<Scene>, Vec<String>), PlaygroundError> {
        let mut scenes: Vec<Scene> = Vec::new();
        for (index, step) in self.file.steps.iter().enumerate() {
            // One run yields the scenes of all steps that share its variant.
            if scenes.iter().all(|scene| scene.step != index) {
                scenes.extend(self.scenes(step.variant.as_ref(), seed)?.1);
            }
        }
        scenes.sort_by_key(|scene| scene.step);
        assert_eq!(scenes.len(), self.file.steps.len(), "every step has one scene");

        let mut mismatches = Vec::new();
        for (step, scene) in self.file.steps.iter().zip(&scenes) {
            if let Some(prediction) = &step.prediction
                && let Some(answer) = &scene.answer
                && *answer != prediction.expected
            {
                mismatches
                    .push(format!("the answer to `{}` is {answer}", quoted(&prediction.question)));
            }
        }

        if self.file.challenge.is_some() {
            mismatches.extend(self.check_challenge(seed)?);
        }
        Ok((scenes, mismatches))
    }
}

/// Parses a time since the start of the run, or one such as `+2s` that is relative to `base`.
fn parse_time(text: &str, base: Instant) -> Result<Instant, String> {
    let origin = if text.starts_with('+') { base } else { Instant::ZERO };
    Ok(origin + what_if::parse_duration(text.trim_start_matches('+'))?)
}
