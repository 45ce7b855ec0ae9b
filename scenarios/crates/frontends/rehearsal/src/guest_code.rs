//! The code of a test's guests. `no_guest_code.rs` replaces this file without the feature `guests`.

use std::sync::Arc;
use std::time::Duration;

pub(crate) use ::guest::Journal;
use ::guest::{Programs, Role};
use runner::{Engine, Guests};

#[derive(Clone, Debug, Default)]
pub(crate) struct GuestCode(pub Programs);

impl GuestCode {
    /// `None` if the test has no such code.
    pub fn engine(&self) -> Option<Engine> {
        if self.0.is_empty() {
            return None;
        }
        Some(Engine::MODEL.with_user_code(Guests(Arc::new(self.0.clone()))))
    }

    pub fn servers(&self) -> Vec<String> {
        self.0.names(Role::Server).cloned().collect()
    }

    pub fn clients(&self) -> Vec<String> {
        self.0.names(Role::Client).cloned().collect()
    }

    /// When the last guest client finished in this thread's run.
    pub fn clients_finished_at(&self) -> Option<Duration> {
        self.0.names(Role::Client).filter_map(|name| ::guest::finished_at(name)).max()
    }
}
