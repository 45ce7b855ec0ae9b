//! Decides whether a cluster's files are correct enough to be analysed.

use report::inspect::Finding;

use crate::source::SourceCluster;

/// The errors that `rehearsal check` finds in a cluster's files. Every front end reports them in
/// place of an analysis, which would describe a cluster that nobody wants.
#[derive(Debug)]
pub struct FileErrors<'a>(pub Vec<&'a Finding>);

impl<'a> FileErrors<'a> {
    /// Returns `None` if the cluster can be analysed.
    pub fn of(source: &'a SourceCluster) -> Option<Self> {
        let errors = Vec::from_iter(source.cluster.errors());
        if errors.is_empty() { None } else { Some(Self(errors)) }
    }
}
