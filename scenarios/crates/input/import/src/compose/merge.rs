//! Merges compose files the way Compose does: `-f a -f b`, override files, multi-document files,
//! `include` and `extends`. Every key and value keeps its location in its original file.
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::Information;

use crate::Source;
use crate::importer::{Importer, join_names, normalize_path};
use crate::interpolate::text_of;
use crate::yaml::{YamlEntry, YamlKey, YamlNode, YamlValue};
use crate::yaml_syntax::parse_file;

/// Limits the number of merged values, as a protection against malicious files.
const MERGED_NODES_MAX: usize = 50_000;
/// Comparing two collections takes quadratic time. This many comparisons count as one merged value.
const COMPARISONS_PER_NODE: usize = 100;
/// The maximum depth of `include` and `extends`.
const DEPTH_MAX: usize = 16;

/// For these keys a later value replaces the earlier one, even if both are lists.
const REPLACED_KEYS: [&str; 3] = ["command", "entrypoint", "test"];
/// The values of these keys are mappings, or lists of names or `name=value`. They are merged by
/// name.
const KEYS_MERGED_BY_NAME: [&str; 7] =
    ["annotations", "args", "depends_on", "environment", "labels", "networks", "sysctls"];

/// Reads compose files and all files they reference. Later files override earlier ones.
pub(crate) fn load_compose_files(
    importer: &mut Importer<'_>,
    files: &[&Source],
) -> Option<Rc<YamlNode>> {
    let mut bases: Vec<usize> =
        files.iter().map(|file| importer.add_file(&file.name, &file.text)).collect();
    if let [only] = files
        && let Some(base) = add_default_override(importer, &only.name)
    {
        bases.push(base);
    }

    let mut merger = Merger { importer, merged_nodes: 0, files: SortedMap::new() };
    let mut root = merger.parse(bases[0])?;
    for base in &bases[1..] {
        let above = merger.parse(*base)?;
        root = merger.merge("", &root, &above);
    }

    let main = ComposeFile { name: files[0].name.clone(), directory: String::new(), root };
    let root = merger.resolve_includes(&main, DEPTH_MAX)?;
    let root = merger.resolve_extends(&ComposeFile { root, ..main });

    if merger.merged_nodes > MERGED_NODES_MAX {
        let message = format!("the files expand to more than {MERGED_NODES_MAX} values");
        importer.refuse(
            FindingCode::InvalidYaml,
            &(0..0),
            message,
            "",
            "use fewer `extends` and `include` entries",
        );
        return None;
    }
    Some(root)
}

/// F06: adds the override file that Compose loads automatically.
fn add_default_override(importer: &mut Importer<'_>, main: &str) -> Option<usize> {
    let (stem, extension) = Path::new(main).file_name()?.to_str()?.rsplit_once('.')?;
    if !matches!(stem, "docker-compose" | "compose") || !matches!(extension, "yml" | "yaml") {
        return None;
    }
    let name = importer.resolve_path(&format!("{stem}.override.{extension}"));
    let base = importer.read(&name).map(|text| importer.add_file(&name, &text))?;
    let message = format!("`{name}` is also imported, because Compose loads it automatically");
    let help = "move or rename the file to exclude it";
    importer.report(Information, FindingCode::OverlookedInput, &(base..base), "", message, help);
    Some(base)
}

#[derive(Clone)]
struct ComposeFile {
    name: String,
    /// The base directory for this file's paths, relative to the first file.
    directory: String,
    root: Rc<YamlNode>,
}

struct Merger<'r, 'a> {
    importer: &'r mut Importer<'a>,
    merged_nodes: usize,
    /// Files by path, relative to the first file; `None` if a file is invalid.
    files: SortedMap<String, Option<ComposeFile>>,
}

