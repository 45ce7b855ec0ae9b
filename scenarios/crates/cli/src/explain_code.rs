//! `rehearsal explain` for a check, a known behaviour, or a diagnostic code with a wrong and a
//! right example.

use std::ffi::OsStr;

use clap_complete::CompletionCandidate;
use cluster::diagnostic::codes::{self, Rule};
use report::style::{Paint, Style};
use runner::check_list::{self, CheckDescription, KnownBehaviour};
use serde_json::{Value, json};

use crate::library;
use crate::terminal::{self, Exit};

/// Something that has an explanation.
#[derive(Clone, Copy)]
enum Entry {
    Code(Rule),
    Check(&'static CheckDescription),
    Known(KnownBehaviour),
}

impl Entry {
    fn all() -> impl Iterator<Item = Self> {
        let known = KnownBehaviour::ALL.iter().copied().map(Self::Known);
        codes::all_rules().map(Self::Code).chain(check_list::all().map(Self::Check)).chain(known)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Code(rule) => rule.code,
            Self::Check(check) => check.name,
            Self::Known(behaviour) => behaviour.name(),
        }
    }

    fn summary(self) -> String {
        match self {
            Self::Code(rule) => rule.title.to_owned(),
            Self::Check(check) => check.rule.to_owned(),
            Self::Known(behaviour) => {
                let known = behaviour.description();
                format!("A known behaviour of {} ({}).", known.affects, known.source)
            }
        }
    }

    fn render(self, style: &Style) -> String {
        match self {
            Self::Code(rule) => render_rule(&rule, style),
            Self::Check(check) => render_check(check, style),
            Self::Known(behaviour) => render_known(behaviour, style),
        }
    }

    fn to_json(self) -> Value {
        let (kind, details) = match self {
            Self::Code(Rule { severity, explanation, wrong, right, .. }) => {
                let details = json!({
                    "severity": severity,
                    "explanation": explanation,
                    "wrong": wrong,
                    "right": right,
                });
                ("code", details)
            }
            Self::Check(check) => {
                let explanation = check.paragraphs().collect::<Vec<_>>().join("\n\n");
                let exemptions: Vec<_> = check.exemptions.iter().map(|it| it.name()).collect();
                let causes: Vec<_> = check.suspended_by.iter().map(|it| it.name()).collect();
                let details = json!({ "explanation": explanation, "exemptions": exemptions, "suspended_by": causes });
                ("check", details)
            }
            Self::Known(behaviour) => {
                ("known-behaviour", json!(check_list::describe_known(behaviour)))
            }
        };
        json!({ "name": self.name(), "kind": kind, "summary": self.summary(), "details": details })
    }
}

pub fn complete(start: &OsStr) -> impl Iterator<Item = CompletionCandidate> {
    let start = start.to_string_lossy();
    let entries = Entry::all().filter(move |entry| entry.name().starts_with(start.as_ref()));
    entries.map(|entry| CompletionCandidate::new(entry.name()).help(Some(entry.summary().into())))
}

/// Explains these names, or lists all there are.
pub fn explain(names: &[String], is_json: bool) -> Exit {
    let mut exit = Exit::Pass;
    let mut entries = if names.is_empty() { Entry::all().collect() } else { Vec::new() };
    for name in names {
        if let Some(entry) = Entry::all().find(|entry| entry.name().eq_ignore_ascii_case(name)) {
            entries.push(entry);
        } else {
            let message = format!("there is no scenario, code or check `{name}`");
            terminal::print_error(&message, Some(&suggestion(name)));
            exit = Exit::Unusable;
        }
    }
    let style = terminal::stdout_style();
    let mut texts = Vec::new();
    for entry in entries {
        texts.push(if is_json {
            format!("{}\n", entry.to_json())
        } else if names.is_empty() {
            let width = if matches!(entry, Entry::Code(_)) { 7 } else { 34 };
            style.wrap_after(&format!("{:width$}", entry.name()), &entry.summary())
        } else {
            entry.render(&style)
        });
    }
    terminal::print(&texts.join(if is_json || names.is_empty() { "" } else { "\n" }));
    exit
}

fn suggestion(name: &str) -> String {
    let mut similar = codes::similar_codes(name);
    similar.extend(Entry::all().map(Entry::name).filter(|other| other.contains(name)).take(3));
    similar.extend(library::similar_names(name));
    terminal::did_you_mean(&similar).unwrap_or_else(|| {
        "`rehearsal explain` lists all codes and checks, `rehearsal library` the scenarios"
            .to_owned()
    })
}

fn render_check(check: &CheckDescription, style: &Style) -> String {
    let heading = style.paint(Paint::Bold, &format!("{} (check)", check.name));
    let mut text = format!("{heading}\n{}", style.wrap_after("", check.rule));
    for paragraph in check.paragraphs() {
        text.push_str(&format!("\n{}", style.wrap_after("", &paragraph)));
    }
    let exemptions: Vec<_> = check.exemptions.iter().map(|it| it.reason()).collect();
    let causes: Vec<_> = check.suspended_by.iter().map(|it| it.reason()).collect();
    for (heading, reasons) in [
        ("A violation is exempted for a node, a partition or the cluster if", exemptions),
        ("It is not evaluated for a node or the cluster while", causes),
    ] {
        text.extend(reasons.first().map(|_| format!("\n{heading}\n")));
        text.extend(reasons.iter().map(|reason| style.wrap_after("  - ", reason)));
    }
    text
}

fn render_known(behaviour: KnownBehaviour, style: &Style) -> String {
    let known = check_list::describe_known(behaviour);
    let heading = style.paint(Paint::Bold, &format!("{} (known behaviour)", known.name));
    let about = known.render("", style);
    let accept = style.wrap_after("", &known.how_to_accept());
    format!("{heading}\n{about}\n{accept}")
}

fn render_rule(rule: &Rule, style: &Style) -> String {
    let heading = format!("{} ({}): {}", rule.code, rule.severity, rule.title);
    let mut text = style.paint(Paint::Bold, &heading) + "\n";
    for paragraph in rule.explanation.split("\n\n") {
        text.push_str(&format!("\n{}", style.wrap_after("", paragraph)));
    }
    for (word, paint, example) in
        [("Wrong:", Paint::Failure, rule.wrong), ("Right:", Paint::Success, rule.right)]
    {
        text.push_str(&format!("\n{}\n\n{example}\n", style.paint(paint, word)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_meaning() {
        let mut names = machine::SortedSet::new();
        for name in Entry::all().map(Entry::name) {
            assert!(names.insert(name), "{name}");
            assert!(library::find_scenario(name).is_none(), "{name} is also a scenario");
        }
    }
}
