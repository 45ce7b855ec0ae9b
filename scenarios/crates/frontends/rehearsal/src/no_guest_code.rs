//! Replaces `guest_code.rs` without the feature `guests`.

use std::time::Duration;

use machine::Instant;
use runner::Engine;

#[derive(Clone, Debug, Default)]
pub(crate) struct GuestCode {}

impl GuestCode {
    pub fn engine(&self) -> Option<Engine> {
        None
    }

    pub fn servers(&self) -> Vec<String> {
        Vec::new()
    }

    pub fn clients(&self) -> Vec<String> {
        Vec::new()
    }

    pub fn clients_finished_at(&self) -> Option<Duration> {
        None
    }
}

pub(crate) struct Journal;

impl Journal {
    pub fn record<R>(run: impl FnOnce() -> R) -> (R, Self) {
        (run(), Self)
    }

    pub fn last_actions(&self, _guest: &str, _until: Instant, _count: usize) -> Vec<String> {
        Vec::new()
    }

    pub fn first_difference(&self, _: &Self) -> Option<[String; 2]> {
        None
    }
}