impl Merger<'_, '_> {
    /// F06: parses a file. Compose merges its documents like separate files (compose-go #451).
    fn parse(&mut self, base: usize) -> Option<Rc<YamlNode>> {
        let documents = parse_file(self.importer, base)?;
        if let [_, second, ..] = documents.as_slice() {
            let message =
                "`---` starts another document: Compose merges documents like separate files";
            self.importer.remark(
                Information,
                FindingCode::OverlookedInput,
                &second.span,
                "",
                message,
            );
        }
        documents.into_iter().reduce(|below, above| self.merge("", &below, &above))
    }

    /// Merges two values of `key`; `above` takes precedence.
    fn merge(&mut self, key: &str, below: &Rc<YamlNode>, above: &Rc<YamlNode>) -> Rc<YamlNode> {
        self.merged_nodes += 1;
        if is_reset(above) {
            return YamlNode::scalar("", true, above.span.clone());
        }
        if above.tag.as_deref() == Some("override")
            || REPLACED_KEYS.contains(&key)
            || below.is_null()
            || self.merged_nodes > MERGED_NODES_MAX
        {
            return above.clone();
        }
        if above.is_null() {
            return below.clone();
        }

        if KEYS_MERGED_BY_NAME.contains(&key) {
            return self.merge_mappings(&list_to_mapping(below), &list_to_mapping(above));
        }
        match (&below.value, &above.value) {
            (YamlValue::Map(_), YamlValue::Map(_)) => self.merge_mappings(below, above),
            (YamlValue::List(old), YamlValue::List(new)) => {
                self.merged_nodes +=
                    old.len() + new.len() + old.len() * new.len() / COMPARISONS_PER_NODE;
                if self.merged_nodes > MERGED_NODES_MAX {
                    return above.clone();
                }
                let kept =
                    old.iter().filter(|item| !new.iter().any(|added| replaces(key, added, item)));
                let items = kept.chain(new).cloned().collect();
                YamlNode::list(items, above.span.clone())
            }
            _ => above.clone(),
        }
    }

    fn merge_mappings(&mut self, below: &YamlNode, above: &YamlNode) -> Rc<YamlNode> {
        self.merged_nodes += below.entries().len() + above.entries().len();
        let new: SortedMap<&str, &YamlEntry> =
            above.entries().iter().map(|entry| (&*entry.0.text, entry)).collect();
        let old: SortedSet<&str> = below.entries().iter().map(|(key, _)| &*key.text).collect();
        let mut entries: Vec<YamlEntry> = Vec::new();
        for (key, value) in below.entries() {
            match new.get(&*key.text) {
                Some((_, new)) if is_reset(new) => {}
                Some((new_key, new)) => {
                    entries.push((new_key.clone(), self.merge(&key.text, value, new)));
                }
                None => entries.push((key.clone(), value.clone())),
            }
        }
        for (key, value) in above.entries() {
            if !old.contains(&*key.text) && !is_reset(value) {
                entries.push((key.clone(), value.clone()));
            }
        }
        YamlNode::map(entries, above.span.clone())
    }

    /// Loads a file that `from` references.
    fn load_file(
        &mut self,
        from: &ComposeFile,
        path: &str,
        span: &Range<usize>,
    ) -> Option<ComposeFile> {
        let place = if path.starts_with('/') {
            path.to_owned()
        } else {
            normalize_path(&Path::new(&from.directory).join(path).display().to_string())
        };
        if let Some(loaded) = self.files.get(&place) {
            return loaded.clone();
        }

        let name = self.importer.resolve_path(&place);
        let file = if let Some(text) = self.importer.read(&name) {
            let base = self.importer.add_file(&name, &text);
            let directory =
                Path::new(&place).parent().unwrap_or(Path::new("")).display().to_string();
            self.parse(base).map(|root| ComposeFile { name, directory, root })
        } else {
            let help = "create the file, or pass the output of `docker compose config` instead";
            let message = format!("cannot read `{name}`");
            self.importer.refuse(FindingCode::UnusableFile, span, message, "this file", help);
            None
        };

        // Failures are cached too, so that each is reported once.
        self.files.insert(place, file.clone());
        file
    }

