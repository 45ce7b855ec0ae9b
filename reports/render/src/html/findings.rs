//! The summary at the top of the HTML report: impact, cause and mitigations. It uses the same
//! wording as the terminal report.

use report::rule::Rule;
use report::run::Run;

use crate::diagnosis_rows::{CAUSE, cause_rows, mitigation_rows};
use crate::impact_rows::main_impact_rows;
use crate::rows::Row;
use crate::text;

/// The maximum number of rows of each kind. The timeline shows the rest.
const ROWS_MAX: usize = 8;

pub struct Findings {
    pub headline: String,
    /// The labelled fields below the headline.
    pub fields: Vec<(&'static str, String)>,
}

pub fn findings(run: &Run) -> Findings {
    let mut fields = Vec::new();
    let reasons = text::inconclusive_reasons(run);
    if !reasons.is_empty() {
        let reasons: Vec<_> = reasons.iter().map(ToString::to_string).collect();
        let reasons = reasons.join("; ");
        fields.push((text::INCONCLUSIVE, format!("{reasons}.")));
    }
    fields.extend(run.warnings.iter().map(|warning| ("Warning", format!("{warning}."))));
    for (label, text) in run.application.iter().flat_map(|application| application.facts()) {
        fields.push(("Application", sentence(&format!("{label}: {text}"))));
    }

    let (mut impact, omitted) = main_impact_rows(run, ROWS_MAX);
    if omitted > 0 {
        impact.push(Row::new("", format!("and {omitted} more (--verbose)")));
    }
    for (title, rows) in [
        ("Impact", impact),
        (CAUSE, cause_rows(run, &run.diagnoses, ROWS_MAX)),
        ("Verified mitigation", mitigation_rows(run, &run.diagnoses, ROWS_MAX)),
    ] {
        for Row { label, text } in rows {
            let separator = if label.is_empty() { "" } else { ": " };
            fields.push((title, format!("{label}{separator}{text}")));
        }
    }

    if let Some(held) = text::held(run) {
        fields.push(("Held", held));
    }
    for (label, lines) in text::exemption_sections(run, false) {
        fields.extend(lines.iter().map(|line| (label, format!("{line}."))));
    }
    Findings { headline: headline(run), fields }
}

/// Adds a full stop, and capitalises the text unless it starts with a setting name.
fn sentence(text: &str) -> String {
    let first_word = text.split([' ', ':']).next().unwrap_or_default();
    let mut sentence = format!("{text}.");
    if !first_word.is_empty() && first_word.bytes().all(|byte| byte.is_ascii_lowercase()) {
        sentence[..1].make_ascii_uppercase();
    }
    sentence
}

fn headline(run: &Run) -> String {
    let mut sentences = Vec::new();
    if run.impact.lost_records() > 0 || run.guest_failure().is_some() {
        // The loss or the guest's failure leads the headline.
    } else if let Some(violation) =
        run.violations.iter().find(|violation| !is_expectation(violation.invariant))
    {
        sentences.push(format!("Invariant violated: {}.", violation.message));
    } else if !run.violations.is_empty() {
        sentences.push("The run did not meet the scenario's expectations.".to_owned());
    }

    sentences.push(crate::headline::headline(run));
    if run.verdict.is_pass()
        && let Some(application) = &run.application
    {
        sentences.push(sentence(&application.summary));
    }
    sentences.retain(|sentence| !sentence.is_empty());
    sentences.join(" ")
}

/// Whether a violation concerns a scenario expectation rather than a Kafka or ZooKeeper guarantee.
pub fn is_expectation(rule: Rule) -> bool {
    rule.is_expectation() || rule == Rule::Recovery
}
