//! The output of `--json`: one object per line on stdout, for results and errors alike.
//!
//! Every object has a `type` and a `schema_version`, and all times are in seconds.
//! `output.schema.json` describes each type.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

/// Incremented when a key is removed or changes its meaning, but not when a key is added.
const SCHEMA_VERSION: u32 = 2;

/// The JSON Schema of every line.
pub const SCHEMA: &str = include_str!("../output.schema.json");

static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// The value of the `type` key.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectType {
    Diagnostic,
    Run,
    SkippedRun,
    Sweep,
    Counterexample,
    Test,
    WhatIf,
    FaultTolerance,
    FaultToleranceComparison,
    FaultToleranceGate,
    Plan,
    Cluster,
    Explanation,
    Log,
    Request,
    Metric,
    ClusterState,
    Alerts,
    Definition,
    Shrink,
    Confirm,
    Accept,
    LibraryScenario,
    Lesson,
    Puzzle,
    LocalCluster,
    Nodes,
}

/// Makes this process report errors as JSON.
pub fn enable() {
    IS_ENABLED.store(true, Ordering::Relaxed);
}

pub fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Relaxed)
}

/// Formats one line of output, with its line break. `content` must serialise as an object.
pub fn line(object_type: ObjectType, content: &impl Serialize) -> String {
    #[derive(Serialize)]
    struct Line<'a, T> {
        #[serde(rename = "type")]
        object_type: ObjectType,
        schema_version: u32,
        #[serde(flatten)]
        content: &'a T,
    }
    let line = Line { object_type, schema_version: SCHEMA_VERSION, content };
    serde_json::to_string(&line).expect("the content is an object with string keys") + "\n"
}
