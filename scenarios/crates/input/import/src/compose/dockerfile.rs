//! Reads the base image and environment variables from the Dockerfile of a service with `build:`.
//! Other instructions are ignored.

use machine::SortedMap;

use super::Variable;
use crate::expansion::Expansion;
use crate::image::{Image, Vendor};
use crate::importer::Importer;
use crate::interpolate::{interpolate, text_of};
use crate::yaml::YamlNode;

/// The image that a Dockerfile builds.
#[derive(Clone, Debug, Default)]
pub(super) struct BuiltImage {
    /// The image in `FROM`.
    pub base: String,
    /// The variables set with `ENV`.
    pub variables: Vec<Variable>,
}

/// Prefixes of the variables that known start scripts read. Other variables in a Dockerfile, such
/// as `PATH`, are ignored.
const SERVER_VARIABLES: [&str; 5] = ["ALLOW_", "CONFLUENT_", "KAFKA_", "ZOO", "BROKER_"];

/// Reads the Dockerfile that `build:` refers to. Returns `None` if the service has no `build:` or
/// the Dockerfile cannot be read.
pub(super) fn read_build(importer: &mut Importer<'_>, node: &YamlNode) -> Option<BuiltImage> {
    let build = node.get("build").filter(|build| !build.is_null())?;
    let mut read = |field: &str| build.get(field).and_then(|value| text_of(importer, value));
    let context = read("context");
    let dockerfile = read("dockerfile");
    let target = read("target");
    let context = context.or_else(|| text_of(importer, build)).unwrap_or_else(|| ".".to_owned());
    let dockerfile = dockerfile.unwrap_or_else(|| "Dockerfile".to_owned());
    let name = importer.resolve_path(&format!("{}/{dockerfile}", context.trim_end_matches('/')));
    let text = importer.read(&name)?;
    let mut arguments = SortedMap::new();
    let args = build.get("args");
    for (key, value) in args.map_or(&[][..], |args| args.entries()) {
        arguments.extend(text_of(importer, value).map(|value| (key.text.to_string(), value)));
    }
    for item in args.map_or(&[][..], |args| args.items()) {
        let text = text_of(importer, item).unwrap_or_default();
        arguments.extend(text.split_once('=').map(|(name, value)| (name.into(), value.into())));
    }
    let base = importer.add_file(&name, &text);
    let dockerfile =
        Dockerfile { expansion: importer.expansion.clone(), text: &text, base, arguments };
    dockerfile.read(target.as_deref())
}

struct Dockerfile<'t> {
    text: &'t str,
    /// The file's offset in the importer's concatenated text.
    base: usize,
    /// Build arguments. Values from `build.args` override the Dockerfile's defaults.
    arguments: SortedMap<String, String>,
    expansion: Expansion,
}

impl Dockerfile<'_> {
    /// Reads the `target` stage, or the last stage by default.
    fn read(mut self, target: Option<&str>) -> Option<BuiltImage> {
        let mut stages: Vec<(String, BuiltImage)> = Vec::new();
        let mut start = 0;
        let mut rest = self.text;
        while !rest.is_empty() {
            let length = instruction_length(rest);
            let (instruction, after) = rest.split_at(length);
            let span = self.base + start..self.base + start + instruction.trim_end().len();
            let text = instruction.replace("\\\n", " ");
            let (word, arguments) = text.trim().split_once(char::is_whitespace).unwrap_or_default();
            match word.to_uppercase().as_str() {
                "ARG" => self.add_argument(arguments.trim()),
                "FROM" => stages.push(self.read_stage(arguments, &stages)),
                "ENV" => {
                    for (name, value) in self.assignments(arguments.trim()) {
                        self.arguments.insert(name.clone(), value.clone());
                        let is_read =
                            SERVER_VARIABLES.iter().any(|prefix| name.starts_with(prefix));
                        if is_read && let Some((_, stage)) = stages.last_mut() {
                            stage.variables.push(Variable { name, value, span: span.clone() });
                        }
                    }
                }
                _ => {}
            }
            start += length;
            rest = after;
        }
        let is_target = |(name, _): &(String, BuiltImage)| Some(&**name) == target;
        let found = stages.iter().position(is_target).or(stages.len().checked_sub(1))?;
        let (_, mut image) = stages.swap_remove(found);
        self.recognize_wurstmeister(&mut image);
        Some(image)
    }

    fn substitute(&self, text: &str) -> String {
        let known = |name: &str| self.arguments.get(name).cloned();
        interpolate(text, &known, &self.expansion)
            .map_or_else(|_| text.to_owned(), |(text, _)| text)
    }

    fn add_argument(&mut self, text: &str) {
        if let Some((name, value)) = text.split_once('=') {
            let value = self.substitute(value.trim_matches(['"', '\'']));
            self.arguments.entry(name.to_owned()).or_insert(value);
        }
    }

    /// Parses `[--platform=…] IMAGE [AS NAME]`.
    fn read_stage(&self, text: &str, stages: &[(String, BuiltImage)]) -> (String, BuiltImage) {
        let mut words = text.split_whitespace().filter(|word| !word.starts_with("--"));
        let base = self.substitute(words.next().unwrap_or_default());
        let name = words.nth(1).unwrap_or_default().to_owned();
        let earlier = stages.iter().find(|(stage, _)| *stage == base && !stage.is_empty());
        let image = match earlier {
            Some((_, image)) => image.clone(),
            None => BuiltImage { base, variables: Vec::new() },
        };
        (name, image)
    }

    /// Parses `NAME=VALUE …` or `NAME VALUE`.
    fn assignments(&self, text: &str) -> Vec<(String, String)> {
        let first = text.split_whitespace().next().unwrap_or_default();
        if !first.contains('=') {
            let (name, value) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
            return vec![(name.to_owned(), self.substitute(value.trim()))];
        }
        let words = super::commands::split_words(text).into_iter().flatten();
        let pairs = words.filter_map(|word| {
            let (name, value) = word.split_once('=')?;
            Some((name.to_owned(), self.substitute(value)))
        });
        pairs.collect()
    }

    /// Recognises the `wurstmeister/kafka` Dockerfile, which many projects copy. It installs Kafka
    /// and the start script on a Java base image.
    fn recognize_wurstmeister(&self, image: &mut BuiltImage) {
        let version = |name: &str| self.arguments.get(name);
        if Image::parse(&image.base).vendor == Vendor::Unknown
            && self.text.contains("start-kafka.sh")
            && let Some(kafka) = version("kafka_version").or(version("KAFKA_VERSION"))
        {
            let scala = version("scala_version").or(version("SCALA_VERSION"));
            let scala = scala.map_or("2.13", |scala| scala);
            image.base = format!("wurstmeister/kafka:{scala}-{kafka}");
        }
    }
}

/// The length of the first instruction, including its continuation lines.
fn instruction_length(text: &str) -> usize {
    let mut length = 0;
    for line in text.split_inclusive('\n') {
        length += line.len();
        let content = line.trim();
        let is_comment = content.starts_with('#') && length > line.len();
        if !content.ends_with('\\') && !is_comment {
            break;
        }
    }
    length
}
