//! The lesson file format, described in `docs/how-to/write-a-lesson.md`. Serialisation for the web
//! UI omits the author's expected answers, which are only used to test the lesson.

use std::fmt;

use machine::SortedMap;
use report::traffic::Purpose;
use serde::{Deserialize, Serialize};

use crate::playground::{Fork, ManualAction};

/// A localised text, keyed by language (`en`, `ko`).
pub(super) type LocalisedText = SortedMap<Language, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Language {
    En,
    Ko,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LessonFile {
    /// It is checked before the rest of the file is read.
    #[serde(skip_serializing, rename = "format")]
    _format: Option<u32>,
    pub title: LocalisedText,
    /// The title of the chapter that starts with this lesson.
    pub chapter: Option<LocalisedText>,
    pub minutes: u32,
    /// The views of every step that does not list its own.
    #[serde(default = "default_picture")]
    pub picture: Vec<Picture>,
    /// The key takeaway of the lesson.
    pub rule: LocalisedText,
    pub source: Option<String>,
    /// The phases that the cluster goes through. Every step shows the current one.
    #[serde(default)]
    pub phases: Vec<Phase>,
    pub steps: Vec<LessonStep>,
    pub challenge: Option<Challenge>,
    /// Named patches to the scenario. They are only validated here; the scenario parser reads them
    /// from the file's source text.
    #[serde(default, skip_serializing, rename = "variants")]
    _variants: SortedMap<String, toml::Table>,
}

fn default_picture() -> Vec<Picture> {
    vec![Picture::Cluster]
}

/// A named state of the cluster that no view shows, such as a phase of a migration.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Phase {
    pub text: LocalisedText,
    #[serde(skip_serializing)]
    pub condition: String,
}

/// A view of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Picture {
    /// The nodes, and the messages in flight between them.
    Cluster,
    /// The log entries of each ZooKeeper server or KRaft controller.
    QuorumLog,
    /// The records of each replica.
    PartitionLog,
    /// The majorities of the quorum, and their overlap.
    Majorities,
    /// A message sequence diagram.
    Sequence,
    /// The ZooKeeper data tree.
    Znodes,
    /// The brokers' addresses, and the clients' connection attempts.
    Listeners,
    /// The lag of consumer groups.
    Lag,
    /// The number of messages that each server handles.
    Work,
}

/// A lesson step: one concept, and the time range of a run that illustrates it.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all(deserialize = "kebab-case"))]
pub(super) struct LessonStep {
    pub text: LocalisedText,
    pub variant: Option<String>,
    #[serde(skip_serializing)]
    pub from: Option<String>,
    #[serde(skip_serializing)]
    pub skip_until: Option<String>,
    #[serde(skip_serializing)]
    pub until: Option<String>,
    #[serde(skip_serializing)]
    pub to: Option<String>,
    #[serde(default)]
    pub show: Vec<Purpose>,
    /// The views to draw, in order. `Lesson::parse` fills in the lesson's default.
    #[serde(default)]
    pub picture: Vec<Picture>,
    /// The names of the nodes to highlight.
    #[serde(default)]
    pub subject: Vec<String>,
    pub prediction: Option<Prediction>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Prediction {
    pub question: LocalisedText,
    /// The statement of a yes-or-no question. Other questions have `options` instead.
    #[serde(skip_serializing)]
    pub observe: Option<RunStatement>,
    #[serde(default)]
    pub options: Vec<PredictionOption>,
    #[serde(skip_serializing)]
    pub expected: Answer,
    pub reason: LocalisedText,
}

/// A possible answer to a prediction. It is correct if its statement holds.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PredictionOption {
    pub text: OptionText,
    #[serde(skip_serializing)]
    pub observe: RunStatement,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(untagged, expecting = "expected a string, or a table with `en` or `ko`")]
pub(super) enum OptionText {
    /// A text that needs no translation, such as a node name or a number.
    Plain(String),
    Localised(LocalisedText),
}

