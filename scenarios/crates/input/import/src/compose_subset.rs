//! The boundary of the subset of Compose that is evaluated.

use cluster::Fact;

use crate::importer::{FindingPlace, Importer};

/// Records that the project uses a part of Compose that is not evaluated here. It could change any
/// setting.
pub(super) fn outside_subset(importer: &mut Importer<'_>, place: &impl FindingPlace, what: &str) {
    let message = format!("{what} is not evaluated, and may change any setting");
    importer.unknown(Fact::Settings, place, message, "pass the output of `docker compose config`");
}
