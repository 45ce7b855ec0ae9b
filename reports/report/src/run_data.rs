//! Accessors for the timeline and the HTML report data of a [`Run`]. They are functions rather than
//! methods, to keep them out of the public API of the `rehearsal` crate.

use locales::{Message, Phrase};

use crate::metrics::Metrics;
use crate::recording::Recording;
use crate::requests::RequestLog;
use crate::run::Run;
use crate::timeline::Timeline;

pub fn timeline(run: &Run) -> &Timeline {
    &run.timeline
}

pub fn timeline_mut(run: &mut Run) -> &mut Timeline {
    &mut run.timeline
}

/// The data for the HTML report, if it was recorded.
pub fn recording(run: &Run) -> Option<&Recording> {
    run.recording.as_deref()
}

pub fn recording_mut(run: &mut Run) -> &mut Option<Box<Recording>> {
    &mut run.recording
}

/// The run's metrics, if they were scraped.
pub fn metrics(run: &Run) -> Option<&Metrics> {
    run.metrics.as_deref()
}

pub fn metrics_mut(run: &mut Run) -> &mut Option<Box<Metrics>> {
    &mut run.metrics
}

/// The run's requests, if they were recorded.
pub fn requests(run: &Run) -> Option<&RequestLog> {
    run.requests.as_deref()
}

pub fn requests_mut(run: &mut Run) -> &mut Option<Box<RequestLog>> {
    &mut run.requests
}

/// The mitigations of the main outage or violation, each with a recorded run that applies it. Empty
/// unless the run was recorded for the HTML report.
pub fn mitigated_runs(run: &Run) -> &[(String, Run)] {
    &run.mitigated_runs
}

pub fn mitigated_runs_mut(run: &mut Run) -> &mut Vec<(String, Run)> {
    &mut run.mitigated_runs
}

/// The localisable description of an outage symptom, for the timeline.
pub fn symptom_phrase(symptom: crate::outage::Symptom) -> Phrase {
    symptom.phrase()
}

/// The localisable wording of a condition.
pub fn condition_message(condition: &crate::condition::Condition) -> Message {
    condition.message()
}
