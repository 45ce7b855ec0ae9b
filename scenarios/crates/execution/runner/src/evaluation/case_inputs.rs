//! The part of a case that only the evaluation of its run needs.

use report::verdict::Finding;

use super::saved_run::Original;

/// What the verdict must cover besides the events of the run.
#[derive(Clone, Default)]
pub(crate) struct CaseInputs {
    pub findings: Vec<Finding>,
    pub warnings: Vec<String>,
    /// Set if the run is the replay of a saved run.
    pub original: Option<Original>,
}
