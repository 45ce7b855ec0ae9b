//! Access to the recordings in a [`Run`]: the timeline and the data of the HTML report. These are
//! functions and not methods, so that they are not part of the API of the crate `rehearsal`.

use locales::Phrase;

use crate::run::Run;
use crate::story::Story;
use crate::timeline::Timeline;

pub fn timeline(run: &Run) -> &Timeline {
    &run.timeline
}

pub fn timeline_mut(run: &mut Run) -> &mut Timeline {
    &mut run.timeline
}

/// What the HTML report shows, if it was recorded.
pub fn story(run: &Run) -> Option<&Story> {
    run.story.as_deref()
}

pub fn story_mut(run: &mut Run) -> &mut Option<Box<Story>> {
    &mut run.story
}

/// What a client notices during an outage, for the timeline.
pub fn symptom_phrase(symptom: crate::outage::Symptom) -> Phrase {
    symptom.phrase()
}
