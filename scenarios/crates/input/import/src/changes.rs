//! Applies planned changes: `kafka-reassign-partitions` JSON files and scripts that run
//! `kafka-configs --alter`. The imported cluster reflects the state after these changes.

use cluster::Cluster;
use report::finding_code::FindingCode;

use super::Source;
use super::declared::{read_ids, read_number};
use super::importer::Importer;
use super::yaml_syntax::parse_file;

/// Whether a replica list names at least one broker, only existing ones, and none twice.
fn are_valid_replicas(replicas: &[i32], brokers: &[i32]) -> bool {
    !replicas.is_empty()
        && replicas
            .iter()
            .enumerate()
            .all(|(index, id)| brokers.contains(id) && !replicas[..index].contains(id))
}

pub(super) fn apply_reassignment(
    importer: &mut Importer<'_>,
    source: &Source,
    cluster: &mut Cluster,
) {
    let base = importer.add_file(&source.name, &source.text);
    let Some(documents) = parse_file(importer, base) else { return };
    let brokers: Vec<i32> = cluster.brokers.iter().filter_map(|broker| broker.id()).collect();

    for entry in documents[0].items_of("partitions") {
        let name = entry.text_at("topic").unwrap_or_default();
        let number = read_number(importer, entry, "partition").unwrap_or(-1);
        let topic = cluster
            .topics
            .iter()
            .position(|topic| topic.name == name && topic.assignment.contains_key(&number));
        let replicas =
            read_ids(entry.items_of("replicas")).filter(|ids| are_valid_replicas(ids, &brokers));

        let (message, help) = match (topic, replicas) {
            (Some(topic), Some(replicas)) => {
                cluster.reassign(topic, number, replicas);
                continue;
            }
            (None, _) => (
                "is not described in any file",
                "pass a snapshot or the output of `kafka-topics --describe`",
            ),
            (_, None) => {
                ("has an invalid replica list", "list only existing brokers, without duplicates")
            }
        };
        return importer.refuse(
            FindingCode::IncompleteFiles,
            &entry.span,
            format!("{name}-{number} {message}"),
            "",
            help,
        );
    }
}

fn option_value<'w>(words: &[&'w str], option: &str) -> Option<&'w str> {
    words.windows(2).find(|pair| pair[0] == option).map(|pair| pair[1])
}

/// Splits `text` into non-empty parts. Square brackets keep a list together, as in `x=[a, b]`.
fn split_outside_brackets(text: &str, is_separator: fn(char) -> bool) -> Vec<&str> {
    let mut is_in_list = false;
    text.split(|letter: char| {
        match letter {
            '[' => is_in_list = true,
            ']' => is_in_list = false,
            _ => {}
        }
        !is_in_list && is_separator(letter)
    })
    .filter(|part| !part.is_empty())
    .collect()
}

fn command_words(line: &str) -> Vec<&str> {
    split_outside_brackets(line, char::is_whitespace)
        .into_iter()
        .map(|word| word.trim_matches(['"', '\'']))
        .collect()
}

/// The keys and values of `--add-config`. The brackets around a list are not part of its value.
fn added_configs<'w>(words: &[&'w str]) -> Vec<(&'w str, &'w str)> {
    let list = option_value(words, "--add-config").unwrap_or_default();
    split_outside_brackets(list, |letter| letter == ',')
        .into_iter()
        .filter_map(|pair| pair.split_once('='))
        .map(|(key, value)| (key, value.trim_matches(['[', ']', '"', '\''])))
        .collect()
}

pub(super) fn apply_config_commands(
    importer: &mut Importer<'_>,
    source: &Source,
    cluster: &mut Cluster,
) {
    let base = importer.add_file(&source.name, &source.text);
    // Join continued lines. Two spaces replace two characters, so that offsets stay valid.
    let script = source.text.replace("\\\n", "  ");
    let mut start = base;

    for line in script.split_inclusive('\n') {
        let span = start..start + line.trim_end().len();
        start += line.len();
        if !line.contains("kafka-configs") || line.trim_start().starts_with('#') {
            continue;
        }

        let words = command_words(line);
        let mut name = option_value(&words, "--topic");
        if name.is_none() && option_value(&words, "--entity-type") == Some("topics") {
            name = option_value(&words, "--entity-name");
        }
        let Some(topic) = cluster.topics.iter_mut().find(|topic| Some(&*topic.name) == name) else {
            let message = "this command does not refer to a topic described in the files";
            return importer.refuse(
                FindingCode::IncompleteFiles,
                &span,
                message,
                "",
                "only topic config changes are supported",
            );
        };

        for (key, value) in added_configs(&words) {
            topic.config.insert(key.to_owned(), value.to_owned());
        }
        for key in option_value(&words, "--delete-config").unwrap_or_default().split(',') {
            topic.config.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_in_brackets_is_one_value() {
        let words = command_words("kafka-configs --add-config w=1,x=[a,b],y=2 --alter");
        assert_eq!(added_configs(&words), [("w", "1"), ("x", "a,b"), ("y", "2")]);

        let words = command_words("kafka-configs --add-config 'x=[a, b]' --alter");
        assert_eq!(added_configs(&words), [("x", "a, b")]);
    }
}
