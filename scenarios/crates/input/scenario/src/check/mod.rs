//! Checks a whole scenario against its cluster: errors in `validation`, and warnings in `lint`.

pub(crate) mod directory;
pub(crate) mod group_members;
pub(crate) mod lint;
pub(crate) mod names;
pub(crate) mod references;
pub(crate) mod settings;
pub(crate) mod step_times;
pub(crate) mod time_checks;
pub(crate) mod validation;
