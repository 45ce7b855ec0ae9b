//! The findings of a plan, grouped by their effect on the verdict.

use serde::Serialize;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Findings {
    /// Problems to fix before the operation starts. The verdict is FAIL.
    pub blockers: Vec<String>,
    /// Data that a new setting deletes by design. The verdict is FAIL.
    pub data_loss: Vec<String>,
    /// Missing inputs and effects that are not simulated. The verdict is at best INCONCLUSIVE.
    pub inconclusive: Vec<String>,
    /// Facts about the operation that do not affect the verdict.
    pub remarks: Vec<String>,
    /// The assumptions and limitations of the analysis.
    pub notes: Vec<String>,
}
