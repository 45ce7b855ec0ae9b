//! Reads an Ansible inventory in INI or YAML format, with the `group_vars` and `host_vars` next to
//! it, and resolves the precedence of its variables.

use std::collections::{BTreeMap, BTreeSet};

use minijinja::Value;
use minijinja::value::ValueKind;
use report::origin::Location;

use crate::Source;
use crate::declared::NODES_MAX;
use crate::importer::{Importer, join_path};
use crate::yaml::{self, YamlNode, YamlValue};

/// Variables as written. Their values may contain templates.
pub type Variables = BTreeMap<String, Value>;

/// Limits the nesting of groups, which may be circular.
const DEPTH_MAX: usize = 16;

#[derive(Default)]
struct Group {
    hosts: Vec<String>,
    children: Vec<String>,
    variables: Variables,
}

#[derive(Default)]
pub struct Inventory {
    file: String,
    groups: BTreeMap<String, Group>,
    /// The hosts in the order of their first appearance.
    hosts: Vec<(String, Variables)>,
}

/// Converts a plain scalar as YAML 1.1 does, which is what Ansible reads.
fn typed(text: &str) -> Value {
    match &*text.to_lowercase() {
        "true" | "yes" => true.into(),
        "false" | "no" => false.into(),
        _ if text.starts_with('0') && text.len() > 1 => text.into(),
        _ => text.parse::<i64>().map_or_else(|_| text.into(), Value::from),
    }
}

fn to_value(node: &YamlNode) -> Value {
    match &node.value {
        YamlValue::Scalar { .. } if node.is_null() => ().into(),
        YamlValue::Scalar { text, plain: true } => typed(text),
        YamlValue::Scalar { text, .. } => text.into(),
        YamlValue::List(items) => Vec::from_iter(items.iter().map(|item| to_value(item))).into(),
        YamlValue::Map(_) => Value::from_pairs(variables_in(node)),
    }
}

pub fn variables_in(node: &YamlNode) -> Variables {
    node.entries().iter().map(|(key, value)| (key.text.to_string(), to_value(value))).collect()
}

/// The entries of a mapping, or none if the value is not one.
pub fn entries_of(value: &Value) -> Variables {
    let keys = value.try_iter().ok().filter(|_| value.kind() == ValueKind::Map);
    let entry = |key: Value| (key.to_string(), value.get_item(&key).unwrap_or_default());
    keys.into_iter().flatten().map(entry).collect()
}

/// Reads the variables at a path without an extension, which may be a file or a directory.
pub fn read_variables(importer: &mut Importer<'_>, path: &str) -> Variables {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    // Files in memory cannot be listed, so the usual name is always tried.
    let names: BTreeSet<String> = names.chain(["main.yml".to_owned()]).collect();
    let is_read =
        |name: &&String| !name.contains('.') || name.ends_with(".yml") || name.ends_with(".yaml");
    let inside = names.iter().filter(is_read).map(|name| format!("{path}/{name}"));
    let mut all = Variables::new();
    for name in
        ["", ".yml", ".yaml"].map(|ending| format!("{path}{ending}")).into_iter().chain(inside)
    {
        let Some(text) = importer.read(&name) else { continue };
        let location = Location::line(&name, 1);
        if text.starts_with("$ANSIBLE_VAULT") {
            importer.assume(&location, "this encrypted file is assumed to hold only secrets");
        } else if let Ok(documents) = yaml::parse(&text, 0) {
            all.extend(documents.iter().flat_map(|root| variables_in(root)));
        } else {
            importer.leave_out(&location, "this file of variables is not valid YAML");
        }
    }
    all
}

/// Expands a numeric range such as `kafka[01:03]`.
fn expand(pattern: &str) -> Vec<String> {
    let expanded = || {
        let (before, rest) = pattern.split_once('[')?;
        let (range, after) = rest.split_once(']')?;
        let (first, last) = range.split_once(':')?;
        let numbers = (first.parse::<u32>().ok()?..=last.parse().ok()?).take(NODES_MAX);
        let width = first.len();
        Some(numbers.map(|number| format!("{before}{number:0width$}{after}")).collect())
    };
    expanded().unwrap_or_else(|| vec![pattern.to_owned()])
}

/// Splits a host line into words, keeping quoted text together.
fn split_words(line: &str) -> Vec<&str> {
    let mut quote = None;
    let words = line.split(|letter: char| {
        if matches!(letter, '"' | '\'') && quote.is_none_or(|open| open == letter) {
            quote = quote.xor(Some(letter));
        }
        letter.is_whitespace() && quote.is_none()
    });
    words.filter(|word| !word.is_empty()).take_while(|word| !word.starts_with('#')).collect()
}

fn assignment(text: &str) -> Option<(String, Value)> {
    let (key, value) = text.split_once('=')?;
    Some((key.trim().to_owned(), typed(value.trim().trim_matches(['"', '\'']))))
}

