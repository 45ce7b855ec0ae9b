//! Models servers that a command starts with `kafka-server-start.sh` or `zookeeper-server-start.sh`
//! from the Kafka distribution. This works with any image that contains Kafka.
//!
//! The configuration consists of the file named in the command and any `--override` options.
//! Environment variables take effect only if the command references them, regardless of how the
//! image normally uses them.

use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Warning};

use super::ContainerServers;
use super::start_script::{StartScript, is_about_java};
use crate::compose::{ScriptStart, Service};
use crate::image::{DetectedVersion, ImageSoftware};
use crate::imported::ImportedBroker;
use crate::importer::Importer;
use crate::storage_tool::VotersArgument;

/// Starts the servers that the service's command runs.
///
/// # Errors
/// Returns the reason if the service cannot be simulated.
pub(super) fn start(
    importer: &mut Importer<'_>,
    service: &Service,
) -> Result<ContainerServers, String> {
    let mut servers = ContainerServers::default();
    let is_with_other = service.script_starts.len() > 1;
    for start in &service.script_starts {
        let kafka = service.image.kafka_version();
        if start.server == ImageSoftware::ZooKeeper {
            let version = kafka.bundled_zookeeper();
            let mut script = StartScript::new(importer, service, version);
            read_configuration(&mut script, start, "zookeeper.properties");
            let directories: Vec<String> = ["dataDir", "dataLogDir"]
                .iter()
                .filter_map(|key| script.line(key).map(|line| line.value.to_string()))
                .collect();
            let directories: Vec<&str> = directories.iter().map(|directory| &**directory).collect();
            script.check_storage(&directories, &[]);
            let mut server = script.into_zookeeper();
            if is_with_other {
                server.zookeeper.name.push_str("-zookeeper");
            }
            servers.zookeeper = Some(server);
        } else if service.format_command.is_some()
            || kafka.is_at_least(4, 0)
            || start.config_file.contains("kraft/")
        {
            servers.broker = Some(start_kraft_node(importer, service, start)?);
        } else {
            let mut script = StartScript::new(importer, service, kafka);
            read_configuration(&mut script, start, "server.properties");
            servers.broker = Some(script.into_broker(&[]));
        }
    }
    Ok(servers)
}

/// Starts a KRaft node and reports K30 and K32. Returns the reason if the node cannot be simulated.
fn start_kraft_node(
    importer: &mut Importer<'_>,
    service: &Service,
    start: &ScriptStart,
) -> Result<ImportedBroker, String> {
    let file = start.config_file.as_str();
    let span = &start.span;
    let (directory, name) = file.rsplit_once('/').unwrap_or_default();
    let is_in_kraft_directory = directory.ends_with("/kraft");
    let version = match service.image.kafka_version() {
        version if !version.is_assumed() => version,
        _ if is_in_kraft_directory => DetectedVersion::assumed(3, 9, 1),
        _ => DetectedVersion::LATEST_KAFKA,
    };

    let mut script = StartScript::new(importer, service, version);
    if start.written_lines.is_none() {
        return Err(format!("cannot determine what its command writes to `{file}`"));
    }
    if !start.replaces_file && !script.read_mounted_config(file) {
        let names = ["server", "reconfig-server", "broker", "controller"];
        let has_own_directory = !version.is_at_least(4, 0);
        let is_shipped = names.contains(&name.trim_end_matches(".properties"))
            && (is_in_kraft_directory || (!has_own_directory && directory.ends_with("config")));
        if !is_shipped {
            return Err(format!("the settings in `{file}` are unknown"));
        }
        if is_in_kraft_directory && !has_own_directory {
            let message = format!("Kafka {version} has no `{file}`");
            script.fail(
                FindingCode::UnformattedStorage,
                span,
                &message,
                format!("since 4.0 the file is config/{name}"),
            );
        }
        script.copy_shipped_kraft_file(name);
    }
    write_lines(&mut script, start);

    // `kafka-storage format` sees only the file, not the `--override` options.
    let is_changed = |(key, value): &&(String, String)| {
        matches!(&**key, "node.id" | "log.dirs" | "metadata.log.dir")
            && script.line(key).is_some_and(|line| line.value != *value)
    };
    let changed = start.overrides.iter().find(is_changed);
    let has_voters = script.has("controller.quorum.voters");
    apply_overrides(&mut script, start);

    if let Some(command) = &service.format_command {
        script.format.clone_from(&command.arguments);
        let help = "put the setting in the file: `kafka-storage format` has no --override option";
        let lacks_voters = !has_voters
            && script.has("controller.quorum.voters")
            && script.format.voters == VotersArgument::Missing
            && name != "broker.properties";
        let key =
            changed.map(|(key, _)| &**key).or(lacks_voters.then_some("controller.quorum.voters"));
        if let Some(key) = key
            && command.config_file == file
        {
            let message =
                format!("`{key}` is overridden for the server but not for `kafka-storage format`");
            script.fail(FindingCode::UnformattedStorage, span, &message, help);
        }
        if command.fails_if_formatted {
            let message = "the container cannot restart, because `kafka-storage format` fails on a \
                 formatted disk; the simulation restarts it anyway";
            let help = "add --ignore-formatted and use a fixed cluster id";
            script.importer.report(
                Warning,
                FindingCode::ContainerCannotRestart,
                span,
                &service.name,
                message,
                help,
            );
        }
    } else if service.mounts.is_empty() && !service.image.text.is_empty() {
        let help = "run `kafka-storage.sh format` before `kafka-server-start.sh`";
        script.fail(
            FindingCode::UnformattedStorage,
            span,
            "the storage is never formatted, so meta.properties is missing",
            help,
        );
    }
    Ok(script.into_broker(&[]))
}

fn read_configuration(
    script: &mut StartScript<'_, '_>,
    start: &ScriptStart,
    shipped: &'static str,
) {
    let service = script.service;
    let file = start.config_file.as_str();
    if !start.replaces_file && !script.read_mounted_config(file) {
        if !file.ends_with(shipped) {
            let message = format!("`{file}` is inside the image, so its settings are unknown");
            let help = "mount the file so that it can be imported";
            script.importer.report(
                Error,
                FindingCode::UnsimulatedBroker,
                &start.span,
                &service.name,
                message,
                help,
            );
        }
        script.copy_shipped_file(shipped);
    }
    write_lines(script, start);
    apply_overrides(script, start);
}

fn write_lines(script: &mut StartScript<'_, '_>, start: &ScriptStart) {
    for (key, value) in start.written_lines.iter().flatten() {
        script.set_at(key, value, &start.span);
    }
}

fn apply_overrides(script: &mut StartScript<'_, '_>, start: &ScriptStart) {
    let service = script.service;
    for (key, value) in &start.overrides {
        let mut used = start.variables.iter().filter_map(|name| service.variable(name));
        let span = match (
            used.find(|variable| variable.value == *value),
            used.any(|variable| variable.value == *value),
        ) {
            (Some(only), false) => &only.span,
            _ => &start.span,
        };
        script.set_at(key, value, span);
    }
    for variable in
        service.environment.iter().filter(|variable| !start.variables.contains(&variable.name))
    {
        let reason = if is_about_java(&variable.name) {
            "Java options, time zone and logging are not modelled"
        } else {
            "Kafka's scripts do not convert it to a setting"
        };
        script.ignore(variable, reason);
    }
}
