//! Generates `docs/reference/invariants.md` from the invariant declarations, and
//! `docs/reference/findings.md` from the diagnostic codes. Run with `INSTA_UPDATE=always` to update
//! the files.

use std::collections::BTreeSet;

use report::style::Style;
use runner::invariant_list::{self, ExemptionReason};
use tests::{assert_generated, corpus, invariant_named, stem};

#[test]
fn invariant_names_are_unique() {
    let names: BTreeSet<_> = invariant_list::all().map(|invariant| invariant.id).collect();
    assert_eq!(names.len(), invariant_list::all().count());
}

#[test]
fn the_reference_lists_every_invariant() {
    let style = Style { colour: false, width: 100 };
    let failing = corpus("failing");
    let mut page = String::from(
        "# Invariants\n\n\
         Every simulated run is evaluated against these invariants. `rehearsal explain NAME` \
         prints the\ndescription of one invariant. This page is generated from the declarations \
         in\nthe `invariants` crate. In the KRaft invariants, names such as SingleLeader \
         refer to the\ncorresponding properties in Kafka's `RaftEventSimulationTest` or in \
         Jack Vanlightly's TLA+ models of\nKIP-853 and KIP-996.\n",
    );
    page += "\nAn exemption leaves one subject, such as a node or a partition, unjudged for an \
         interval. Reports\nlist the exemptions that were applied. None applies to an \
         expectation.\n\n\
         Some invariants require progress within a time limit. The timer is paused while a \
         node that the\ninvariant depends on has a brief fault. It is reset if that node's process \
         restarts, or if the fault\nlasts longer than a quarter of the session timeout.\n\n\
         | exemption | reason |\n|---|---|\n";
    for reason in ExemptionReason::ALL {
        page += &format!("| `{}` | {} |\n", reason.name(), reason.text());
    }
    for invariant in invariant_list::all() {
        page += &format!("\n## {}\n\n", invariant.id);
        page += &style.wrap_after("", &format!("**{}**", invariant.rule));
        for paragraph in invariant.paragraphs() {
            page += &format!("\n{}", style.wrap_after("", &paragraph));
        }
        let exemptions: Vec<_> =
            invariant.exemptions.iter().map(|exemption| exemption.name()).collect();
        let causes: Vec<_> = invariant.exempt_during.iter().map(|cause| cause.name()).collect();
        for (label, names) in [("Exemptions", exemptions), ("Exempt periods", causes)] {
            if !names.is_empty() {
                let text = format!("{label}: `{}`.", names.join("`, `"));
                page += &format!("\n{}", style.wrap_after("", &text));
            }
        }
        let mut names = failing.iter().map(|path| stem(path));
        if let Some(name) = names.find(|name| invariant_named(name) == invariant.id.as_str()) {
            page += &format!(
                "\n[Example scenario that violates this \
                 invariant](../../tests/corpus/failing/{name}.toml)\n"
            );
        }
    }
    assert_generated("docs/reference/invariants.md", &page);
}

#[test]
fn the_reference_lists_every_finding() {
    let style = Style { colour: false, width: 100 };
    let mut page = String::from(
        "# Findings, errors and warnings\n\n\
         Codes that start with E or W apply to scenarios. All other codes apply to a cluster's \
         configuration\nfiles. `rehearsal explain CODE` prints the description of one code. This \
         page is generated from the\nsame descriptions.\n",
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
