//! The explanations of all diagnostic codes, for `rehearsal explain`.
//!
//! `E` and `W` codes are errors and warnings about scenario files. `Y` (YAML), `N` (network), `Z`
//! (ZooKeeper), `K` (Kafka), `V` (versions) and `F` (files) are findings about cluster files. The
//! explanations are in `codes/*.md`, one section per [`DiagnosticCode`], each with a wrong and a
//! right example. Tests run every scenario example.

#[cfg(test)]
mod tests;

use report::diagnostic_code::DiagnosticCode;

use crate::nearest::nearest_names;

const PAGES: [&str; 10] = [
    include_str!("codes/keys.md"),
    include_str!("codes/words.md"),
    include_str!("codes/names.md"),
    include_str!("codes/steps.md"),
    include_str!("codes/expectations.md"),
    include_str!("codes/warnings.md"),
    include_str!("codes/layout.md"),
    include_str!("codes/network.md"),
    include_str!("codes/zookeeper.md"),
    include_str!("codes/kafka.md"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The code, such as `E0107` or `Z01`.
    pub code: DiagnosticCode,
    /// `error`, `warning`, `information`, or several of them.
    pub severity: &'static str,
    /// A short description of the problem.
    pub title: &'static str,
    /// The explanation, in paragraphs.
    pub explanation: &'static str,
    /// An example that breaks the rule.
    pub wrong: &'static str,
    /// The corrected example.
    pub right: &'static str,
}

/// All rules: scenario rules first, then cluster file rules.
pub fn all_rules() -> impl Iterator<Item = Rule> {
    PAGES.into_iter().flat_map(sections).filter_map(parse_rule)
}

/// Suggestions for an unknown code.
pub fn similar_codes(code: &str) -> Vec<&'static str> {
    let code = code.trim().to_uppercase();
    nearest_names(&code, all_rules().map(|rule| rule.code.as_str()))
}

fn sections(page: &'static str) -> impl Iterator<Item = &'static str> {
    page.split("\n## ").skip(1)
}

/// Parses `E0107 error: title`, an empty line, paragraphs, `Wrong:` and `Right:` with indented
/// examples.
fn parse_rule(section: &'static str) -> Option<Rule> {
    let (head, body) = section.split_once('\n')?;
    let (code, head) = head.split_once(' ')?;
    let code = DiagnosticCode::all().find(|known| known.as_str() == code)?;
    let (severity, title) = head.split_once(": ")?;
    let (explanation, examples) = body.split_once("\nWrong:\n")?;
    let (wrong, right) = examples.split_once("\nRight:\n")?;
    let explanation = explanation.trim();
    let title = title.trim();
    let wrong = wrong.trim_matches('\n').trim_end();
    let right = right.trim_matches('\n').trim_end();
    Some(Rule { code, severity, title, explanation, wrong, right })
}
