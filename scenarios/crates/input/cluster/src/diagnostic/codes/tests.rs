//! Tests for the rule explanations. The scenario language's tests run the scenario examples.

use super::{all_rules, find_rule, similar_codes};
use machine::SortedMap;

#[test]
fn every_section_is_a_rule_with_a_unique_code() {
    let sections: usize = super::PAGES.iter().map(|page| page.matches("\n## ").count()).sum();
    let mut rules = SortedMap::new();
    for rule in all_rules() {
        assert!(rules.insert(rule.code, rule).is_none(), "{} is explained twice", rule.code);
        assert!(!rule.explanation.is_empty() && !rule.title.ends_with('.'), "{}", rule.code);
        let indented =
            |text: &str| text.lines().all(|line| line.is_empty() || line.starts_with("    "));
        assert!(indented(rule.wrong) && indented(rule.right), "{}", rule.code);
    }
    assert_eq!(rules.len(), sections, "a section cannot be read as a rule");
}

#[test]
fn rules_are_found_by_their_code_and_similar_codes_are_suggested() {
    insta::assert_snapshot!(find_rule("w0607").expect("there is this rule").explanation_text(), @r#"
    W0607 (warning): unknown coverage point

    `sometimes` lists coverage points: named events that at least one run must reach. This coverage
    point does not exist, so no run can reach it.

    Wrong:

        [expect]
        sometimes = ["conection-loss"]

    Right:

        [expect]
        sometimes = ["connection-loss"]
    "#);
    assert!(find_rule("E0999").is_none());
    assert_eq!(similar_codes("Z91"), ["Z01", "Z11"]);
}

#[test]
fn every_finding_code_is_explained() {
    let mut explained: Vec<_> = all_rules().map(|rule| rule.code).collect();
    explained.retain(|code| !code.starts_with(['E', 'W']));
    explained.sort_unstable();
    let declared = report::finding_code::FindingCode::ALL.iter().map(|code| code.as_str());
    let mut declared: Vec<_> = declared.collect();
    declared.dedup();
    assert_eq!(explained, declared);
}
