//! `rehearsal snapshot`: reads a running cluster into a file.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use indicatif::ProgressBar;
use scenario::ScenarioError;
use snapshot::{ClientConfig, Snapshot};

use crate::diagnostics::exit_of;
use crate::load::quote;
use crate::output::{Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal snapshot --bootstrap-server kafka-1:9092 --save cluster.yaml
  rehearsal snapshot --bootstrap-server kafka-1:9093 --command-config client.properties
      with TLS, mutual TLS, SASL PLAIN or SCRAM, as for Kafka's own tools
  rehearsal snapshot --bootstrap-server kafka-1:9092 | rehearsal what-if - --may-restart kafka-2

It sends only requests that read, and writes no secret. What it may not read is said and assumed.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SnapshotArgs {
    /// The addresses of some brokers, with commas
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', required = true)]
    bootstrap_server: Vec<String>,
    /// The properties file that Kafka's own tools take
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    command_config: Option<PathBuf>,
    /// Write it to this file [default: to stdout]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    save: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn snapshot(args: &SnapshotArgs) -> Exit {
    exit_of(take(args))
}

fn take(args: &SnapshotArgs) -> Result<Exit, ScenarioError> {
    let failed = |error: snapshot::Error| ScenarioError::new("", error.message, &error.help);
    let config = match &args.command_config {
        Some(path) => ClientConfig::read(path).map_err(failed)?,
        None => ClientConfig::default(),
    };
    let inputs = args.command_config.iter().chain(&config.store_files).cloned();
    let save = Outputs::new(args.output, inputs).optional(args.save.as_deref(), Kind::Snapshot)?;
    let progress = ProgressBar::new_spinner();
    let snapshot = Snapshot::take(&args.bootstrap_server, &config, &|doing| {
        progress.set_message(doing.to_owned())
    });
    progress.finish_and_clear();
    let snapshot = snapshot.map_err(failed)?;
    let style = terminal::stderr_style();
    for assumption in &snapshot.assumed {
        terminal::print_to_stderr(&style.wrap_after("assumed: ", assumption));
    }
    let Some(save) = save else {
        terminal::print(&snapshot.to_yaml());
        return Ok(Exit::Pass);
    };
    terminal::print(&format!("{}\n", snapshot.summary()));
    save.write(snapshot.to_yaml())?;
    if let Some(path) = save.file() {
        let name = quote(&path.display().to_string());
        terminal::print(&format!("to ask about it: rehearsal what-if {name}\n"));
    }
    Ok(Exit::Pass)
}