    /// Merges the included files. Compose rejects names that are defined in both files.
    fn resolve_includes(&mut self, file: &ComposeFile, depth: usize) -> Option<Rc<YamlNode>> {
        let mut root = file.root.clone();
        for item in file.root.items_of("include") {
            for path in item.get("path").unwrap_or(item).one_or_many() {
                let Some(text) = text_of(self.importer, path) else { continue };
                let other = self.load_file(file, &text, &path.span)?;
                if depth == 0 || other.name == file.name {
                    let message = format!("`{}` includes itself", other.name);
                    self.importer.refuse(
                        FindingCode::UndeclaredResource,
                        &path.span,
                        message,
                        "here",
                        "remove it",
                    );
                    return None;
                }
                let included = self.resolve_includes(&other, depth - 1)?;
                let included = ComposeFile { root: included, ..other.clone() };
                let included = self.resolve_extends(&included);
                let included = map_services(&included, |service| {
                    rebase_paths(service, &other.directory, &file.directory)
                });
                root = self.merge_included(&root, &included, &path.span, &other.name);
            }
        }
        Some(root)
    }

    fn merge_included(
        &mut self,
        including: &YamlNode,
        included: &YamlNode,
        span: &Range<usize>,
        name: &str,
    ) -> Rc<YamlNode> {
        let mut entries = including.entries().to_vec();
        for section in ["services", "networks", "volumes", "configs", "secrets"] {
            let Some(new) = included.get(section) else { continue };
            let Some(place) = entries.iter().position(|(key, _)| &*key.text == section) else {
                let key = YamlKey { text: section.into(), span: span.clone() };
                entries.push((key, new.clone()));
                continue;
            };
            let old = entries[place].1.clone();
            self.merged_nodes += old.entries().len() * new.entries().len() / COMPARISONS_PER_NODE;
            if self.merged_nodes > MERGED_NODES_MAX {
                break;
            }
            // Equal spans mean that one definition was included twice, which is no conflict.
            let duplicate = new.entries().iter().find(|(key, value)| {
                old.get(&key.text).is_some_and(|existing| existing.span != value.span)
            });
            if let Some((key, _)) = duplicate {
                let message = format!("`{}` is defined here and in {name}", key.text);
                let help = "rename one of them, or merge the files with `-f`";
                self.importer.refuse(FindingCode::DuplicateKey, span, message, "conflicts", help);
            }
            entries[place].1 = self.merge_mappings(&old, new);
        }
        YamlNode::map(entries, including.span.clone())
    }

    fn resolve_extends(&mut self, file: &ComposeFile) -> Rc<YamlNode> {
        map_services(&file.root, |service| self.resolve_service(file, service, &mut Vec::new()))
    }

    /// Merges a service with the one that it extends.
    fn resolve_service(
        &mut self,
        file: &ComposeFile,
        service: &Rc<YamlNode>,
        seen: &mut Vec<(String, String)>,
    ) -> Rc<YamlNode> {
        let Some(extends) = service.get("extends") else { return service.clone() };
        let name = extends.get("service").unwrap_or(extends);
        let Some(wanted) = text_of(self.importer, name) else { return service.clone() };
        let other = if let Some(path) = extends.get("file")
            && let Some(text) = text_of(self.importer, path)
        {
            self.load_file(file, &text, &path.span)
        } else {
            Some(file.clone())
        };
        let Some(other) = other else { return service.clone() };

        let place = (other.name.clone(), wanted.clone());
        if seen.contains(&place) || seen.len() >= DEPTH_MAX || self.merged_nodes > MERGED_NODES_MAX
        {
            let message = format!("service `{wanted}` extends itself");
            self.importer.refuse(
                FindingCode::UndeclaredResource,
                &name.span,
                message,
                "here",
                "remove it",
            );
            return service.clone();
        }
        seen.push(place);

        let services = other.root.entries_of("services");
        let Some((_, base)) = services.iter().find(|(key, _)| *key.text == *wanted) else {
            let message = format!("{} has no service `{wanted}` to extend", other.name);
            let known: Vec<&str> = services.iter().map(|(key, _)| &*key.text).collect();
            let help = format!("its services are {}", join_names(&known));
            self.importer.refuse(
                FindingCode::UndeclaredResource,
                &name.span,
                message,
                "undefined service",
                help,
            );
            return service.clone();
        };

        let base = self.resolve_service(&other, base, seen);
        let base = rebase_paths(&base, &other.directory, &file.directory);
        let merged = self.merge("service", &base, service);
        let entries = merged.entries().iter().filter(|(key, _)| &*key.text != "extends");
        YamlNode::map(entries.cloned().collect(), service.span.clone())
    }
}