impl OptionText {
    /// The text in its first language, which identifies the option.
    pub fn name(&self) -> &str {
        match self {
            Self::Plain(text) => text,
            Self::Localised(text) => text.values().next().map_or("", String::as_str),
        }
    }
}

/// An answer to a prediction.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(untagged, expecting = "expected `true`, `false` or the text of an option")]
pub enum Answer {
    /// The answer to a question without options.
    YesOrNo(bool),
    /// The text of an option, in the lesson's first language.
    Named(String),
}

impl fmt::Display for Answer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::YesOrNo(true) => formatter.write_str("yes"),
            Self::YesOrNo(false) => formatter.write_str("no"),
            Self::Named(name) => write!(formatter, "`{name}`"),
        }
    }
}

/// A statement that is evaluated against a run at a given time.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum RunStatement {
    /// This client operation, such as `produce(shop)`, is succeeding.
    Works(String),
    /// This condition, written in the scenario language, is true.
    Condition(String),
    /// This condition, written in the scenario language, has been true at some point.
    Ever(String),
    /// This invariant, such as `committed-write-lost`, has not been violated so far.
    Check(String),
    /// The last value that this ZooKeeper client read came from the write with this number.
    Read(String, u64),
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all(deserialize = "kebab-case"))]
pub(super) struct Challenge {
    pub text: LocalisedText,
    pub variant: Option<String>,
    /// The maximum number of actions that the learner may apply to the cluster.
    #[serde(default)]
    pub moves: usize,
    /// Whether an attempt fails if it also meets the goals without one of its moves.
    #[serde(default)]
    pub minimal: bool,
    /// The choices offered to the learner, who picks one option for each.
    #[serde(default)]
    pub choices: Vec<Choice>,
    pub goals: Vec<Goal>,
    #[serde(skip_serializing)]
    pub solution: Solution,
    /// Plausible attempts that must not solve the challenge.
    #[serde(default, skip_serializing)]
    pub wrong_solutions: Vec<Solution>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Choice {
    pub text: LocalisedText,
    pub options: Vec<ChoiceOption>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ChoiceOption {
    pub text: LocalisedText,
    #[serde(skip_serializing)]
    pub variant: Option<String>,
}

/// A challenge goal, evaluated at the end of the run.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Goal {
    pub text: LocalisedText,
    #[serde(skip_serializing)]
    pub observe: RunStatement,
    #[serde(skip_serializing)]
    pub expected: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Solution {
    /// The zero-based index of the selected option for each choice.
    #[serde(default)]
    pub choices: Vec<usize>,
    /// The actions to apply, each with its time.
    #[serde(default)]
    pub moves: Vec<(String, ManualAction)>,
}

impl LessonFile {
    pub fn texts(&self) -> Vec<&LocalisedText> {
        let mut texts = vec![&self.title, &self.rule];
        texts.extend(&self.chapter);
        texts.extend(self.phases.iter().map(|phase| &phase.text));
        for step in &self.steps {
            texts.push(&step.text);
            if let Some(prediction) = &step.prediction {
                texts.extend([&prediction.question, &prediction.reason]);
                for option in &prediction.options {
                    if let OptionText::Localised(text) = &option.text {
                        texts.push(text);
                    }
                }
            }
        }
        if let Some(Challenge { text, choices, goals, .. }) = &self.challenge {
            texts.push(text);
            texts.extend(goals.iter().map(|goal| &goal.text));
            for choice in choices {
                texts.push(&choice.text);
                texts.extend(choice.options.iter().map(|option| &option.text));
            }
        }
        texts
    }
}

/// Parses the times of a solution's moves.
pub(super) fn parse_moves(moves: &[(String, ManualAction)]) -> Result<Fork, String> {
    let mut fork = Fork::default();
    for (at, action) in moves {
        fork.actions.push((what_if::parse_duration(at)?.as_micros(), action.clone()));
    }
    Ok(fork)
}

/// The first line of a text in its first language.
pub(super) fn quoted(text: &LocalisedText) -> &str {
    text.values().next().and_then(|text| text.lines().next()).unwrap_or_default()
}
