//! Overrides of version-specific behaviours, called mechanisms (`zookeeper-mechanisms`,
//! `kafka-mechanisms`).
//!
//! The keywords are the serde names of [`zookeeper::mechanism`] and [`broker::mechanism`], in lower
//! case and with hyphens.
use std::fmt;
use std::marker::PhantomData;

use cluster::diagnostic::Diagnostic;
use machine::SortedMap;
use report::diagnostic_code::ScenarioCode::{InvalidValue, UnknownKey};
use serde::de::value::MapDeserializer;
use serde::de::{self, DeserializeOwned, IntoDeserializer};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::syntax::file_context::{FileContext, Located};
use crate::syntax::table_reader::{SpannedValue, TableReader, entries, list, look_up, text};

/// The key that lists injected bugs in a table such as `kafka-mechanisms`.
pub(crate) const INJECTED: &str = "injected-bugs";

/// The keyword for a serde name: `diff-nolog` for `DIFF_NOLOG`.
fn scenario_word(name: &str) -> String {
    name.to_lowercase().replace('_', "-")
}

/// A field of a `Mechanisms` struct.
struct MechanismField {
    /// The serde name of the field.
    name: String,
    is_list: bool,
    /// The serde names of its values.
    words: &'static [&'static str],
}

/// A deserialization error that captures the variant names of the enum that rejected a value.
#[derive(Debug)]
struct Rejection(&'static [&'static str]);

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected one of {:?}", self.0)
    }
}

impl std::error::Error for Rejection {}

impl de::Error for Rejection {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self(&[])
    }

    fn unknown_variant(_: &str, expected: &'static [&'static str]) -> Self {
        Self(expected)
    }
}

/// Returns the variant names of the enum in field `key` of `M`. They are found by deserializing an
/// unknown variant and inspecting the error.
fn variants<'de, M: DeserializeOwned>(
    key: &'de str,
    unknown: impl IntoDeserializer<'de, Rejection>,
) -> &'static [&'static str] {
    let rejected = M::deserialize(MapDeserializer::new(std::iter::once((key, unknown)))).err();
    let variants = rejected.map_or(&[][..], |Rejection(variants)| variants);
    assert!(
        !variants.is_empty(),
        "`{key}` must be an enum, and the other list fields must have defaults"
    );
    variants
}

/// Overrides of a version's mechanisms, by key. A list is appended to the version's own list
/// instead of replacing it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MechanismOverrides<M> {
    values: SortedMap<String, Json>,
    #[serde(skip)]
    mechanisms: PhantomData<M>,
}

impl<M> Default for MechanismOverrides<M> {
    fn default() -> Self {
        Self { values: SortedMap::new(), mechanisms: PhantomData }
    }
}

