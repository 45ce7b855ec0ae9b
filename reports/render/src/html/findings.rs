//! The top of the page: what broke, for whom, why, and what would have helped. The words are those
//! of the terminal.

use report::run::{Run, Verdict};
use report::style::{group_digits, pluralize};

use crate::{headline, text};

pub struct Findings {
    pub headline: String,
    /// Questions with their answers.
    pub answers: Vec<(&'static str, String)>,
}

pub fn findings(run: &Run) -> Findings {
    let mut answers = Vec::new();
    if !run.inconclusive_reasons.is_empty() {
        let reasons: Vec<_> = run.inconclusive_reasons.iter().map(ToString::to_string).collect();
        let reasons = reasons.join("; ");
        answers.push(("What could not be judged", format!("{reasons}.")));
    }
    for (label, text) in run.application.iter().flat_map(|it| it.facts()) {
        answers.push(("The application", sentence(&format!("{label}: {text}"))));
    }
    let missing = text::missing_records(run);
    if !missing.is_empty() {
        answers.push(("Records that did not arrive", format!("{}.", missing.join(", "))));
    }
    let skipping = run.readers.iter().filter(|reader| reader.skipped > 0);
    answers.extend(skipping.take(1).map(|it| ("What was skipped", text::reader_summary(it) + ".")));
    for loss in run.losses.iter().filter(|loss| loss.records > 0) {
        let topic = &loss.topic;
        let records = group_digits(loss.records);
        let rule = &loss.allowed_by;
        answers.push(("What was lost", format!("{records} records of {topic}, as {rule} allows.")));
    }
    if let Some(diagnosis) = run.main_subject().and_then(|subject| run.diagnosis(subject)) {
        for (label, text) in diagnosis.lines(run) {
            answers.push((label.question(), sentence(&text)));
        }
    }
    for (label, all) in [(text::EXEMPTED, &run.exemptions), (text::SUSPENDED, &run.suspensions)] {
        let sentences = text::suspensions(all, false).into_iter();
        answers.extend(sentences.map(|sentence| (label, format!("{sentence}."))));
    }
    Findings { headline: headline(run), answers }
}

/// With a capital letter, unless it begins with the name of a setting.
fn sentence(text: &str) -> String {
    let first_word = text.split([' ', ':']).next().unwrap_or_default();
    let mut sentence = format!("{text}.");
    if !first_word.is_empty() && first_word.bytes().all(|it| it.is_ascii_lowercase()) {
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
    } else if let Some(violation) = run.violations.iter().find(|it| !is_expectation(&it.check)) {
        sentences.push(format!("A guarantee was broken: {}.", violation.message));
    } else if !run.violations.is_empty() {
        sentences.push("The run did not go as the scenario expects.".to_owned());
    }
    if !run.impact.lost_old_data.is_empty() {
        sentences.push("Data from before the run was lost.".to_owned());
    }
    let never_arrived = run.impact.never_stored.values().sum();
    if never_arrived > 0 {
        let records = pluralize(never_arrived, "record", "records");
        sentences.push(format!("With acks=0, {records} never reached the log."));
    }
    if skipped > 0 {
        sentences.push(format!("Readers skipped {}.", pluralize(skipped, "record", "records")));
    }
    sentences.extend(headline::interruptions(run));
    if sentences.is_empty() && run.verdict == Verdict::Pass {
        sentences.extend(run.application.iter().map(|it| sentence(&it.summary)));
    }
    if sentences.is_empty() && text::missing_records(run).is_empty() {
        let noticed =
            if run.clients.is_empty() { "Nothing failed." } else { "Clients noticed nothing." };
        sentences.push(noticed.to_owned());
    }
    let has_producers =
        run.clients.iter().any(|client| client.counts_records && client.offered > 0);
    let has_lost = lost > 0 || never_arrived > 0 || run.losses.iter().any(|loss| loss.records > 0);
    if has_producers && !has_lost && run.main_violation().is_none() {
        sentences.push("No acknowledged record was lost.".to_owned());
    }
    sentences.join(" ")
}

/// Whether a violation is about the scenario and not about a guarantee of Kafka or ZooKeeper.
pub fn is_expectation(check: &str) -> bool {
    ["expect", "outage", "recovery", "data-loss", "guest"].contains(&check)
}
