//! Accessors for the timeline and the HTML report data of a [`Run`]. They are functions rather than
//! methods, to keep them out of the public API of the `rehearsal` crate.

use locales::Phrase;

use crate::recording::Recording;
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

/// The localisable description of an outage symptom, for the timeline.
pub fn symptom_phrase(symptom: crate::outage::Symptom) -> Phrase {
    symptom.phrase()
}
