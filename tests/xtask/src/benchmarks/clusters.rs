//! The costs of `what-if` and `plan` on production-sized clusters.

use std::fs;
use std::path::Path;

use anyhow::Result;
use tests::root;

use super::markdown;
use crate::command::in_root;
use crate::usage::measure;

const PARTITIONS_PER_TOPIC: usize = 20;

pub fn analyses(rehearsal: &Path) -> Result<String> {
    let complete = "what-if cluster.yaml";
    let full = "what-if cluster.yaml --lose kafka-1 --full --seed 1";
    let mut rows = Vec::new();
    for (brokers, partitions, line) in [
        (6, 600, complete),
        (30, 10_000, complete),
        (100, 100_000, complete),
        (30, 2_500, full),
        (30, 10_000, full),
    ] {
        let size = format!("{brokers} brokers, {partitions} partitions");
        rows.push(row(rehearsal, size, &snapshot(brokers, partitions, true), line)?);
    }
    let example = root().join("scenarios/clusters/snapshot-three-zones/cluster.yaml");
    let example = fs::read_to_string(example)?;
    for line in [complete, "what-if cluster.yaml --html report.html"] {
        rows.push(row(rehearsal, "the three-zone example".to_owned(), &example, line)?);
    }
    Ok(markdown(["cluster", "seconds", "CPU seconds", "MiB", "command"], &rows))
}

pub fn plans(rehearsal: &Path) -> Result<String> {
    let mut rows = Vec::new();
    for (operation, is_kraft) in [
        ("restart", true),
        ("set --config num.io.threads=16", true),
        ("upgrade --to 4.4", true),
        ("replace --node kafka-1", true),
        ("add --count 3", true),
        ("remove --node kafka-1", true),
        ("migrate", false),
    ] {
        let mode = if is_kraft { "KRaft" } else { "ZooKeeper" };
        let line = format!("plan {operation} cluster.yaml");
        rows.push(row(rehearsal, mode.to_owned(), &snapshot(30, 10_000, is_kraft), &line)?);
    }
    Ok(markdown(["mode", "seconds", "CPU seconds", "MiB", "command"], &rows))
}

/// Measures a command line that reads `snapshot` from `cluster.yaml`.
fn row(rehearsal: &Path, label: String, snapshot: &str, line: &str) -> Result<[String; 5]> {
    let directory = tempfile::tempdir()?;
    fs::write(directory.path().join("cluster.yaml"), snapshot)?;
    // The clusters have weaknesses, so any verdict will do.
    let usage = measure(in_root(rehearsal, line).current_dir(directory.path()), &[0, 1, 2])?;
    Ok([
        label,
        format!("{:.1}", usage.wall_seconds),
        format!("{:.1}", usage.cpu_seconds),
        format!("{:.0}", usage.peak_mebibytes),
        format!("`rehearsal {line}`"),
    ])
}

/// Generates a snapshot with brokers in three zones. One topic in twenty has a single replica, and
/// one in twenty has a placement that is not rack-aware.
fn snapshot(brokers: usize, partitions: usize, is_kraft: bool) -> String {
    let (version, voters) = if is_kraft { ("4.1", "controllers") } else { ("3.9", "zookeepers") };
    let mut text = format!(
        "rehearsal-snapshot: 2\nkafka-version: '{version}'\n\
         settings: {{ min.insync.replicas: 2 }}\nbrokers:\n"
    );
    text.extend((0..brokers).map(|id| format!("- {{ id: {id}, rack: z{} }}\n", id % 3)));
    text += &format!("{voters}:\n");
    text.extend((0..3).map(|zone| format!("- {{ id: {}, zone: z{zone} }}\n", 1_000 + zone)));
    text += "topics:\n";
    for topic in 0..partitions / PARTITIONS_PER_TOPIC {
        text += &format!("- name: topic-{topic}\n  partitions:\n");
        let distances: &[usize] = match topic % 20 {
            0 => &[0],
            1 => &[0, 1, 3],
            _ => &[0, 1, 2],
        };
        for leader in (topic..topic + PARTITIONS_PER_TOPIC).map(|first| first % brokers) {
            let ids: Vec<usize> = distances.iter().map(|by| (leader + by) % brokers).collect();
            text += &format!("  - {{ leader: {leader}, replicas: {ids:?}, isr: {ids:?} }}\n");
        }
    }
    text
}
