//! `cargo xtask`: the maintenance tasks of this repository.

mod benchmarks;
mod command;
mod costs;
mod coverage;
mod defects;
mod real_kafka;
mod real_snapshot;
mod record;
mod record_metrics;
mod usage;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;

use command::{ScriptArgs, build_rehearsal};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Maintenance tasks. CONTRIBUTING.md says what each task requires.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Measure and write the tables of docs/explanation/benchmarks.md; use an idle machine
    Benchmarks(benchmarks::BenchmarksArgs),
    /// Compare instructions and peak memory with their budgets
    Costs,
    /// Verify that every injected bug is detected, and write tests/injected-bugs.md
    Defects(defects::DefectsArgs),
    /// Measure the line coverage of the protocol crates under the default sweeps
    Coverage(coverage::CoverageArgs),
    /// Run scenarios on real Kafka and replace their recordings
    Record {
        /// Files in tests/corpus/real/recordings, with or without the extension [default: all]
        names: Vec<String>,
    },
    /// Read real Kafka's gauges over JMX in the scenarios of tests/corpus/metrics, and replace
    /// their recordings
    RecordMetrics {
        /// Recordings, such as leader-killed.4.4.0-kraft [default: all]
        names: Vec<String>,
    },
    /// Test `snapshot` and `what-if` against real Kafka with TLS and SASL
    RealSnapshot {
        #[arg(default_value = "4.4.0")]
        kafka_version: String,
    },
    /// Start a real Kafka cluster; used by `clients differential`
    RealKafka {
        /// The [cluster] section of a scenario, as TOML text
        cluster: String,
    },
    /// Download a Kafka release and print its class path; used by `runbooks`
    KafkaClasspath { kafka_version: String },
    /// Check the Apache engine: replay, clean-up, known issues and agreement with the model
    Apache(ScriptArgs),
    /// Execute the runbooks of `rehearsal plan` against real Kafka
    Runbooks(ScriptArgs),
    /// Test `rehearsal up` with real client libraries
    Clients(ScriptArgs),
    /// Test `rehearsal test` with the example applications in scenarios/applications
    Applications(ScriptArgs),
    /// Generate broker/kafka-wire/src/messages.rs from two kafka-clients jars
    GenerateMessages(ScriptArgs),
    /// Build the static site
    Site(ScriptArgs),
    /// Regenerate the screenshots in docs/pictures
    Pictures(ScriptArgs),
}

fn main() -> Result<ExitCode> {
    match Task::parse() {
        Task::Benchmarks(args) => benchmarks::main(args)?,
        Task::Costs => return costs::main(),
        Task::Defects(args) => return Ok(defects::main(args)),
        Task::Coverage(args) => coverage::main(&args)?,
        Task::Record { names } => record::main(&names)?,
        Task::RecordMetrics { names } => record_metrics::main(&names)?,
        Task::RealSnapshot { kafka_version } => {
            real_snapshot::main(build_rehearsal(&tests::root())?, &kafka_version);
        }
        Task::RealKafka { cluster } => real_kafka::main(&cluster),
        Task::KafkaClasspath { kafka_version } => real_kafka::print_classpath(&kafka_version),
        Task::Apache(args) => return args.run("tests/apache/run"),
        Task::Runbooks(args) => return args.run("tests/runbooks/run"),
        Task::Clients(args) => return args.run("tests/clients/run"),
        Task::Applications(args) => return args.run("scenarios/applications/run"),
        Task::GenerateMessages(args) => return args.run("broker/kafka-wire/generate-messages"),
        Task::Site(args) => return args.run_node("site.mjs"),
        Task::Pictures(args) => return args.run_node("pictures.mjs"),
    }
    Ok(ExitCode::SUCCESS)
}
