//! `docs/reference/checks.md` is generated from the declarations of the checks. With
//! `INSTA_UPDATE=always` the test writes it.

use std::collections::BTreeSet;

use report::style::Style;
use runner::check_list;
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
    page += "\nA check does not apply to a node, a partition or the cluster while one of its exemptions does.\n\
        Reports say when that was.\n\n| exemption | reason |\n|---|---|\n";
    let exemptions: BTreeSet<_> = check_list::all().flat_map(|check| check.exemptions).collect();
    for exemption in exemptions {
        page += &format!("| `{}` | {} |\n", exemption.name(), exemption.reason());
    }
    for check in check_list::all() {
        page += &format!("\n## {}\n\n", check.name);
        page += &style.wrap_after("", &format!("**{}**", check.rule));
        for paragraph in check.paragraphs() {
            page += &format!("\n{}", style.wrap_after("", &paragraph));
        }
        if !check.exemptions.is_empty() {
            let names: Vec<_> =
                check.exemptions.iter().map(|it| format!("`{}`", it.name())).collect();
            page += &format!(
                "\n{}",
                style.wrap_after("", &format!("Exemptions: {}.", names.join(", ")))
            );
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
