//! Analyses container commands. Some services use a server image to run another program, such as a
//! tool that creates topics; these topics are created in the simulation too. Other services start a
//! server with the scripts from the Kafka distribution. Scripts are only tokenised, never executed.
use std::ops::Range;

use cluster::Topic;
use kraft::raft::InitialControllers;
use machine::SortedMap;
use report::finding_code::FindingCode;
use report::inspect::Severity::Warning;

use super::{FormatCommand, ScriptStart, Service, Variable};
use crate::image::{DetectedVersion, ImageSoftware};
use crate::importer::{Importer, Located};
use crate::interpolate::{interpolate, text_of};
use crate::storage_tool::{ClusterIdArgument, FormatArguments, VotersArgument};
use crate::yaml::YamlNode;

/// Substrings that identify a command that starts a server.
const SERVER_COMMANDS: &str = "docker/run entrypoint.sh kafka-server-start kafka/run.sh \
                               start-kafka start-zk zkServer.sh zookeeper/run.sh \
                               zookeeper-server-start docker/launch";

/// Programs in the server images that do not start a server.
const OTHER_PROGRAMS: &str = "connect-distributed connect-standalone cub kafka-acls kafka-configs \
                              kafka-console-consumer kafka-console-producer kafka-consumer-groups \
                              kafka-mirror-maker kafka-producer-perf-test \
                              kafka-reassign-partitions kafka-run-class kafka-topics \
                              kafka-metadata-quorum kafka-storage chmod chown \
                              kafka-verifiable-producer kafka-verifiable-consumer sleep tail zkCli \
                              zookeeper-shell";

/// Describes the program that the service runs instead of the server. Returns `None` if the service
/// may still run the server.
pub(super) fn other_program(importer: &mut Importer<'_>, node: &YamlNode) -> Option<String> {
    let [entrypoint, command] =
        ["entrypoint", "command"].map(|field| field_text(importer, node, field));
    let script = format!("{entrypoint} {command}");
    if SERVER_COMMANDS.split(' ').any(|server| script.contains(server)) {
        return None;
    }
    let commands = split_commands(&script);
    let program = OTHER_PROGRAMS
        .split(' ')
        .find(|name| commands.iter().any(|command| runs(command, name)))?;
    Some(format!("runs `{program}` instead of the image's server"))
}

/// The text of a field, which may be a string or a list.
fn field_text(importer: &mut Importer<'_>, node: &YamlNode, field: &str) -> String {
    let parts = node.get(field).map_or(&[][..], |value| value.one_or_many());
    parts.iter().filter_map(|part| text_of(importer, part)).collect::<Vec<_>>().join(" ")
}

/// The `entrypoint` and `command` of a service.
struct ShellScript {
    text: String,
    /// The words of each command, with the container's environment variables substituted.
    commands: Vec<Vec<String>>,
    span: Range<usize>,
}

impl ShellScript {
    fn read(
        importer: &mut Importer<'_>,
        node: &YamlNode,
        environment: &[Variable],
    ) -> Option<Self> {
        let span = node.get("command").or(node.get("entrypoint"))?.span.clone();
        let text =
            ["entrypoint", "command"].map(|field| field_text(importer, node, field)).join(" ");
        let variable = |name: &str| {
            environment
                .iter()
                .find(|variable| variable.name == name)
                .map(|variable| variable.value.clone())
        };
        let expansion = importer.expansion.clone();
        let substitute =
            |word: String| interpolate(&word, &variable, &expansion).map_or(word, |(text, _)| text);
        // For `sh -c "…"`, split the quoted script into words.
        let commands = split_words(&text).into_iter().flat_map(|mut words| {
            let is_option = |word: &String| word.starts_with('-') && word.ends_with('c');
            let is_shell = |word: &String| matches!(program_name(word), "sh" | "bash");
            match words.iter().position(is_option).filter(|at| words[..*at].iter().any(is_shell)) {
                Some(at) if words.len() == at + 2 => split_words(&words[at + 1]),
                Some(at) => vec![words.split_off(at + 1)],
                None => vec![words],
            }
        });
        let commands = commands.map(|words| words.into_iter().map(substitute).collect()).collect();
        Some(Self { text, commands, span })
    }

