//! Tests for the rule explanations. The scenario language's tests run the scenario examples.

use super::{all_rules, similar_codes};
use machine::SortedMap;
use report::diagnostic_code::DiagnosticCode;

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
fn similar_codes_are_suggested() {
    assert_eq!(similar_codes("Z91"), ["Z01", "Z11"]);
}

#[test]
fn every_code_is_explained() {
    for code in DiagnosticCode::all() {
        // Two kinds share the code V01.
        assert!(all_rules().any(|rule| rule.code == code.as_str()), "{code} is not explained");
    }
}
