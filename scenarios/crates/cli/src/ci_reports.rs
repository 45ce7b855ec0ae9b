//! The files that `run` and `sweep` write for CI.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use rehearsal::ScenarioError;
use reports::sweep::SweepSummary;

use crate::diagnostics::write_file;

#[derive(Args, Clone, Debug)]
pub struct CiReportArgs {
    /// Write the result as a JUnit report
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    junit: Option<PathBuf>,
    /// Write the result as Markdown, for a pull request or a job summary
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    markdown: Option<PathBuf>,
}

impl CiReportArgs {
    pub fn is_given(&self) -> bool {
        self.junit.is_some() || self.markdown.is_some()
    }

    /// Empties the files, so that no earlier result stays if this command ends with an error.
    pub fn clear(&self) -> Result<(), ScenarioError> {
        self.junit.iter().chain(&self.markdown).try_for_each(|path| write_file(path, ""))
    }

    pub fn write(&self, summary: &SweepSummary) -> Result<(), ScenarioError> {
        if let Some(path) = &self.junit {
            write_file(path, &summary.junit())?;
        }
        if let Some(path) = &self.markdown {
            write_file(path, &summary.markdown())?;
        }
        Ok(())
    }
}