impl Inventory {
    pub fn read(source: &Source) -> Self {
        let mut inventory = Self { file: source.name.clone(), ..Self::default() };
        match yaml::parse(&source.text, 0).ok().and_then(|mut documents| documents.pop()) {
            Some(root) if !root.entries().is_empty() => {
                root.entries()
                    .iter()
                    .for_each(|(name, group)| inventory.add_yaml(&name.text, group));
            }
            _ => inventory.add_ini(&source.text),
        }
        inventory
    }

    fn group(&mut self, name: &str) -> &mut Group {
        self.groups.entry(name.to_owned()).or_default()
    }

    fn add_hosts(&mut self, group: &str, pattern: &str, variables: &Variables) {
        for host in expand(pattern) {
            // A host may be followed by its SSH port.
            let host = host.split(':').next().unwrap_or_default().to_owned();
            match self.hosts.iter_mut().find(|(known, _)| *known == host) {
                Some((_, known)) => known.extend(variables.clone()),
                None => self.hosts.push((host.clone(), variables.clone())),
            }
            self.group(group).hosts.push(host);
        }
    }

    fn add_yaml(&mut self, name: &str, group: &YamlNode) {
        let variables = group.get("vars").map(|node| variables_in(node)).unwrap_or_default();
        self.group(name).variables.extend(variables);
        for (host, variables) in group.entries_of("hosts") {
            self.add_hosts(name, &host.text, &variables_in(variables));
        }
        for (child, node) in group.entries_of("children") {
            self.group(name).children.push(child.text.to_string());
            self.add_yaml(&child.text, node);
        }
    }

    fn add_ini(&mut self, text: &str) {
        let mut section = "ungrouped";
        for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
            let words = split_words(line);
            let Some(first) = words.first() else { continue };
            if let Some(name) = first.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                section = name;
            } else if let Some(name) = section.strip_suffix(":vars") {
                self.group(name).variables.extend(assignment(line));
            } else if let Some(name) = section.strip_suffix(":children") {
                self.group(name).children.push((*first).to_owned());
            } else {
                let variables = words[1..].iter().filter_map(|word| assignment(word)).collect();
                self.add_hosts(section, first, &variables);
            }
        }
    }

    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.hosts.iter().map(|(name, _)| &**name)
    }

    pub fn group_names(&self) -> impl Iterator<Item = &str> {
        self.groups.keys().map(String::as_str).filter(|name| *name != "all")
    }

    /// The hosts of a group and of its descendants, in inventory order.
    pub fn hosts_in(&self, group: &str) -> Vec<String> {
        if group == "all" {
            return self.hosts().map(str::to_owned).collect();
        }
        let mut hosts: Vec<String> = Vec::new();
        let mut groups = vec![group];
        let mut next = 0;
        while let Some(name) = groups.get(next) {
            next += 1;
            let Some(group) = self.groups.get(*name) else { continue };
            for host in &group.hosts {
                if !hosts.contains(host) {
                    hosts.push(host.clone());
                }
            }
            for child in &group.children {
                if !groups.contains(&&**child) {
                    groups.push(child);
                }
            }
        }
        hosts
    }

    /// The number of groups above this one, following the first parent of each.
    fn depth<'i>(&'i self, group: &'i str) -> usize {
        let parent = |child: &&str| {
            let mut parents = self.groups.iter().filter(|(name, _)| *name != "all");
            let found = parents.find(|(_, group)| group.children.iter().any(|own| own == child));
            found.map(|(name, _)| name.as_str())
        };
        std::iter::successors(Some(group), parent).take(DEPTH_MAX).count()
    }

    /// The groups of a host, from the lowest precedence to the highest, without `all`.
    pub fn groups_of(&self, host: &str) -> Vec<&str> {
        let mut groups: Vec<&str> = self.group_names().collect();
        groups.retain(|group| self.hosts_in(group).iter().any(|member| member == host));
        groups.sort_by_key(|group| self.depth(group));
        groups
    }

    /// The sets of variables that apply to a host, from the lowest precedence to the highest
    /// ("Understanding variable precedence" in Ansible's guide). The `group_vars` and `host_vars`
    /// next to the playbook override those next to the inventory.
    pub fn layers_of(
        &self,
        importer: &mut Importer<'_>,
        host: &str,
        playbook: Option<&str>,
    ) -> Vec<Variables> {
        let groups = [vec!["all"], self.groups_of(host)].concat();
        let written = groups.iter().filter_map(|name| self.groups.get(*name));
        let mut layers: Vec<Variables> = written.map(|group| group.variables.clone()).collect();
        let mut read = |directory: &str, names: &[&str]| {
            let mut found = Vec::new();
            for file in [&*self.file].into_iter().chain(playbook) {
                for name in names {
                    let path = join_path(file, &format!("{directory}/{name}"));
                    found.push(read_variables(importer, &path));
                }
            }
            found
        };
        layers.extend(read("group_vars", &groups[..1]));
        layers.extend(read("group_vars", &groups[1..]));
        let own = self.hosts.iter().filter(|(name, _)| name == host);
        layers.extend(own.map(|(_, variables)| variables.clone()));
        layers.extend(read("host_vars", &[host]));
        layers
    }
}
