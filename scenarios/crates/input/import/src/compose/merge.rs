//! Merges compose files the way Compose does: `-f a -f b`, override files, multi-document files,
//! `include` and `extends`. Every key and value keeps its location in its original file.
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use cluster::Fact;
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::Information;
use report::origin::Location;

use crate::Source;
use crate::compose_subset::outside_subset;
use crate::importer::{Importer, file_name, join_names, join_path, normalize_path};
use crate::interpolate::text_of;
use crate::yaml::{YamlEntry, YamlKey, YamlNode, YamlValue};
use crate::yaml_syntax::parse_file;

/// Limits the number of merged values, as a protection against malicious files.
const MERGED_NODES_MAX: usize = 50_000;
/// Comparing two collections takes quadratic time. This many comparisons count as one merged value.
const COMPARISONS_PER_NODE: usize = 100;
/// The maximum depth of `include` and `extends`.
const DEPTH_MAX: usize = 16;

/// The files that Compose looks for, in its order (compose-go, `cli/options.go`).
pub(crate) const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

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
    let mut parsed = Vec::new();
    for (index, base) in bases.into_iter().enumerate() {
        let name = files.get(index).map_or("the override file", |file| &file.name).to_owned();
        parsed.push(ComposeFile { name, directory: String::new(), documents: merger.parse(base)? });
    }
    let root = merger.resolve_project(&parsed, DEPTH_MAX)?;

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
    if !DEFAULT_NAMES.contains(&file_name(main)) {
        return None;
    }
    if let Some(listed) = importer.variable("COMPOSE_FILE") {
        if normalize_path(&listed) != file_name(main) {
            let message = format!("`COMPOSE_FILE` names `{listed}`, which may change any setting");
            let help = "pass those files, or the output of `docker compose config`";
            importer.unknown(Fact::Settings, &Location::line(main, 1), message, help);
        }
        return None;
    }
    let mut names = OVERRIDE_NAMES.iter().map(|name| importer.resolve_path(name));
    let (text, name) = names.find_map(|name| Some((importer.read(&name)?, name)))?;
    let base = importer.add_file(&name, &text);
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
    documents: Vec<Rc<YamlNode>>,
}

struct Merger<'r, 'a> {
    importer: &'r mut Importer<'a>,
    merged_nodes: usize,
    /// Files by path, relative to the first file; `None` if a file is invalid.
    files: SortedMap<String, Option<ComposeFile>>,
}

impl Merger<'_, '_> {
    /// F06: parses a file. Compose merges its documents like separate files (compose-go #451).
    fn parse(&mut self, base: usize) -> Option<Vec<Rc<YamlNode>>> {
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
        Some(documents)
    }

