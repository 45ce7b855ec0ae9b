//! The limit on how far input files may expand through variables, templates, aliases and references
//! to other files. Without it, a few lines can describe more text than fits in memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

pub(super) const EXPANSION_BYTES_MAX: usize = 64 << 20;
/// The cost of a value besides its text, so that expanding many empty values is limited too.
pub(super) const VALUE_BYTES: usize = 64;

/// The bytes that one import has expanded so far. Clones share the count.
#[derive(Clone, Debug, Default)]
pub(super) struct Expansion(Arc<AtomicUsize>);

impl Expansion {
    /// Counts one value of this length, and returns whether it fits. Once a value does not fit,
    /// none does and the import fails, so the caller may continue with any placeholder.
    #[must_use]
    pub fn admit(&self, bytes: usize) -> bool {
        if !self.is_exceeded() {
            self.0.fetch_add(VALUE_BYTES + bytes.min(EXPANSION_BYTES_MAX), Ordering::Relaxed);
        }
        !self.is_exceeded()
    }

    pub fn is_exceeded(&self) -> bool {
        self.0.load(Ordering::Relaxed) > EXPANSION_BYTES_MAX
    }
}
