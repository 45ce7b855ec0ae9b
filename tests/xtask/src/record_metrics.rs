//! Runs the scenarios in `tests/corpus/metrics` on real Kafka, and records its metrics over JMX.
//! Each run takes about two minutes. `tests/tests/metrics.rs` compares the recordings with the
//! model.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};
use machine::{Metric, MetricKind, MetricSource};
use tests::real_metrics::{KAFKA_VERSIONS, compared_metrics, recording_path};
use tests::{corpus, root, stem};

use crate::command;

/// The scenarios state no expectations, and differences in timing do not matter here.
const RESULT_EXIT_CODES: [i32; 3] = [0, 1, 2];

pub fn main(names: &[String]) -> Result<()> {
    let rehearsal = match std::env::var_os("REHEARSAL") {
        Some(path) => PathBuf::from(path),
        None => command::build_rehearsal(&root())?,
    };
    let scratch = tempfile::tempdir()?;
    let agent = build_agent(scratch.path())?;
    for scenario in corpus("metrics") {
        for version in KAFKA_VERSIONS {
            let name = format!("{}.{version}", stem(&scenario));
            if !names.is_empty() && !names.contains(&name) {
                continue;
            }
            let output = scratch.path().join(&name);
            fs::create_dir(&output)?;
            let metrics: String = compared_metrics().map(agent_argument).collect();
            let option = format!("-javaagent:{}={}{metrics}", agent.display(), output.display());
            let mut confirm = command::new(&rehearsal);
            confirm.stdin(Stdio::null()).env("JAVA_TOOL_OPTIONS", option).arg("confirm");
            confirm.arg(&scenario).args([
                "--kafka-version",
                version,
                "--runs",
                "1",
                "--wall-clock",
            ]);
            command::run_accepting(&mut confirm, &RESULT_EXIT_CODES)?;
            let text = merge(&output).with_context(|| format!("cannot record {name}"))?;
            fs::write(recording_path(&scenario, version), text)?;
        }
    }
    println!("Now run: INSTA_UPDATE=always cargo test --test main metrics");
    Ok(())
}

fn build_agent(directory: &Path) -> Result<PathBuf> {
    fs::write(directory.join("GaugeAgent.java"), include_str!("GaugeAgent.java"))?;
    fs::write(directory.join("manifest"), "Premain-Class: GaugeAgent\n")?;
    command::run(command::new("javac").current_dir(directory).arg("GaugeAgent.java"))?;
    let arguments = ["cfm", "agent.jar", "manifest", "GaugeAgent.class"];
    command::run(command::new("jar").current_dir(directory).args(arguments))?;
    Ok(directory.join("agent.jar"))
}

fn agent_argument(metric: Metric) -> String {
    let name = metric.name();
    let attribute = if metric.kind() == MetricKind::Counter { "Count" } else { "Value" };
    match metric.source() {
        MetricSource::MBean(mbean) => format!(";{name}|{mbean},name={name},*|{attribute}"),
        MetricSource::Attribute(mbean) => format!(";{name}|{mbean}|{name}"),
        MetricSource::Exporter | MetricSource::Simulator => String::new(),
    }
}

/// Merges the files of all processes into `MILLISECONDS NODE METRIC VALUE` lines. Times count from
/// the creation of the first partition. `up 0` marks the end of a process.
fn merge(directory: &Path) -> Result<String> {
    let mut lines: Vec<(i64, String)> = Vec::new();
    for file in fs::read_dir(directory)? {
        let mut last_sign_of_life = None;
        for line in fs::read_to_string(file?.path())?.lines() {
            let (at, change) = line.split_once(' ').context("a line is incomplete")?;
            match change.strip_suffix(" up 1") {
                Some(node) => last_sign_of_life = Some((at.parse::<i64>()?, node.to_owned())),
                None => lines.push((at.parse()?, change.to_owned())),
            }
        }
        lines.extend(last_sign_of_life.map(|(at, node)| (at + 1_000, format!("{node} up 0"))));
    }
    lines.sort_by_key(|(at, _)| *at);
    let is_first = |change: &str| change.contains(" PartitionCount ") && !change.ends_with(" 0");
    let (start, _) = lines.iter().find(|(_, change)| is_first(change)).context("no partitions")?;
    let mut text = String::new();
    for (at, change) in &lines {
        writeln!(text, "{} {change}", at - start)?;
    }
    Ok(text)
}
