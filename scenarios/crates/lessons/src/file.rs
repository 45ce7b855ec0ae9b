//! The file of a lesson, which `docs/how-to/write-a-lesson.md` describes. It is serialised as what
//! the page shows: without the answers that its author expects, which only test it.

use machine::SortedMap;
use report::traffic::Purpose;
use serde::{Deserialize, Serialize};

use crate::playground::ManualAction;

/// A text in each language: `en`, `ko`.
pub(super) type Text = SortedMap<Language, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Language {
    En,
    Ko,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LessonFile {
    pub title: Text,
    pub minutes: u32,
    /// What to remember.
    pub rule: Text,
    pub source: Option<String>,
    pub steps: Vec<LessonStep>,
    pub challenge: Option<Challenge>,
    /// Changes to the scenario, by name. They are only validated here: the scenario's parser takes
    /// them from the text of the file.
    #[serde(default, skip_serializing, rename = "variants")]
    _variants: SortedMap<String, toml::Table>,
}

/// One idea, and the part of a run that shows it.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all(deserialize = "kebab-case"))]
pub(super) struct LessonStep {
    pub text: Text,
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
    pub prediction: Option<Prediction>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Prediction {
    pub question: Text,
    #[serde(skip_serializing)]
    pub observe: Fact,
    #[serde(skip_serializing)]
    pub expected: bool,
    pub reason: Text,
}

/// What a run decides at a certain time.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Fact {
    /// This operation of a client succeeds: `produce(shop)`.
    Works(String),
    /// This condition of the scenario language is true.
    Condition(String),
    /// It has been true at some time.
    Ever(String),
    /// This check has not failed so far: `committed-write-lost`.
    Check(String),
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Challenge {
    pub text: Text,
    pub variant: Option<String>,
    /// How often the learner may do something to the cluster.
    #[serde(default)]
    pub moves: usize,
    /// The learner picks one option of each.
    #[serde(default)]
    pub choices: Vec<Choice>,
    pub goals: Vec<Goal>,
    #[serde(skip_serializing)]
    pub solution: Solution,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Choice {
    pub text: Text,
    pub options: Vec<ChoiceOption>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ChoiceOption {
    pub text: Text,
    #[serde(skip_serializing)]
    pub variant: Option<String>,
}

/// Decided at the end of the run.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Goal {
    pub text: Text,
    #[serde(skip_serializing)]
    pub observe: Fact,
    #[serde(skip_serializing)]
    pub expected: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Solution {
    /// The number of an option for each choice, from 0.
    #[serde(default)]
    pub choices: Vec<usize>,
    /// Each with its time.
    #[serde(default)]
    pub moves: Vec<(String, ManualAction)>,
}

impl LessonFile {
    pub fn texts(&self) -> Vec<&Text> {
        let mut texts = vec![&self.title, &self.rule];
        for step in &self.steps {
            texts.push(&step.text);
            texts.extend(step.prediction.iter().flat_map(|it| [&it.question, &it.reason]));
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

/// The first line of a text in its first language.
pub(super) fn quoted(text: &Text) -> &str {
    text.values().next().and_then(|text| text.lines().next()).unwrap_or_default()
}
