//! The summary at the top of the HTML report: impact, cause and mitigations. It uses the same
//! wording as the terminal report.

use report::run::{Run, Verdict};
use report::style::{group_digits, pluralize};

use crate::{headline, text};

pub struct Findings {
    pub headline: String,
    /// The labelled fields below the headline.
    pub fields: Vec<(&'static str, String)>,
}

pub fn findings(run: &Run) -> Findings {
    let mut fields = Vec::new();
    if !run.inconclusive_reasons.is_empty() {
        let reasons: Vec<_> = run.inconclusive_reasons.iter().map(ToString::to_string).collect();
        let reasons = reasons.join("; ");
        fields.push((text::INCONCLUSIVE, format!("{reasons}.")));
    }
    for (label, text) in run.application.iter().flat_map(|application| application.facts()) {
        fields.push(("Application", sentence(&format!("{label}: {text}"))));
    }
    let missing = text::missing_records(run);
    if !missing.is_empty() {
        fields.push(("Delivery problems", format!("{}.", missing.join(", "))));
    }
    let skipping = run.readers.iter().filter(|reader| reader.skipped > 0);
    fields.extend(
        skipping.take(1).map(|reader| ("Skipped records", text::reader_summary(reader) + ".")),
    );
    for loss in run.losses.iter().filter(|loss| loss.records > 0) {
        let topic = &loss.topic;
        let records = group_digits(loss.records);
        let rule = &loss.allowed_by;
        fields.push((
            "Data loss",
            format!("{topic} lost {records} records (allowed by rule {rule})."),
        ));
    }
    if let Some(diagnosis) = run.main_subject().and_then(|subject| run.diagnosis(subject)) {
        for (label, text) in diagnosis.lines(run) {
            fields.push((label.title(), sentence(&text)));
        }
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
    let lost = run.impact.lost_records();
    let skipped = run.impact.skipped;
    let mut sentences = Vec::new();
    if lost > 0 {
        let records = pluralize(lost, "acknowledged record was", "acknowledged records were");
        sentences.push(format!("{records} lost."));
    } else if let Some(violation) =
        run.violations.iter().find(|violation| !is_expectation(&violation.invariant))
    {
        sentences.push(format!("Invariant violated: {}.", violation.message));
    } else if !run.violations.is_empty() {
        sentences.push("The run did not meet the scenario's expectations.".to_owned());
    }
    if !run.impact.lost_old_data.is_empty() {
        sentences.push("Pre-existing data was lost.".to_owned());
    }
    let never_arrived = run.impact.never_stored.values().sum();
    if never_arrived > 0 {
        let records = pluralize(never_arrived, "record", "records");
        sentences.push(format!("With acks=0, {records} never reached the log."));
    }
    if skipped > 0 {
        sentences.push(format!("Consumers skipped {}.", pluralize(skipped, "record", "records")));
    }
    sentences.extend(headline::outages(run));
    if sentences.is_empty() && run.verdict == Verdict::Pass {
        sentences.extend(run.application.iter().map(|application| sentence(&application.summary)));
    }
    if sentences.is_empty() && text::missing_records(run).is_empty() {
        let summary =
            if run.clients.is_empty() { "Nothing failed." } else { "Clients saw no outages." };
        sentences.push(summary.to_owned());
    }
    let has_producers =
        run.clients.iter().any(|client| client.counts_records && client.offered > 0);
    let has_lost = lost > 0 || never_arrived > 0 || run.losses.iter().any(|loss| loss.records > 0);
    if has_producers && !has_lost && run.main_violation().is_none() {
        sentences.push("No acknowledged records were lost.".to_owned());
    }
    sentences.join(" ")
}

/// Whether a violation concerns a scenario expectation rather than a Kafka or ZooKeeper guarantee.
pub fn is_expectation(invariant: &str) -> bool {
    ["expect", "outage", "recovery", "data-loss", "guest"].contains(&invariant)
}
