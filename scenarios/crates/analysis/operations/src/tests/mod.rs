//! Checks plans against `what-if`, arithmetic and full simulations, and checks the runbook of each
//! platform.

mod durability;
mod platforms;
mod properties;

use std::path::Path;

use import::Source;
use report::style::Style;
use what_if::SourceCluster;

use crate::error::PlanError;
use crate::{OperationReport, PlanOptions, PlanRequest};

fn source(files: &[(&str, &str)]) -> SourceCluster {
    let file =
        |(name, text): &(&str, &str)| Source { name: name.to_string(), text: text.to_string() };
    what_if::source_of_files(&Vec::from_iter(files.iter().map(file))).expect("the files are valid")
}

fn options() -> PlanOptions<'static> {
    PlanOptions {
        tool: None,
        injects_failures: false,
        has_persistent_storage: false,
        catch_up_time: None,
        dns_cache: None,
        kafka_version: None,
        capacity: what_if::CapacityInputs::default(),
        throttle: None,
        seed: 1,
        directory: Path::new("."),
        on_progress: &|_, _| {},
    }
}

fn try_plan(source: &SourceCluster, request: &PlanRequest) -> Result<OperationReport, PlanError> {
    crate::rehearse(source, request, &options())
}

fn plan(source: &SourceCluster, request: &PlanRequest) -> OperationReport {
    try_plan(source, request).expect("the request applies to the cluster")
}

fn set(key: &str, value: &str) -> PlanRequest {
    PlanRequest::Set(vec![(key.to_owned(), value.to_owned())])
}

fn upgrade(version: &str) -> PlanRequest {
    PlanRequest::Upgrade(version.parse().expect("the version is valid"))
}

/// Everything that a user reads: the terminal output, the runbook and its setup script.
fn all_text(report: &OperationReport) -> String {
    let terminal = report.to_text(&Style::default());
    let script = report.runbook.setup_script.as_deref().unwrap_or_default();
    format!("{terminal}\n{}\n{script}", report.to_markdown())
}
