//! The options that select the engine: the model, or Apache's own code.

use std::path::PathBuf;

use apache::EngineOptions;
use application::ApplicationOptions;
use clap::{Args, ValueEnum, ValueHint};
use cluster::Cluster;
use cluster::shell::quote;
use runner::Engine;
use scenario::Scenario;

use crate::error::CommandError;
use crate::options::RequestedKafka;

/// Names a directory for system call traces. See `cargo xtask apache divergence`.
const TRACE_VARIABLE: &str = "REHEARSAL_SYSCALL_TRACES";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum EngineName {
    /// The built-in model of Kafka, which is fast and needs no Java
    Model,
    /// Apache's own servers and Java clients. Needs x86-64 Linux, a JDK and Maven
    Apache,
}

#[derive(Args, Clone, Debug, Default)]
pub struct EngineArgs {
    /// The code that the nodes run [default: the engine of a saved run, otherwise model]
    #[arg(long, value_name = "ENGINE")]
    pub engine: Option<EngineName>,
    /// With `--engine apache`: load classes from the jars in this directory first, to test a patch
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub jars: Option<PathBuf>,
    /// With `--engine apache`: start a new JVM for every process, instead of copying a warmed-up
    /// one. Slower; use it to confirm a finding
    #[arg(long)]
    pub cold_start: bool,
}

/// The model, and the scenario's application if it has one.
pub fn model_engine() -> Engine {
    Engine::MODEL.with_user_code(ApplicationOptions::default())
}

impl EngineArgs {
    /// A saved run provides the defaults.
    pub fn create(
        &self,
        kafka: Option<&RequestedKafka>,
        scenario: &Scenario,
        cluster: &Cluster,
    ) -> Result<Engine, CommandError> {
        let is_apache =
            self.engine.map_or(scenario.apache.is_some(), |name| name == EngineName::Apache);
        if !is_apache {
            if self.jars.is_some() || self.cold_start {
                let message = "--jars and --cold-start do not apply to the model";
                return Err(CommandError::usage(message, "add `--engine apache`"));
            }
            check_model_support(scenario, cluster)?;
            return Ok(model_engine());
        }

        let options = EngineOptions {
            version: kafka.and_then(|kafka| kafka.number.parse().ok()),
            jars: self.jars.clone(),
            is_cold_start: self.cold_start,
            trace_directory: std::env::var_os(TRACE_VARIABLE).map(PathBuf::from),
        };
        let engine = apache::engine(options.for_scenario(scenario, cluster)?)?;
        Ok(engine.with_user_code(ApplicationOptions::default()))
    }

    /// Formats these options as shell arguments.
    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        if let Some(name) = self.engine.and_then(|engine| engine.to_possible_value()) {
            words.push(format!("--engine {}", name.get_name()));
        }
        if let Some(jars) = &self.jars {
            words.push(format!("--jars {}", quote(&jars.to_string_lossy())));
        }
        if self.cold_start {
            words.push("--cold-start".to_owned());
        }
        words
    }
}

/// Rejects what only the Apache engine can run. Every command that runs a scenario on the model
/// must call this, usually through [`EngineArgs::create`].
pub fn check_model_support(scenario: &Scenario, cluster: &Cluster) -> Result<(), CommandError> {
    let limits = scenario.not_simulated(cluster);
    if let Some(limit) = limits.iter().find(|limit| limit.needs_apache_engine()) {
        let message = format!("{}: the model does not simulate {limit}", scenario.name);
        return Err(CommandError::usage(message, "see docs/how-to/run-apache-kafka.md"));
    }
    Ok(())
}

/// The error for an option that needs metrics.
pub fn no_metrics() -> CommandError {
    CommandError::usage("the Apache engine does not report metrics", "use `--engine model`")
}
