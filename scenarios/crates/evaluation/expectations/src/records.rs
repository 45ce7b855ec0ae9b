//! Evaluates `no-data-loss` and `no-duplicates`.

use locales::{Message, message};
use machine::Instant;
use report::impact::{Impact, RecordLoss};
use report::run::ExpectationStatus::{Held, NotEvaluated, Violated};
use report::run::{ClientSummary, ExpectationKind};
use scenario::plan::Plan;

use crate::{ExpectationResults, UnmetExpectation};

/// What is known about records beyond the accounts of the built-in clients.
#[derive(Clone, Copy, Debug)]
pub struct RecordActivity {
    /// Whether a user topic has had a committed record from any producer.
    pub has_committed_records: bool,
    /// Whether a `java` client, a tool or a plug-in has sent records.
    pub has_program_records: bool,
    pub has_acks_zero_program_records: bool,
    /// Whether one of them has asked to join a consumer group, or has sent offsets for one.
    pub has_program_groups: bool,
    /// Whether a program or a tool can reach a cluster that is not observed.
    pub has_unobserved_cluster: bool,
}

const UNOBSERVED_CLUSTER: &str = "the records of the other Kafka clusters are not observed; use \
                                  metrics such as `lost(TOPIC)` for the first cluster";

pub fn evaluate(
    plan: &Plan,
    impact: &Impact,
    clients: &[ClientSummary],
    activity: RecordActivity,
    end: Instant,
    results: &mut ExpectationResults,
) {
    if plan.expectations.denies_data_loss {
        let is_untested = has_only_empty_topics(plan, clients, activity);
        evaluate_data_loss(impact, activity, is_untested, end, results);
    }
    if plan.expectations.denies_duplicates {
        evaluate_duplicates(plan, impact, clients, activity, end, results);
    }
}

fn has_records(clients: &[ClientSummary]) -> bool {
    clients.iter().any(|client| client.counts_records && client.acknowledged > 0)
}

/// Whether there are topics or guests, but certainly no records that could be lost.
fn has_only_empty_topics(plan: &Plan, clients: &[ClientSummary], activity: RecordActivity) -> bool {
    let has_guests = plan.has_custom_clients() || activity.has_program_records;
    let has_other_writers =
        plan.application.is_some() || has_guests && activity.has_committed_records;
    (has_guests || !plan.topics.is_empty())
        && plan.topics.iter().all(|topic| topic.sizes.is_empty())
        && !has_other_writers
        && !has_records(clients)
}

fn evaluate_data_loss(
    impact: &Impact,
    activity: RecordActivity,
    is_untested: bool,
    end: Instant,
    results: &mut ExpectationResults,
) {
    let mut losses = Vec::new();
    for RecordLoss { topic, cause, records, .. } in impact.data_losses() {
        let message = message!(
            "topic-lost-records",
            "{topic} lost acknowledged records ({records} in total; cause: {cause})"
        );
        losses.push((cause.as_str(), message));
    }
    for (topic, records) in &impact.never_stored {
        let message = message!(
            "topic-never-stored",
            "{topic} never stored records that were sent with acks=0 ({records} in total)"
        );
        losses.push(("acks=0", message));
    }
    if let Some(text) = impact.lost_old_data_text() {
        losses.push(("old-data", Message::Verbatim(text)));
    }
    if impact.lost_metadata {
        losses.push(("metadata", message!("metadata-lost", "committed metadata was lost")));
    }

    let kind = ExpectationKind::DataLoss;
    let text = "no-data-loss".to_owned();
    match (losses.first(), impact.unknown_loss_text()) {
        (Some((_, message)), _) => results.add(kind, text, Violated, &message.to_string()),
        (None, Some(why)) => results.add(kind, text, NotEvaluated, &why),
        (None, None) if activity.has_acks_zero_program_records => {
            let why = "a program, tool or plug-in used acks=0, and such losses are not observed";
            results.add(kind, text, NotEvaluated, why);
        }
        (None, None) if activity.has_unobserved_cluster => {
            results.add(kind, text, NotEvaluated, UNOBSERVED_CLUSTER);
        }
        (None, None) if is_untested => {
            results.add(kind, text, NotEvaluated, "no client produced a record");
        }
        (None, None) => results.add(kind, text, Held, "nothing was lost"),
    }

    for (reason, message) in losses {
        results.unmet.push(UnmetExpectation { kind, at: end, reason: reason.to_owned(), message });
    }
}

fn evaluate_duplicates(
    plan: &Plan,
    impact: &Impact,
    clients: &[ClientSummary],
    activity: RecordActivity,
    end: Instant,
    results: &mut ExpectationResults,
) {
    let kind = ExpectationKind::Condition;
    let text = "no-duplicates".to_owned();
    let Impact { duplicated, redelivered, .. } = impact;
    if duplicated + redelivered > 0 {
        let why = message!(
            "records-duplicated",
            "records stored twice: {duplicated}; delivered again to a group: {redelivered}"
        );
        results.add_violated(kind, text, end, why);
    } else if !plan.guests.is_empty() {
        let why = "the duplicates of guests are not observed; count them in a `final_check`";
        results.add(kind, text, NotEvaluated, why);
    } else if activity.has_program_records {
        let why = "a program, tool or plug-in sent records, whose duplicates are not observed";
        results.add(kind, text, NotEvaluated, why);
    } else if !plan.java_clients.is_empty() || activity.has_program_groups {
        let why = "redeliveries to programs and tools are not observed; count them in a program";
        results.add(kind, text, NotEvaluated, why);
    } else if plan.application.is_some() {
        let why = "the duplicates of an application are not counted; use its `guarantee`";
        results.add(kind, text, NotEvaluated, why);
    } else if activity.has_unobserved_cluster {
        results.add(kind, text, NotEvaluated, UNOBSERVED_CLUSTER);
    } else if has_records(clients) {
        results.add(kind, text, Held, "no record was duplicated");
    } else {
        results.add(kind, text, NotEvaluated, "no client produced a record");
    }
}