    /// Merges a main file with its overrides. Compose applies `extends` and `include` to each
    /// document first, so an override of a service does not reach the services that extend it.
    fn resolve_project(&mut self, files: &[ComposeFile], depth: usize) -> Option<Rc<YamlNode>> {
        let mut merged: Option<Rc<YamlNode>> = None;
        for file in files {
            // The paths in all files are relative to the first.
            let file = ComposeFile { directory: files[0].directory.clone(), ..file.clone() };
            for document in &file.documents {
                let root = self.resolve_includes(&file, document, depth)?;
                let file = ComposeFile { documents: vec![root.clone()], ..file.clone() };
                let root = map_services(&root, |service| {
                    self.resolve_service(&file, service, &mut Vec::new())
                });
                merged = Some(match merged {
                    Some(below) => self.merge("", &below, &root),
                    None => root,
                });
            }
        }
        merged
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

        if key == "env_file" {
            // A file that is listed again keeps its place, and so its precedence.
            let path =
                |file: &Rc<YamlNode>| file.get("path").unwrap_or(file).text().map(str::to_owned);
            let mut seen = SortedSet::new();
            let files = below.one_or_many().iter().chain(above.one_or_many());
            let files = Vec::from_iter(files.filter(|file| seen.insert(path(file))).cloned());
            self.merged_nodes += files.len();
            return YamlNode::list(files, above.span.clone());
        }
        if KEYS_MERGED_BY_NAME.contains(&key) {
            return self.merge_mappings(key, &list_to_mapping(below), &list_to_mapping(above));
        }
        match (&below.value, &above.value) {
            (YamlValue::Map(_), YamlValue::Map(_)) => self.merge_mappings(key, below, above),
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

    fn merge_mappings(&mut self, parent: &str, below: &YamlNode, above: &YamlNode) -> Rc<YamlNode> {
        self.merged_nodes += below.entries().len() + above.entries().len();
        let new: SortedMap<&str, &YamlEntry> =
            above.entries().iter().map(|entry| (&*entry.0.text, entry)).collect();
        let old: SortedSet<&str> = below.entries().iter().map(|(key, _)| &*key.text).collect();
        let mut entries: Vec<YamlEntry> = Vec::new();
        for (key, value) in below.entries() {
            match new.get(&*key.text) {
                Some((_, new)) if is_reset(new) => {}
                // A variable without a value replaces the earlier one by the shell's.
                Some(entry) if parent == "environment" => entries.push((*entry).clone()),
                Some((new_key, new)) => {
                    let key = if parent == "services" { "service" } else { &key.text };
                    entries.push((new_key.clone(), self.merge(key, value, new)));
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
            self.parse(base).map(|documents| ComposeFile { name, directory, documents })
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
    fn resolve_includes(
        &mut self,
        file: &ComposeFile,
        document: &Rc<YamlNode>,
        depth: usize,
    ) -> Option<Rc<YamlNode>> {
        let mut root = document.clone();
        for item in document.items_of("include") {
            let mut files = Vec::new();
            for path in item.get("path").unwrap_or(item).one_or_many() {
                let Some(text) = text_of(self.importer, path) else { continue };
                files.push(self.load_file(file, &text, &path.span)?);
            }
            let Some(main) = files.first() else { continue };
            // The caller reports the limit.
            if self.merged_nodes > MERGED_NODES_MAX {
                break;
            }
            self.merged_nodes += 1;
            if depth == 0 || main.name == file.name {
                let (code, message) =
                    (FindingCode::UndeclaredResource, format!("`{}` includes itself", main.name));
                self.importer.refuse(code, &item.span, message, "here", "remove it");
                return None;
            }

            let included = self.resolve_project(&files, depth - 1)?;
            self.check_included_project(item, main, &included);
            let included = map_services(&included, |service| {
                rebase_paths(service, &main.directory, &file.directory)
            });
            root = self.merge_included(&root, &included, &item.span, &main.name);
        }
        Some(root)
    }

    /// Variables and `configs` are only resolved against the main project's directory.
    fn check_included_project(&mut self, item: &YamlNode, main: &ComposeFile, root: &YamlNode) {
        for key in
            ["env_file", "project_directory"].into_iter().filter(|key| item.get(key).is_some())
        {
            outside_subset(self.importer, &item.span, &format!("`{key}` of an `include`"));
        }
        if main.directory.is_empty() {
            return;
        }
        let variables = join_path(&main.name, ".env");
        if self.importer.read(&variables).is_some() {
            let what = format!("`{variables}` of an included project");
            outside_subset(self.importer, &item.span, &what);
        }
        if let Some(configs) = root.get("configs") {
            outside_subset(self.importer, &configs.span, "`configs` of an included project");
        }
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
            entries[place].1 = self.merge_mappings(section, &old, new);
        }
        YamlNode::map(entries, including.span.clone())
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

        if let [_, second, ..] = &other.documents[..] {
            outside_subset(
                self.importer,
                &second.span,
                "`extends` from a file of several documents",
            );
        }
        let services = other.documents.first().map_or(&[][..], |root| root.entries_of("services"));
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
    let Some(path) = node.text() else {
        return map_values(node, |key, value| match key {
            "path" | "source" => {
                rebase_path(value, prefix, node.get_text("type") == Some("volume"))
            }
            _ => value.clone(),
        });
    };
    // In a mount, a bare name refers to a volume.
    let is_relative = if is_mount { path.starts_with('.') } else { !path.starts_with('/') };
    if !is_relative {
        return node.clone();
    }
    let path = path.strip_prefix("./").unwrap_or(path);
    YamlNode::scalar(&format!("./{prefix}/{path}"), false, node.span.clone())
}