fn is_reset(node: &YamlNode) -> bool {
    node.tag.as_deref() == Some("reset")
}

/// Whether a later item in the list under `key` replaces an earlier one.
fn replaces(key: &str, later: &YamlNode, earlier: &YamlNode) -> bool {
    if key == "volumes" {
        mount_target(later) == mount_target(earlier)
    } else {
        later.text().is_some() && later.text() == earlier.text()
    }
}

/// Converts a list of names or `name=value` to a mapping.
fn list_to_mapping(node: &Rc<YamlNode>) -> Rc<YamlNode> {
    let YamlValue::List(items) = &node.value else { return node.clone() };
    let mut entries = Vec::new();
    for item in items {
        let Some(text) = item.text() else { continue };
        let (name, value) = match text.split_once('=') {
            Some((name, value)) => (name, YamlNode::scalar(value, false, item.span.clone())),
            // An empty plain scalar is null.
            None => (text, YamlNode::scalar("", true, item.span.clone())),
        };
        entries.push((YamlKey { text: name.into(), span: item.span.clone() }, value));
    }
    YamlNode::map(entries, node.span.clone())
}

/// The mount point of a volume in the container.
fn mount_target(item: &YamlNode) -> &str {
    match item.text() {
        Some(text) => text.split(':').nth(1).unwrap_or(text),
        None => item.get_text("target").unwrap_or_default(),
    }
}

/// Replaces the values of a mapping.
fn map_values(
    node: &Rc<YamlNode>,
    mut change: impl FnMut(&str, &Rc<YamlNode>) -> Rc<YamlNode>,
) -> Rc<YamlNode> {
    let entries = node.entries().iter().map(|(key, value)| (key.clone(), change(&key.text, value)));
    YamlNode::map(entries.collect(), node.span.clone())
}

fn map_services(
    root: &Rc<YamlNode>,
    mut change: impl FnMut(&Rc<YamlNode>) -> Rc<YamlNode>,
) -> Rc<YamlNode> {
    map_values(root, |key, value| match key {
        "services" => map_values(value, |_, service| change(service)),
        _ => value.clone(),
    })
}

/// Adjusts the relative paths of a service that was defined in another directory.
fn rebase_paths(service: &Rc<YamlNode>, from: &str, to: &str) -> Rc<YamlNode> {
    if from == to {
        return service.clone();
    }
    let prefix = match (from.strip_prefix(to), to) {
        (Some(rest), _) => rest.trim_start_matches('/').to_owned(),
        (None, "") => from.to_owned(),
        (None, _) => format!("{}/{from}", vec![".."; to.split('/').count()].join("/")),
    };
    map_values(service, |key, value| match (key, &value.value) {
        ("env_file" | "volumes", YamlValue::List(items)) => {
            let items =
                items.iter().map(|item| rebase_path(item, &prefix, key == "volumes")).collect();
            YamlNode::list(items, value.span.clone())
        }
        ("env_file", _) => rebase_path(value, &prefix, false),
        _ => value.clone(),
    })
}

fn rebase_path(node: &Rc<YamlNode>, prefix: &str, is_mount: bool) -> Rc<YamlNode> {
    let Some(path) = node.text() else { return node.clone() };
    // In a mount, a bare name refers to a volume.
    let is_relative = if is_mount { path.starts_with('.') } else { !path.starts_with('/') };
    if !is_relative {
        return node.clone();
    }
    let path = path.strip_prefix("./").unwrap_or(path);
    YamlNode::scalar(&format!("./{prefix}/{path}"), false, node.span.clone())
}