    /// The settings that `echo`, `sed` and here-documents write to a file, and whether they replace
    /// its content. Returns `None` if the script modifies the file in any other way.
    fn lines_written_to(&self, file: &str) -> Option<(Vec<(String, String)>, bool)> {
        let mut lines = Vec::new();
        let mut is_replaced = false;
        let mut commands = self.commands.iter();
        while let Some(words) = commands.next() {
            let is_file =
                |word: &String| word.trim_start_matches('>').trim_start_matches("./") == file;
            let Some(at) = words.iter().rposition(is_file) else { continue };
            let redirection =
                words[at.saturating_sub(1)..=at].iter().find(|word| word.starts_with('>'));
            if redirection.is_some_and(|word| !word.starts_with(">>")) {
                lines = Vec::new();
                is_replaced = true;
            }
            let line = words.join(" ");
            match (&*words[0], redirection) {
                ("echo", Some(_)) => {
                    let written = words[1..at].iter().flat_map(|word| word.lines());
                    lines.extend(written.filter_map(setting_in));
                }
                ("cat", Some(_)) => {
                    let end = line.split_once("<<")?.1.trim_start_matches([' ', '-']);
                    let end = end.split(' ').next()?;
                    let document = commands.by_ref().take_while(|words| **words != [end]);
                    lines.extend(document.filter_map(|words| setting_in(&words.join(" "))));
                }
                ("sed", None) => {
                    for word in words[1..at].iter().filter(|word| !word.starts_with('-')) {
                        let separator = word.strip_prefix('s')?.chars().next()?;
                        let parts: Vec<&str> = word.split(separator).collect();
                        let [_, _, replacement, _] = parts[..] else { return None };
                        lines.push(setting_in(replacement)?);
                    }
                }
                ("cp" | "mv" | "tee", _) | (_, Some(_)) => return None,
                _ => {}
            }
        }
        Some((lines, is_replaced))
    }
}

/// Returns `kafka-topics` for `bin/kafka-topics.sh`.
fn program_name(word: &str) -> &str {
    let name = word.rsplit('/').next().unwrap_or_default();
    name.strip_suffix(".sh").unwrap_or(name)
}

fn setting_in(line: &str) -> Option<(String, String)> {
    let (key, value) = line.split_once('=').filter(|(key, _)| !key.contains('#'))?;
    Some((key.trim().to_owned(), value.trim().to_owned()))
}

/// The servers that the service starts with `kafka-server-start.sh` or `zookeeper-server-start.sh`.
/// Empty if the image's own scripts configure them.
pub(super) fn script_starts(
    importer: &mut Importer<'_>,
    node: &YamlNode,
    environment: &[Variable],
) -> Vec<ScriptStart> {
    let script = ShellScript::read(importer, node, environment);
    let Some(script) = script.filter(|script| !script.text.contains("docker/configure")) else {
        return Vec::new();
    };
    let references =
        script.text.split('$').skip(1).map(|rest| rest.trim_start_matches('{').chars());
    let is_name = |letter: &char| letter.is_ascii_alphanumeric() || *letter == '_';
    let names: Vec<String> = references.map(|rest| rest.take_while(is_name).collect()).collect();
    let start = |words: &Vec<String>| {
        let (at, server) =
            words.iter().enumerate().find_map(|(at, word)| match program_name(word) {
                "kafka-server-start" => Some((at, ImageSoftware::Kafka)),
                "zookeeper-server-start" => Some((at, ImageSoftware::ZooKeeper)),
                _ => None,
            })?;
        let arguments = &words[at + 1..];
        let file = arguments.iter().find(|word| !word.starts_with('-'));
        let file = file.map_or("", |file| file.trim_start_matches("./"));
        let overrides = arguments.windows(2).filter(|words| words[0] == "--override");
        let (written_lines, replaces_file) = script.lines_written_to(file).unzip();
        Some(ScriptStart {
            server,
            config_file: file.to_owned(),
            overrides: overrides.filter_map(|words| setting_in(&words[1])).collect(),
            written_lines,
            replaces_file: replaces_file == Some(true),
            variables: names.clone(),
            span: script.span.clone(),
        })
    };
    script.commands.iter().filter_map(start).collect()
}

