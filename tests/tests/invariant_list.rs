//! `docs/reference/checks.md` is generated from the declarations of the checks. With
//! `INSTA_UPDATE=always` the test writes it.

use std::collections::BTreeSet;

use report::style::Style;
use runner::check_list::{self, SkipReason};
use tests::{assert_generated, check_named, scenarios, stem};

#[test]
fn no_two_checks_have_the_same_name() {
    let names: BTreeSet<_> = check_list::all().map(|check| check.name).collect();
    assert_eq!(names.len(), check_list::all().count());
}

#[test]
fn the_page_lists_every_check() {
    let style = Style { colour: false, width: 100 };
    let failing = scenarios("failing");
    let mut page = String::from(
        "# Checks\n\n\
         Every run is judged by all of these. `rehearsal explain NAME` prints one of them.\n\
         This page is generated from their declarations in `scenarios/crates/invariants`.\n",
    );
    page += "\nA violation is exempted if a fault has affected its subject. Reports list the exemptions that\n\
        were used.\n\n| exemption | reason |\n|---|---|\n";
    let exemptions: BTreeSet<_> = check_list::all().flat_map(|check| check.exemptions).collect();
    for exemption in exemptions {
        page += &format!("| `{}` | {} |\n", exemption.name(), exemption.reason());
    }
    page += "\nA time limit pauses while a node that it needs has a brief fault. It restarts if\n\
        that process does, or the fault lasts for a quarter of a session timeout. Reports list\n\
        when an invariant was suspended.\n\n| suspended by | reason |\n|---|---|\n";
    let causes: BTreeSet<_> = check_list::all().flat_map(|check| check.suspended_by).collect();
    for cause in causes {
        page += &format!("| `{}` | {} |\n", cause.name(), cause.reason());
    }
    page += "\nIn some states an invariant cannot tell a violation from what Kafka may do. Reports list the\n\
        subjects that it has skipped, and count it as partly evaluated.\n\n| skipped for | reason |\n|---|---|\n";
    for (name, reason) in SkipReason::ALL.map(SkipReason::describe) {
        page += &format!("| `{name}` | {reason} |\n");
    }
    for check in check_list::all() {
        page += &format!("\n## {}\n\n", check.name);
        page += &style.wrap_after("", &format!("**{}**", check.rule));
        for paragraph in check.paragraphs() {
            page += &format!("\n{}", style.wrap_after("", &paragraph));
        }
        let exemptions: Vec<_> = check.exemptions.iter().map(|it| it.name()).collect();
        let causes: Vec<_> = check.suspended_by.iter().map(|it| it.name()).collect();
        for (label, names) in [("Exemptions", exemptions), ("Suspended by", causes)] {
            if !names.is_empty() {
                let text = format!("{label}: `{}`.", names.join("`, `"));
                page += &format!("\n{}", style.wrap_after("", &text));
            }
        }
        let mut names = failing.iter().map(|path| stem(path));
        if let Some(name) = names.find(|name| check_named(name) == check.name) {
            page +=
                &format!("\n[A scenario in which it fails](../../scenarios/failing/{name}.toml)\n");
        }
    }
    assert_generated("docs/reference/checks.md", &page);
}

#[test]
fn the_page_lists_every_finding() {
    let style = Style { colour: false, width: 100 };
    let mut page = String::from(
        "# Findings, errors and warnings\n\n\
         Codes with E or W are about scenarios, the others about the files of a cluster.\n\
         `rehearsal explain CODE` prints one of them. This page is generated from the same \
         texts.\n",
    );
    for rule in cluster::diagnostic::codes::all_rules() {
        page += &format!("\n## {}\n\n", rule.code);
        page += &style.wrap_after("", &format!("**{}**: {}", rule.severity, rule.title));
        for paragraph in rule.explanation.split("\n\n") {
            page += &format!("\n{}", style.wrap_after("", paragraph));
        }
        for (label, example) in [("Wrong", rule.wrong), ("Right", rule.right)] {
            page += &format!("\n{label}:\n\n```text\n{example}\n```\n");
        }
    }
    assert_generated("docs/reference/findings.md", &page);
}
