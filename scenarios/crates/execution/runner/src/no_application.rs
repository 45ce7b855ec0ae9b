//! Replaces the `application` crate in builds without the feature `application`. The types with
//! methods have no values, so those methods are never called.

use std::convert::Infallible;

use history::{History, NodeEvent};
use machine::{Context, Input, Instant, Scrape};
use scenario::application::Application;

/// Empty, because only a run with an application can be cancelled.
#[derive(Clone, Default)]
pub struct Cancellation {}

/// A process of an application, which this build cannot start.
pub struct Bridge(Infallible);

impl Bridge {
    pub(crate) fn handle(&mut self, _: Input, _: &mut Context<'_, NodeEvent>) {
        match self.0 {}
    }

    pub(crate) fn wake_at(&self) -> Option<Instant> {
        match self.0 {}
    }

    pub(crate) fn pause(&self) {
        match self.0 {}
    }

    pub(crate) fn resume(&self) {
        match self.0 {}
    }
}

pub(crate) struct RunSetup {
    pub application: Application,
    pub never: Infallible,
}

impl RunSetup {
    pub fn is_result_topic(&self, _: &str) -> bool {
        match self.never {}
    }

    pub fn uses_topic(&self, _: &str) -> bool {
        match self.never {}
    }

    pub fn scrape(&self, _: &History) -> Scrape {
        match self.never {}
    }
}
