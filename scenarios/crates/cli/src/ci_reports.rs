//! The files that `run` and `sweep` write for CI.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use render::sweep::SweepSummary;
use scenario::ScenarioError;

use crate::output::{Destination, Kind, Outputs};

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

    /// Validates the files, and empties earlier reports in them, so that no earlier result stays if
    /// this command ends with an error. Call it even if the inputs could not be loaded.
    pub fn open(&self, outputs: &mut Outputs) -> Result<CiReports, ScenarioError> {
        let junit = outputs.optional(self.junit.as_deref(), Kind::JUnit)?;
        let markdown = outputs.optional(self.markdown.as_deref(), Kind::Markdown)?;
        junit.iter().chain(&markdown).try_for_each(Destination::clear)?;
        Ok(CiReports { junit, markdown })
    }
}

pub struct CiReports {
    junit: Option<Destination>,
    pub markdown: Option<Destination>,
}

impl CiReports {
    pub fn write(&self, summary: &SweepSummary) -> Result<(), ScenarioError> {
        if let Some(junit) = &self.junit {
            junit.write(summary.junit())?;
        }
        if let Some(markdown) = &self.markdown {
            markdown.write(summary.markdown())?;
        }
        Ok(())
    }
}