pub(super) fn format_command(
    importer: &mut Importer<'_>,
    node: &YamlNode,
    environment: &[Variable],
) -> Option<FormatCommand> {
    let ShellScript { text, commands, span } = ShellScript::read(importer, node, environment)?;
    let mut formats = commands
        .iter()
        .filter(|words| runs(words, "kafka-storage") && words.iter().any(|word| word == "format"));
    let words: Vec<&str> = formats.next()?.iter().flat_map(|word| word.splitn(2, '=')).collect();
    let find = |names: [&str; 2]| words.iter().position(|word| names.contains(word));
    let value = |names| Some(words.get(find(names)? + 1).copied().unwrap_or_default());
    let cluster_id = match value(["-t", "--cluster-id"]).unwrap_or_default() {
        id if !id.is_empty() && !id.contains(['$', '`']) => ClusterIdArgument::Given(id.to_owned()),
        // Nodes can share a random id through a file.
        _ if text.contains("random-uuid") && !text.contains("(cat ") => ClusterIdArgument::Random,
        _ => ClusterIdArgument::Unknown,
    };
    let voters = match value(["-I", "--initial-controllers"]) {
        _ if formats.next().is_some() => VotersArgument::Unknown, // depends on a shell condition
        Some(list) => VotersArgument::parse_list(list),
        None if find(["-s", "--standalone"]).is_some() => {
            VotersArgument::Given(InitialControllers::Standalone)
        }
        None if find(["-N", "--no-initial-controllers"]).is_some() => {
            VotersArgument::Given(InitialControllers::None)
        }
        None if text.contains("--standalone") || text.contains("-controllers") => {
            VotersArgument::Unknown
        }
        None => VotersArgument::Missing,
    };
    let (before, after) = text.split_once(" format ").unwrap_or_default();
    let next = after.trim_start_matches(|letter| !"&|;".contains(letter));
    let is_guarded = find(["-g", "--ignore-formatted"]).is_some()
        || ["if ", "rm ", "||"].iter().any(|guard| before.contains(guard));
    let file = value(["-c", "--config"]).unwrap_or_default();
    Some(FormatCommand {
        arguments: FormatArguments { cluster_id, voters, location: Some(importer.location(&span)) },
        config_file: file.trim_start_matches("./").to_owned(),
        fails_if_formatted: !is_guarded && next.starts_with("&&"),
    })
}

/// Splits a shell script into commands, and each command into words without their quotes.
pub(super) fn split_words(script: &str) -> Vec<Vec<String>> {
    let mut commands: Vec<Vec<String>> = vec![Vec::new()];
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut letters = script.chars().peekable();
    while let Some(letter) = letters.next() {
        let is_separator = quote.is_none() && (letter.is_whitespace() || ";&|".contains(letter));
        if is_separator {
            commands.last_mut().expect("the list is never empty").extend(word.take());
            if !letter.is_whitespace() || letter == '\n' {
                commands.push(Vec::new());
            }
        } else if Some(letter) == quote {
            quote = None;
        } else if quote.is_none() && matches!(letter, '"' | '\'') {
            quote = Some(letter);
            word.get_or_insert_default();
        } else if letter == '\\' && quote != Some('\'') {
            let next = letters.next().filter(|next| *next != '\n');
            if let Some(next) = next {
                word.get_or_insert_default().push(next);
            }
        } else {
            word.get_or_insert_default().push(letter);
        }
    }
    commands.last_mut().expect("the list is never empty").extend(word);
    commands.retain(|words| !words.is_empty());
    commands
}

