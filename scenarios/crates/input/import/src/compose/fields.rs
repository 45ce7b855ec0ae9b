//! Checks a compose file for fields that do not affect the simulation and fields that Compose does
//! not recognise. `fields.txt` lists the known fields.

use cluster::did_you_mean;
use report::finding_code::FindingCode;

use super::Service;
use crate::importer::Importer;
use crate::yaml::YamlNode;

/// The known service fields, each with its entry in `fields.txt`.
fn known_fields() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("fields.txt").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(' ')).map(|(name, reason)| (name, reason.trim()))
}

const EXTENSION: &str = "extension field, ignored by Compose";
const SHOWN_VALUE_CHARS_MAX: usize = 80;

/// Records the fields of a simulated service that have no effect. Reports unknown fields (Y03).
pub(super) fn check_service_fields(importer: &mut Importer<'_>, service: &Service) {
    for (key, value) in service.node.entries() {
        let name = &*key.text;
        let reason = match known_fields().find(|(field, _)| *field == name) {
            Some((_, reason)) => Some(reason),
            None if name.starts_with("x-") => Some(EXTENSION),
            None => None,
        };
        let is_isolated =
            name == "network_mode" && !matches!(single_word(value), "host" | "bridge" | "default");
        match reason {
            _ if is_isolated && service.is_deployed() => {
                crate::compose_subset::outside_subset(importer, &key.span, "this `network_mode`");
            }
            Some("read") => {}
            Some("unknown") if service.is_deployed() => {
                crate::compose_subset::outside_subset(importer, &key.span, &format!("`{name}`"));
            }
            Some(reason) if service.is_deployed() => {
                importer.ignore(&service.name, name, single_word(value), &key.span, reason);
            }
            Some(_) => {}
            None => {
                let message = format!(
                    "service `{}` has an unknown field `{name}`, which Compose rejects",
                    service.name
                );
                let help = did_you_mean(name, known_fields().map(|(name, _)| name));
                let help = help.unwrap_or("fix the name, or prefix it with `x-`".to_owned());
                importer.refuse(
                    FindingCode::MisplacedKey,
                    &key.span,
                    message,
                    "additional property",
                    help,
                );
            }
        }
    }

    if !service.is_deployed() {
        return;
    }
    let mut volumes = service.node.items_of("volumes").iter();
    let in_memory = volumes.find(|volume| volume.get_text("type") == Some("tmpfs"));
    if let Some(mount) = service.node.get("tmpfs").or(in_memory) {
        let message = "a node has a `tmpfs`, which every restart empties";
        let help = "if it holds no data, pass `--persistent-storage` to `plan`";
        importer.unknown(cluster::Fact::Platform, &mount.span, message, help);
    }
    for (key, value) in service.node.entries_of("deploy") {
        if !matches!(&*key.text, "replicas" | "restart_policy") {
            let name = format!("deploy.{}", key.text);
            importer.ignore(&service.name, &name, single_word(value), &key.span, "not modelled");
        }
    }
}

/// The value as shown in reports; empty if it is long or not a scalar.
fn single_word(node: &YamlNode) -> &str {
    match node.text() {
        Some(text) if !text.contains('\n') && text.chars().count() <= SHOWN_VALUE_CHARS_MAX => text,
        _ => "",
    }
}

/// Records the top-level keys that have no effect, and reports unknown ones. The usual mistake is a
/// service outside of `services:`.
pub(super) fn check_top_level(importer: &mut Importer<'_>, root: &YamlNode) {
    for (key, value) in root.entries() {
        let name = &*key.text;
        let reason = match name {
            "configs" | "include" | "networks" | "secrets" | "services" | "volumes" => continue,
            "version" => "obsolete, ignored by Compose",
            "name" => "the project name does not affect the simulation",
            "models" => "not modelled",
            _ if name.starts_with("x-") => {
                "extension field, used by Compose only where it is referenced"
            }
            _ => {
                let is_service = value.get("image").or(value.get("build")).is_some();
                let (message, help) = match (is_service, root.get("services")) {
                    (true, Some(_)) => ("a service", "indent it under `services:`"),
                    (true, None) => {
                        ("a service", "add `services:` above the services and indent them")
                    }
                    (false, _) => ("an unknown key", "prefix custom keys with `x-`"),
                };
                let message =
                    format!("`{name}` is {message} at the top level, which Compose rejects");
                importer.refuse(
                    FindingCode::MisplacedKey,
                    &key.span,
                    message,
                    "additional property",
                    help,
                );
                continue;
            }
        };
        importer.ignore("", name, single_word(value), &key.span, reason);
    }
    for section in ["networks", "volumes"] {
        for (name, settings) in root.entries_of(section) {
            for (key, value) in settings.entries() {
                let field = format!("{section}.{}.{}", name.text, key.text);
                importer.ignore("", &field, single_word(value), &key.span, "not modelled");
            }
        }
    }
}
