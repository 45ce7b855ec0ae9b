//! Overrides of the mechanisms of a version (`zookeeper-mechanisms`, `kafka-mechanisms`).
//!
//! The keywords are the serde names of [`zookeeper::mechanism`] and [`broker::mechanism`], in lower
//! case and with hyphens.
use std::marker::PhantomData;

use machine::SortedMap;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::file_context::{FileContext, Located};
use crate::table_reader::{TableReader, Value, entries, list, text};

/// The keyword for a serde name: `diff-nolog` for `DIFF_NOLOG`.
fn scenario_word(name: &str) -> String {
    name.to_lowercase().replace('_', "-")
}

/// Overrides of a version's mechanisms, by key. Lists are appended to those of the version.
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
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Applies the overrides to the mechanisms of a version.
    pub fn apply_to(&self, base: M) -> M {
        if self.values.is_empty() {
            return base;
        }
        let mut all = serde_json::to_value(base).expect("mechanisms are words");
        for (key, value) in &self.values {
            match (&mut all[key], value) {
                (Json::Array(there), Json::Array(more)) => there.extend(more.iter().cloned()),
                (there, value) => *there = value.clone(),
            }
        }
        serde_json::from_value(all).expect("every word was checked when it was read")
    }

    /// All keys, each with its default and its possible values.
    fn known() -> Vec<(String, Json, Vec<String>)> {
        let defaults = serde_json::to_value(M::default()).expect("mechanisms are words");
        let Json::Object(defaults) = defaults else { unreachable!("mechanisms have names") };
        let with_words = |(key, default): (String, Json)| {
            let wrong = if default.is_array() { json!(["?"]) } else { json!("?") };
            let mut all = serde_json::to_value(M::default()).expect("mechanisms are words");
            all[&key] = wrong;
            // serde's error message lists the valid names in backquotes, after the invalid one.
            let error = serde_json::from_value::<M>(all).err().map(|error| error.to_string());
            let error = error.unwrap_or_default();
            let words = error.split('`').skip(1).step_by(2).skip(1).map(str::to_string).collect();
            (key, default, words)
        };
        defaults.into_iter().map(with_words).collect()
    }

    fn schema() -> Json {
        let property = |(key, default, words): (String, Json, Vec<String>)| {
            let all = words.iter().map(|word| scenario_word(word)).collect::<Vec<_>>();
            let word = json!({ "enum": all });
            let schema =
                if default.is_array() { json!({ "type": "array", "items": word }) } else { word };
            (scenario_word(&key), schema)
        };
        let properties: serde_json::Map<_, _> = Self::known().into_iter().map(property).collect();
        json!({ "type": "object", "additionalProperties": false, "properties": properties })
    }

    /// Reads the overrides in the table at `key`.
    pub fn read(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Self {
        let mut overrides = Self::default();
        let Some(value) = fields.value(key, about, Self::schema) else { return overrides };
        let cx = fields.cx;
        let known = Self::known();
        for (key, value) in entries(value, &format!("`{key}`"), cx) {
            let found = known.iter().find(|(name, ..)| scenario_word(name) == key.value);
            let Some((name, default, words)) = found else {
                let message = format!("there is no mechanism `{}`", key.value);
                let report = cx.error("E0101", &key.span, message).label("unknown key");
                let names: Vec<_> = known.iter().map(|(name, ..)| scenario_word(name)).collect();
                report.suggest(&key, names.iter().map(String::as_str));
                continue;
            };
            let chosen = if default.is_array() {
                let values = list(value, &format!("`{}`", key.value), cx).into_iter();
                Some(values.filter_map(|value| read_word(value, &key, words, cx)).collect())
            } else {
                read_word(value, &key, words, cx)
            };
            overrides.values.extend(chosen.map(|chosen| (name.clone(), chosen)));
        }
        overrides
    }
}

/// The keys of a table of mechanisms, each with the words that differ from the default behaviour.
pub fn deviations<M: Serialize + DeserializeOwned + Default>() -> Vec<(String, Vec<String>)> {
    let known = MechanismOverrides::<M>::known().into_iter();
    let deviations = known.map(|(key, default, words)| {
        let words = words.iter().filter(|word| default != ***word).map(|word| scenario_word(word));
        (scenario_word(&key), words.collect())
    });
    deviations.collect()
}

fn read_word(
    value: Value<'_>,
    key: &Located<&str>,
    words: &[String],
    cx: &FileContext,
) -> Option<Json> {
    let text = text(value, &format!("`{}`", key.value), cx)?;
    let found = words.iter().find(|word| scenario_word(word) == text.value);
    if found.is_none() {
        let message = format!("`{}` cannot be `{}`", key.value, text.value);
        let names: Vec<_> = words.iter().map(|word| scenario_word(word)).collect();
        let report = cx.error("E0106", &text.span, message);
        report.suggest(&text, names.iter().map(String::as_str));
    }
    found.map(|word| word.as_str().into())
}
