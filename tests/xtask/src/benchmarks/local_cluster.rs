//! Benchmarks `rehearsal up` and real Apache Kafka in turn with Kafka's `ProducerPerformance` tool,
//! each with one controller and three brokers. Requires a JDK, Maven and 5 GB of memory, and takes
//! a few minutes.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Result;
use apache::{Distribution, LaunchOptions, RealCluster, Sandbox};
use cluster::Version;
use scenario::kafka_variant::KafkaVariant;

use super::markdown;

const CLUSTER: &str = "[cluster]\ncontrollers = 1\nbrokers = 3";
/// Real Kafka gets faster with each round as its JVMs warm up.
const ROUNDS: usize = 3;
const RECORDS_PER_ROUND: &str = "1000000";

/// A running cluster to benchmark.
struct MeasuredCluster {
    start_time: Duration,
    bootstrap: String,
    /// The hosts file that clients need to resolve broker names, if any.
    hosts_file: Option<PathBuf>,
    process_ids: Vec<u32>,
}

/// Runs Kafka's tools.
struct Tools {
    jars: Distribution,
    sandbox: Sandbox,
}

/// The rows of the result table, as metric name and value.
type Figures = Vec<(&'static str, String)>;

pub fn table(rehearsal: &Path) -> Result<String> {
    let version = Version::exact(KafkaVariant::KRAFT.version.real_version);
    let sandbox = Sandbox::new().expect("a temporary directory can be created");
    let jars = Distribution::get(version, &sandbox, &|| {}).expect("Kafka is available from Maven");
    let tools = Tools { jars: jars.with_production_jvm(), sandbox };
    let real = measure_real_kafka(&tools);
    let ours = measure_up(rehearsal, &tools);
    let rows = real.into_iter().zip(ours);
    let rows = rows.map(|((name, real), (_, ours))| [name.to_owned(), real, ours]);
    Ok(markdown(["", &format!("Kafka {version}"), "`rehearsal up`"], &Vec::from_iter(rows)))
}

fn measure_real_kafka(tools: &Tools) -> Figures {
    let section = scenario::read_cluster(CLUSTER, "").expect("the cluster definition is valid");
    let cluster = section.build_cluster(None).expect("no cluster files are needed");
    let sandbox = Sandbox::new().expect("a temporary directory can be created");
    let started = Instant::now();
    let kafka =
        RealCluster::start(&cluster, tools.jars.clone(), sandbox, &LaunchOptions::default());
    let kafka = kafka.expect("Kafka starts");
    let brokers: Vec<_> =
        cluster.brokers.iter().map(|broker| kafka.client_address(&broker.name)).collect();
    let subject = MeasuredCluster {
        start_time: started.elapsed(),
        bootstrap: brokers.join(","),
        hosts_file: Some(kafka.scratch_dir().join("hosts")),
        process_ids: cluster
            .kafka_nodes()
            .filter_map(|node| kafka.process_id(&node.name))
            .collect(),
    };
    measure(&subject, tools)
}

fn measure_up(rehearsal: &Path, tools: &Tools) -> Figures {
    let mut command = tools.sandbox.command(rehearsal);
    command
        .args(["up", "--controllers", "1", "--json", "--data"])
        .arg(tools.sandbox.dir().join("up"));
    let started = Instant::now();
    let mut up = command
        .env("RUST_LOG", "warn")
        .stdout(Stdio::piped())
        .spawn()
        .expect("the binary was built");
    let mut line = String::new();
    BufReader::new(up.stdout.take().expect("stdout is piped"))
        .read_line(&mut line)
        .expect("the output is UTF-8");
    let ready: serde_json::Value = serde_json::from_str(&line).expect("the readiness line is JSON");
    let subject = MeasuredCluster {
        start_time: started.elapsed(),
        bootstrap: ready["bootstrap"].as_str().expect("a bootstrap address").to_owned(),
        hosts_file: None,
        process_ids: vec![up.id()],
    };
    let figures = measure(&subject, tools);
    up.kill().and_then(|()| up.wait()).expect("the process exits");
    figures
}

fn measure(subject: &MeasuredCluster, tools: &Tools) -> Figures {
    let idle = subject.resident_megabytes();
    tools.run(subject, "TopicCommand", "--create --partitions 3 --replication-factor 3");
    let rate = |_| {
        format!("{:.0}", figure(&tools.produce(subject, RECORDS_PER_ROUND, "-1"), "records/sec"))
    };
    let rates: Vec<_> = (0..ROUNDS).map(rate).collect();
    let summary = tools.produce(subject, "9000", "300");
    let latencies =
        ["ms 50th", "ms 95th", "ms 99th"].map(|name| figure(&summary, name).to_string());
    vec![
        ("startup time with empty disks", format!("{:.2} s", subject.start_time.as_secs_f64())),
        ("throughput in each round (100-byte records/s)", rates.join(" / ")),
        ("latency at 300 records/s: p50 / p95 / p99", latencies.join(" / ") + " ms"),
        ("memory: idle / after load", format!("{idle} / {} MB", subject.resident_megabytes())),
    ]
}

impl MeasuredCluster {
    fn resident_megabytes(&self) -> u64 {
        let ids: Vec<_> = self.process_ids.iter().map(u32::to_string).collect();
        let sizes = output_of(Command::new("ps").args(["-o", "rss=", "-p", &ids.join(",")]));
        let kilobytes = sizes.split_whitespace().map(|size| size.parse::<u64>().expect("a number"));
        kilobytes.sum::<u64>() / 1000
    }
}

impl Tools {
    fn run(&self, subject: &MeasuredCluster, class: &str, arguments: &str) -> String {
        let mut java = self.jars.java(&self.sandbox);
        if let Some(file) = &subject.hosts_file {
            java.arg(format!("-Djdk.net.hosts.file={}", file.display()));
        }
        java.arg(format!("org.apache.kafka.tools.{class}"));
        java.args(["--bootstrap-server", &subject.bootstrap, "--topic", "load"]);
        output_of(java.args(arguments.split(' ')))
    }

    /// Sends records with acks=all at `rate` records per second. Returns the tool's summary line.
    fn produce(&self, subject: &MeasuredCluster, records: &str, rate: &str) -> String {
        let arguments = format!("--num-records {records} --record-size 100 --throughput {rate}");
        let output = self.run(subject, "ProducerPerformance", &arguments);
        let summary = output.lines().last().unwrap_or_default();
        assert!(summary.starts_with(&format!("{records} records sent")), "{output}");
        summary.to_owned()
    }
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Parses the number that precedes `unit` in the `ProducerPerformance` summary.
fn figure(summary: &str, unit: &str) -> f64 {
    let before = summary.split_once(unit).and_then(|(before, _)| before.split_whitespace().last());
    before.and_then(|number| number.parse().ok()).unwrap_or_else(|| panic!("no {unit}: {summary}"))
}
