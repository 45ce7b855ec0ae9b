//! Identifies the code that a run on the Apache engine executed.

use std::fmt;

use serde::Serialize;

use crate::not_simulated::NotSimulated;
use crate::rule::Rule;

/// Everything besides the scenario and the seed that a replay on the Apache engine depends on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ApacheBuild {
    /// The release with which the cluster starts, such as `4.4.0`.
    pub kafka: String,
    /// The releases of all processes that have started, such as `Kafka 3.9.2` and
    /// `ZooKeeper 3.8.4`. Empty before a run.
    pub releases: Vec<String>,
    /// A checksum of that release's jars, any patched jars and the scenario's `jars`, as
    /// 8 hex digits.
    pub jars: String,
    /// Whether some classes were replaced with `--jars`.
    #[serde(rename = "patched")]
    pub is_patched: bool,
    /// The JDK's `java.runtime.version`.
    pub java: String,
    /// Whether each process started a new JVM, instead of copying a warmed-up one.
    #[serde(rename = "cold_start")]
    pub is_cold_start: bool,
}

impl ApacheBuild {
    /// Whether both have the same initial release, JDK and options.
    pub fn starts_like(&self, other: &Self) -> bool {
        *self == Self { releases: self.releases.clone(), ..other.clone() }
    }

    /// Whether a limit of the model does not apply to this code.
    pub fn simulates(&self, limit: &NotSimulated) -> bool {
        use NotSimulated::*;
        match limit {
            // The engine adds its own warning if it runs another version than the stated one.
            Version { .. }
            | ReplicationThrottles { .. }
            | SeveralLogDirs { .. }
            | ClientQuotas { .. }
            | IgnoredSettings { .. }
            | JavaClientProperties { .. }
            | OtherFeatures => true,
            _ => limit.needs_apache_engine(),
        }
    }
}

impl fmt::Display for ApacheBuild {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kafka, releases, jars, is_patched, java, is_cold_start } = self;
        let code = if releases.is_empty() { format!("Kafka {kafka}") } else { releases.join(", ") };
        let patched = if *is_patched { "patched " } else { "" };
        let start = if *is_cold_start { ", cold start" } else { "" };
        write!(f, "Apache {code}, {patched}jars {jars}, Java {java}{start}")
    }
}

/// The consequences of instrumenting Apache's classes for `stall-threads`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Instrumentation {
    /// How often a thread was stalled.
    pub stalls: u64,
    /// The invariants that were not evaluated, because stalls make them unsound.
    pub unsound_invariants: Vec<Rule>,
}
