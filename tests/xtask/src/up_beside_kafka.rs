//! Measures `rehearsal up` and real Apache Kafka, one after the other: one controller and three
//! brokers each, under Kafka's own `ProducerPerformance`. It needs a JDK and Maven, 5 GB of memory
//! and a few minutes.
//!
//! ```text
//! cargo xtask up-beside-kafka [RECORDS]
//! ```

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use launcher::{Distribution, KafkaVersion, LaunchOptions, RealCluster, Sandbox};
use scenario::platform::Platform;

const CLUSTER: &str = "[cluster]\ncontrollers = 1\nbrokers = 3";
/// The JVMs of real Kafka get faster from round to round.
const ROUNDS: usize = 3;

/// A cluster that is ready.
struct Subject {
    start_time: Duration,
    bootstrap: String,
    /// For clients that need it to resolve the names of the brokers.
    hosts_file: Option<PathBuf>,
    process_ids: Vec<u32>,
}

/// Runs Kafka's tools.
struct Tools {
    jars: Distribution,
    sandbox: Sandbox,
}

/// Rows of the table: what was measured, and the result.
type Figures = Vec<(&'static str, String)>;

pub fn main(rehearsal: &Path, records: &str) {
    let version = KafkaVersion(Platform::KRAFT.version.real_version);
    let sandbox = Sandbox::new().expect("there is a temporary folder");
    let jars = Distribution::get(version, &sandbox, &|| {}).expect("Maven has Kafka");
    let tools = Tools { jars: jars.with_production_jvm(), sandbox };
    let real = measure_real_kafka(&tools, records);
    let ours = measure_up(rehearsal, &tools, records);
    println!("| | Kafka {version} | `rehearsal up` |\n|---|---|---|");
    for ((name, real), (_, ours)) in real.iter().zip(&ours) {
        println!("| {name} | {real} | {ours} |");
    }
}

fn measure_real_kafka(tools: &Tools, records: &str) -> Figures {
    let section = scenario::read_cluster(CLUSTER, "").expect("the description is valid");
    let cluster = section.build_cluster(None).expect("it needs no files");
    let sandbox = Sandbox::new().expect("there is a temporary folder");
    let began = Instant::now();
    let kafka =
        RealCluster::start(&cluster, tools.jars.clone(), sandbox, &LaunchOptions::default());
    let kafka = kafka.expect("Kafka starts");
    let brokers: Vec<_> = cluster.brokers.iter().map(|it| kafka.client_address(&it.name)).collect();
    let subject = Subject {
        start_time: began.elapsed(),
        bootstrap: brokers.join(","),
        hosts_file: Some(kafka.scratch_dir().join("hosts")),
        process_ids: cluster.kafka_nodes().filter_map(|it| kafka.process_id(&it.name)).collect(),
    };
    measure(&subject, tools, records)
}

fn measure_up(rehearsal: &Path, tools: &Tools, records: &str) -> Figures {
    let mut command = tools.sandbox.command(rehearsal);
    command
        .args(["up", "--controllers", "1", "--json", "--data"])
        .arg(tools.sandbox.dir().join("up"));
    let began = Instant::now();
    let mut up =
        command.env("RUST_LOG", "warn").stdout(Stdio::piped()).spawn().expect("it is built");
    let mut line = String::new();
    BufReader::new(up.stdout.take().expect("it is piped"))
        .read_line(&mut line)
        .expect("it is text");
    let ready: serde_json::Value = serde_json::from_str(&line).expect("it has become ready");
    let subject = Subject {
        start_time: began.elapsed(),
        bootstrap: ready["bootstrap"].as_str().expect("it has brokers").to_owned(),
        hosts_file: None,
        process_ids: vec![up.id()],
    };
    let figures = measure(&subject, tools, records);
    up.kill().and_then(|()| up.wait()).expect("it ends");
    figures
}

fn measure(subject: &Subject, tools: &Tools, records: &str) -> Figures {
    let idle = subject.resident_megabytes();
    tools.run(subject, "TopicCommand", "--create --partitions 3 --replication-factor 3");
    let rate = |_| format!("{:.0}", figure(&tools.produce(subject, records, "-1"), "records/sec"));
    let rates: Vec<_> = (0..ROUNDS).map(rate).collect();
    let summary = tools.produce(subject, "9000", "300");
    let latencies =
        ["ms 50th", "ms 95th", "ms 99th"].map(|name| figure(&summary, name).to_string());
    vec![
        ("ready after, with empty disks", format!("{:.2} s", subject.start_time.as_secs_f64())),
        ("records of 100 bytes a second, by round", rates.join(" / ")),
        ("latency at 300 a second: median, 95 %, 99 %", latencies.join(" / ") + " ms"),
        ("memory: idle, after the load", format!("{idle} / {} MB", subject.resident_megabytes())),
    ]
}

impl Subject {
    fn resident_megabytes(&self) -> u64 {
        let ids: Vec<_> = self.process_ids.iter().map(u32::to_string).collect();
        let sizes = output_of(Command::new("ps").args(["-o", "rss=", "-p", &ids.join(",")]));
        let kilobytes = sizes.split_whitespace().map(|size| size.parse::<u64>().expect("a number"));
        kilobytes.sum::<u64>() / 1000
    }
}

impl Tools {
    fn run(&self, subject: &Subject, class: &str, arguments: &str) -> String {
        let mut java = self.jars.java(&self.sandbox);
        if let Some(file) = &subject.hosts_file {
            java.arg(format!("-Djdk.net.hosts.file={}", file.display()));
        }
        java.arg(format!("org.apache.kafka.tools.{class}"));
        java.args(["--bootstrap-server", &subject.bootstrap, "--topic", "load"]);
        output_of(java.args(arguments.split(' ')))
    }

    /// Sends records with acks=all, so many a second. Returns the summary.
    fn produce(&self, subject: &Subject, records: &str, rate: &str) -> String {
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

/// The number before a unit in the summary of `ProducerPerformance`.
fn figure(summary: &str, unit: &str) -> f64 {
    let before = summary.split_once(unit).and_then(|(before, _)| before.split_whitespace().last());
    before.and_then(|number| number.parse().ok()).unwrap_or_else(|| panic!("no {unit}: {summary}"))
}