impl<M: Serialize + DeserializeOwned + Default> MechanismOverrides<M> {
    /// Overrides that set every mechanism to its value in `mechanisms`.
    pub fn all_of(mechanisms: &M) -> Self {
        let all = serde_json::to_value(mechanisms).expect("mechanisms serialise to strings");
        let Json::Object(all) = all else { unreachable!("mechanisms serialise to an object") };
        Self { values: all.into_iter().collect(), mechanisms: PhantomData }
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The names in `injected-bugs`.
    pub fn injected_bugs(&self) -> Vec<String> {
        let found = self.values.iter().find(|(name, _)| scenario_word(name) == INJECTED);
        let Some((_, Json::Array(bugs))) = found else { return Vec::new() };
        bugs.iter().filter_map(Json::as_str).map(scenario_word).collect()
    }

    /// Removes `injected-bugs`, and keeps the other overrides.
    pub fn remove_injected_bugs(&mut self) {
        self.values.retain(|name, _| scenario_word(name) != INJECTED);
    }

    /// Applies the overrides to the mechanisms of a version.
    pub fn apply_to(&self, base: M) -> M {
        if self.values.is_empty() {
            return base;
        }
        let mut all = serde_json::to_value(base).expect("mechanisms serialise to strings");
        for (key, value) in &self.values {
            match (&mut all[key], value) {
                (Json::Array(current), Json::Array(more)) => current.extend(more.iter().cloned()),
                (current, value) => *current = value.clone(),
            }
        }
        serde_json::from_value(all).expect("every override was validated when it was read")
    }

    /// All keys, each with its possible values.
    fn known() -> Vec<MechanismField> {
        let defaults = serde_json::to_value(M::default()).expect("mechanisms serialise to strings");
        let Json::Object(defaults) = defaults else {
            unreachable!("mechanisms serialise to an object")
        };
        let mut fields = Vec::new();
        for (name, default) in defaults {
            let is_list = default.is_array();
            let words =
                if is_list { variants::<M>(&name, vec![""]) } else { variants::<M>(&name, "") };
            fields.push(MechanismField { name, is_list, words });
        }
        fields
    }

    fn schema() -> Json {
        let mut properties = serde_json::Map::new();
        for MechanismField { name, is_list, words } in Self::known() {
            let all = words.iter().map(|word| scenario_word(word)).collect::<Vec<_>>();
            let word = json!({ "enum": all });
            let schema = if is_list { json!({ "type": "array", "items": word }) } else { word };
            properties.insert(scenario_word(&name), schema);
        }
        json!({ "type": "object", "additionalProperties": false, "properties": properties })
    }

    /// Reads the overrides in the table at `key`.
    pub fn read(fields: &mut TableReader<'_>, key: &'static str, description: &str) -> Self {
        let mut overrides = Self::default();
        let Some(value) = fields.value(key, description, Self::schema) else { return overrides };
        let cx = fields.cx;
        let known = Self::known();
        for (key, value) in entries(value, &format!("`{key}`"), cx) {
            let Some(MechanismField { name, is_list, words }) = find_mechanism(&key, &known, cx)
            else {
                continue;
            };
            let chosen = if *is_list {
                Some(
                    list(value, &format!("`{}`", key.value), cx)
                        .into_iter()
                        .filter_map(|value| read_word(value, &key, words, cx))
                        .collect(),
                )
            } else {
                read_word(value, &key, words, cx)
            };
            if let Some(chosen) = chosen {
                overrides.values.insert(name.clone(), chosen);
            }
        }
        overrides
    }

    /// Overrides one mechanism, or adds to its list.
    ///
    /// # Errors
    /// There is no such key or keyword.
    pub fn set(&mut self, key: &str, word: &str) -> Result<(), Vec<Diagnostic>> {
        let cx = FileContext::new("", "");
        cx.finish(self.try_set(key, word, &cx))
    }

    fn try_set(&mut self, key: &str, word: &str, cx: &FileContext) -> Option<()> {
        let known = Self::known();
        let MechanismField { name, is_list, words } = find_mechanism(&key.into(), &known, cx)?;
        let word = find_word(&word.to_owned().into(), key, words, cx)?;
        if *is_list {
            let list = self.values.entry(name.clone()).or_insert_with(|| json!([]));
            list.as_array_mut().expect("the mechanism is a list").push(word);
        } else {
            self.values.insert(name.clone(), word);
        }
        Some(())
    }

    /// Each key with its keyword, or with a list of keywords.
    pub(crate) fn keywords(&self) -> impl Iterator<Item = (String, Json)> {
        fn keywords(value: &Json) -> Json {
            match value {
                Json::Array(words) => words.iter().map(keywords).collect(),
                word => {
                    scenario_word(word.as_str().expect("mechanisms serialise to strings")).into()
                }
            }
        }
        self.values.iter().map(|(key, value)| (scenario_word(key), keywords(value)))
    }
}

fn find_mechanism<'k>(
    key: &Located<&str>,
    known: &'k [MechanismField],
    cx: &FileContext,
) -> Option<&'k MechanismField> {
    let found = known.iter().find(|field| scenario_word(&field.name) == key.value);
    if found.is_none() {
        let message = format!("unknown mechanism `{}`", key.value);
        let report = cx.error(UnknownKey, &key.span, message).label("unknown key");
        let names: Vec<_> = known.iter().map(|field| scenario_word(&field.name)).collect();
        report.suggest(key, names.iter().map(String::as_str));
    }
    found
}

/// Returns each mechanism key, with the keywords that differ from its value in `baseline`.
pub fn deviations<M: Serialize + DeserializeOwned + Default>(
    baseline: &M,
) -> Vec<(String, Vec<String>)> {
    let baseline = serde_json::to_value(baseline).expect("mechanisms serialise to strings");
    let deviations = MechanismOverrides::<M>::known().into_iter().map(
        |MechanismField { name, words, .. }| {
            let words = words
                .iter()
                .filter(|word| baseline[&name] != **word)
                .map(|word| scenario_word(word));
            (scenario_word(&name), words.collect())
        },
    );
    deviations.collect()
}

fn read_word(
    value: SpannedValue<'_>,
    key: &Located<&str>,
    words: &[&str],
    cx: &FileContext,
) -> Option<Json> {
    find_word(&text(value, &format!("`{}`", key.value), cx)?, key, words, cx)
}

/// The serde name for a keyword.
fn find_word(word: &Located<String>, key: &str, names: &[&str], cx: &FileContext) -> Option<Json> {
    let keywords: Vec<_> = names.iter().map(|name| scenario_word(name)).collect();
    let words: Vec<_> = keywords.iter().map(String::as_str).zip(names.iter().copied()).collect();
    look_up(word, key, InvalidValue, &words, cx).map(Json::from)
}
