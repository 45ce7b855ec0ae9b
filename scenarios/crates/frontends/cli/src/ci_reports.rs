//! The JUnit and Markdown reports that commands write for CI.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use render::sweep;
use report::batch::Batch;

use crate::error::OutputError;
use crate::output::{Kind, OutputTarget, Outputs};

#[derive(Args, Clone, Debug)]
pub struct JUnitArgs {
    /// Write a JUnit XML report
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    junit: Option<PathBuf>,
}

impl JUnitArgs {
    /// Validates the output path and truncates any previous report; see [`CiReportArgs::open`].
    pub fn open(&self, outputs: &mut Outputs) -> Result<Option<OutputTarget>, OutputError> {
        let junit = outputs.optional(self.junit.as_deref(), Kind::JUnit)?;
        if let Some(junit) = &junit {
            junit.clear()?;
        }
        Ok(junit)
    }
}

#[derive(Args, Clone, Debug)]
pub struct CiReportArgs {
    #[command(flatten)]
    junit: JUnitArgs,
    /// Write a Markdown report for a pull request or CI job summary
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    markdown: Option<PathBuf>,
}

impl CiReportArgs {
    /// Validates the output paths and truncates any previous reports, so that no stale result
    /// remains if the command fails. Call this even if the inputs could not be loaded.
    pub fn open(&self, outputs: &mut Outputs) -> Result<CiReports, OutputError> {
        CiReports::open(&self.junit, self.markdown.as_deref(), outputs)
    }
}

pub struct CiReports {
    pub junit: Option<OutputTarget>,
    pub markdown: Option<OutputTarget>,
}

impl CiReports {
    /// See [`CiReportArgs::open`].
    pub fn open(
        junit: &JUnitArgs,
        markdown: Option<&Path>,
        outputs: &mut Outputs,
    ) -> Result<Self, OutputError> {
        let junit = junit.open(outputs)?;
        let markdown = outputs.optional(markdown, Kind::Markdown)?;
        if let Some(markdown) = &markdown {
            markdown.clear()?;
        }
        Ok(Self { junit, markdown })
    }

    pub fn write(&self, batch: &Batch) -> Result<(), OutputError> {
        if let Some(junit) = &self.junit {
            junit.write(sweep::junit(batch))?;
        }
        if let Some(markdown) = &self.markdown {
            markdown.write(sweep::markdown(batch))?;
        }
        Ok(())
    }
}