/// Checks tool options (V02) and records the topics that the commands create.
pub(super) fn check_commands(importer: &mut Importer<'_>, service: &Service) {
    if service.image.server != ImageSoftware::Kafka || service.inactive.is_some() {
        return;
    }
    let version = service.image.kafka_version();
    let node = &service.node;
    for field in ["entrypoint", "command"] {
        for command in split_commands(&field_text(importer, node, field)) {
            let span = node.get(field).map_or(&service.span, |field| &field.span);
            check_tool_options(importer, service, span, version, &command);
            if service.other_program.is_some() {
                read_created_topic(importer, service, span, &command);
            }
        }
    }
    if let Some(check) = node.get("healthcheck") {
        for command in split_commands(&field_text(importer, check, "test")) {
            check_tool_options(importer, service, &check.span, version, &command);
        }
    }
}

/// Splits a script into commands, and each command into words.
fn split_commands(script: &str) -> Vec<Vec<String>> {
    let script = script.replace("\\\n", " ");
    let words = |command: &str| -> Vec<String> {
        let bare = |word: &str| word.trim_matches(['"', '\'', '(', ')', '`']).to_owned();
        command.split_whitespace().flat_map(|word| word.split('=')).map(bare).collect()
    };
    script.split(['\n', ';', '|', '&']).map(words).filter(|words| !words.is_empty()).collect()
}

fn runs(command: &[String], tool: &str) -> bool {
    command.iter().any(|word| program_name(word) == tool)
}

/// V02: reports an option that the tool does not support in this Kafka version.
fn check_tool_options(
    importer: &mut Importer<'_>,
    service: &Service,
    span: &Range<usize>,
    version: DetectedVersion,
    command: &[String],
) {
    let runs = |tool| runs(command, tool);
    let has = |option: &str| command.iter().any(|word| word == option);
    let (tool, option, help) =
        if runs("kafka-topics") && has("--bootstrap-server") && !version.is_at_least(2, 2) {
            ("kafka-topics", "bootstrap-server", "use --zookeeper with Kafka 2.1 and earlier")
        } else if runs("kafka-topics") && has("--zookeeper") && version.is_at_least(3, 0) {
            ("kafka-topics", "zookeeper", "use --bootstrap-server with Kafka 3.0 and later")
        } else if runs("kafka-console-producer")
            && has("--bootstrap-server")
            && !version.is_at_least(2, 5)
        {
            let help = "use --broker-list with Kafka 2.4 and earlier";
            ("kafka-console-producer", "bootstrap-server", help)
        } else {
            return;
        };
    let message =
        format!("{tool} in Kafka {version} fails with `{option} is not a recognized option`");
    importer.report(Warning, FindingCode::UnsupportedOption, span, &service.name, message, help);
}

/// Reads `kafka-topics --create` in a script. Commands that contain variables are ignored.
fn read_created_topic(
    importer: &mut Importer<'_>,
    service: &Service,
    span: &Range<usize>,
    command: &[String],
) {
    if !runs(command, "kafka-topics") || !command.iter().any(|word| word == "--create") {
        return;
    }
    let after = |option: &str| {
        let place = command.iter().position(|word| word == option)?;
        command.get(place + 1).filter(|value| !value.contains('$'))
    };
    let name = after("--topic");
    let partitions = after("--partitions").and_then(|count| count.parse().ok());
    let factor = after("--replication-factor").and_then(|factor| factor.parse().ok());
    let (Some(name), Some(partitions @ 1..=10_000), Some(replication_factor @ 1..=1_000)) =
        (name.and_then(|name| name.parse().ok()), partitions, factor)
    else {
        let reason = "the topic is not created in the simulation: its name, partition count or \
             replication factor is unknown or invalid";
        let name = name.map_or("", |name| name);
        return importer.ignore(&service.name, "kafka-topics --create", name, span, reason);
    };
    let options = command.windows(3).filter(|words| words[0] == "--config");
    let config = options.map(|words| (words[1].clone(), words[2].clone())).collect();
    let assignment = SortedMap::new();
    let sizes = SortedMap::new();
    let topic = Topic { name, partitions, replication_factor, assignment, sizes, config };
    importer.created_topics.push(Located { value: topic, span: span.clone() });
}
