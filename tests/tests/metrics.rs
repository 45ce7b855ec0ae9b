//! Kafka's metrics: compared with recordings of real Kafka and with the history, and used in
//! conditions.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use machine::{Duration, Metric, MetricSource};
use monitoring::{Naming, NamingPreset};
use report::metrics::Metrics;
use report::run::Verdict;
use report::run_data;
use runner::Case;
use runner::{RunObserver, ScrapeOptions};
use tests::real_metrics::{KAFKA_VERSIONS, compared_metrics, recording_path};
use tests::{assert_generated, corpus, problems, run_observed, run_source, stem};

/// The comparison ignores this much time after the first partition is created, and before the end.
const START_MS: i64 = 11_000;
const END_MS: i64 = 5_000;
/// Real nodes learn of a change at slightly different times, so shorter states do not count.
const STATE_MIN_MS: i64 = 2_500;

/// A change of a node's metric: the time in ms since the first partition was created, the node, the
/// metric and its value.
type Change = (i64, String, String, Option<i64>);

fn scrapes() -> RunObserver<'static> {
    let interval = Duration::from_millis(200);
    let scrapes = Some(ScrapeOptions { interval, skips_startup: false, has_partitions: true });
    RunObserver { scrapes, ..RunObserver::default() }
}

fn recorded(path: &Path) -> Vec<Change> {
    let text = fs::read_to_string(path).expect("run `cargo xtask record-metrics`");
    let mut changes = Vec::new();
    for line in text.lines() {
        let [at, node, metric, value] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("`{line}` does not have four fields");
        };
        let at = at.parse().expect("the time is a number");
        if metric == Metric::Up.name() {
            changes.extend(compared_metrics().map(|it| (at, node.into(), it.name().into(), None)));
        } else {
            changes.push((at, node.into(), metric.into(), value.parse().ok()));
        }
    }
    changes
}

/// Adds up the series of each metric on each node, as the recordings do.
fn simulated(metrics: &Metrics) -> Vec<Change> {
    let hosts = metrics.series.iter().filter(|series| series.metric == "PartitionCount");
    let first_hosted = hosts.filter_map(|series| series.changes.iter().find(|it| it.1 > Some(0)));
    let (start, _) = first_hosted.min().expect("there are partitions");
    let mut changes = Vec::new();
    for all in metrics.series.chunk_by(|a, b| (a.metric, &a.node) == (b.metric, &b.node)) {
        for (scrape, _) in all.iter().flat_map(|series| &series.changes) {
            let at = (metrics.time_of(*scrape) as i64 - metrics.time_of(*start) as i64) / 1_000;
            let sum = all.iter().filter_map(|series| series.value_at(*scrape)).reduce(|a, b| a + b);
            changes.push((at, all[0].node.clone(), all[0].metric.to_owned(), sum));
        }
    }
    changes.sort_by_key(|(at, ..)| *at);
    changes
}

/// The states that a metric goes through. A state is the sorted values of all nodes that report the
/// metric, because the nodes that win elections differ between runs.
fn states(changes: &[Change], metric: Metric, end: i64) -> String {
    let mut values = BTreeMap::new();
    let mut all: Vec<(i64, Vec<i64>)> = vec![(START_MS, Vec::new())];
    for (at, node, _, value) in changes.iter().filter(|it| it.2 == metric.name() && it.0 < end) {
        values.insert(node, *value);
        let mut state = Vec::from_iter(values.values().flatten().copied());
        state.sort_unstable();
        if all.last().is_some_and(|(_, last)| *last != state) {
            all.push((START_MS.max(*at), state));
        }
    }
    let ends = all.iter().skip(1).map(|(at, _)| *at).chain([end]);
    let is_initial = |from: i64, to: i64| from == START_MS && to > from;
    let lasting = all
        .iter()
        .zip(ends)
        .filter(|((from, _), to)| to - from >= STATE_MIN_MS || is_initial(*from, *to));
    let mut texts = Vec::from_iter(lasting.map(|((_, state), _)| format!("{state:?}")));
    texts.dedup();
    texts.join(" ")
}

/// `differences.txt` lists every state sequence of real Kafka that none of the seeds reproduces.
/// `docs/reference/metrics.md` explains them.
#[test]
#[ignore = "full suite"]
fn gauges_go_through_the_same_values_as_on_real_kafka() {
    let mut differences = String::new();
    let mut compared = 0;
    for path in corpus("metrics") {
        for version in KAFKA_VERSIONS {
            let source = fs::read_to_string(&path).expect("the scenario is readable");
            let scenario = scenario::parse(&source, stem(&path)).expect("it is valid");
            let cluster = scenario.build_cluster(None).expect("it has its own cluster");
            let (number, mode) = version.split_once('-').expect("the version has a mode");
            let model = format!("{}-{mode}", &number[..3]).parse().expect("it is simulated");
            let scenario = scenario::move_to_variant(&scenario, &cluster, model).expect("it fits");
            let cluster = scenario.build_cluster(None).expect("it has its own cluster");
            let runs = Vec::from_iter((1..=6).map(|seed| {
                let run = Case::new(&scenario, &cluster, seed).run_with(&mut scrapes());
                simulated(run_data::metrics(&run).expect("the run was scraped"))
            }));
            let real = recorded(&recording_path(&path, version));
            let end = scenario.duration.as_millis() as i64 - END_MS;
            for metric in compared_metrics() {
                let expected = states(&real, metric, end);
                compared += 1;
                if runs.iter().all(|run| states(run, metric, end) != expected) {
                    let name = format!("{} on {version}: {}", stem(&path), metric.name());
                    let first = states(&runs[0], metric, end);
                    writeln!(differences, "{name}\n  real:      {expected}\n  simulated: {first}")
                        .expect("writing to a string cannot fail");
                }
            }
        }
    }
    let agreeing = compared - differences.lines().count() / 3;
    let text = format!("{agreeing} of {compared} sequences agree. These differ:\n{differences}");
    assert_generated("tests/corpus/metrics/differences.txt", &text);
}

#[test]
fn the_list_of_metrics_is_current() {
    let mut text = "# List of metrics\n\n<!-- Generated by tests/tests/metrics.rs. -->\n\n\
                    See [Metrics](metrics.md) for how to use them. Conditions and reports use the \
                    first name in each row.\n"
        .to_owned();
    let namings = [NamingPreset::Strimzi, NamingPreset::Confluent].map(Naming::from);
    for group in Metric::ALL.chunk_by(|a, b| a.source() == b.source()) {
        let title = match group[0].source() {
            MetricSource::MBean(mbean) | MetricSource::Attribute(mbean) => format!("`{mbean}`"),
            MetricSource::Exporter => "Prometheus, kafka_exporter and zookeeper-exporter".into(),
            MetricSource::Simulator => "Simulated clients and applications".into(),
        };
        text += &format!("\n## {title}\n\n| name | definition | in Prometheus |\n|---|---|---|\n");
        for metric in group {
            let [strimzi, confluent] = namings.each_ref().map(|naming| {
                naming.name_of(*metric).map_or("not exported".into(), |name| format!("`{name}`"))
            });
            let names = if strimzi == confluent {
                strimzi
            } else {
                format!("Strimzi: {strimzi}; Confluent: {confluent}")
            };
            text += &format!("| `{}` | {} | {names} |\n", metric.name(), metric.description());
        }
    }
    assert_generated("docs/reference/metric-list.md", &text);
}

const ISOLATED_LEADER: &str = r#"
name     = "isolated-leader"
duration = "45s"
cluster  = { controllers = 3, brokers = 3, topics = [{ name = "t", replicas = [[1, 2, 3]], min-insync-replicas = 2 }] }
clients  = [{ id = "p", produce = { topic = "t", rate = "10/s" } }, { id = "c", consume = { topic = "t", group-id = "g" } }]

[timeline]
steps = [
  { at = "10s", do = "isolate", nodes = "kafka-1" },
  { at = "35s", do = "kill", nodes = "kafka-3" },
]

[expect]
outage = [{ operation = "produce(*)", may-begin = "0s..end" }, { operation = "consume(*)", may-begin = "0s..end" }]
"#;

#[test]
fn an_isolated_node_reports_stale_values_and_a_dead_node_reports_nothing() {
    let run = run_observed(ISOLATED_LEADER, "isolated", 1, &mut scrapes());
    let metrics = run_data::metrics(&run).expect("the run was scraped");
    let value = |metric: Metric, node: &str, seconds: u64| {
        let mut all = metrics.series.iter();
        let series = all.find(|it| it.metric == metric.name() && it.node == node)?;
        series.value_at(metrics.scrape_at(seconds * 1_000_000))
    };
    let on_brokers = |metric, seconds| {
        ["kafka-1", "kafka-2", "kafka-3"].map(|node| value(metric, node, seconds))
    };
    // The old leader has not learned that it was replaced, so two brokers lead its partitions.
    assert_eq!(value(Metric::LeaderCount, "kafka-1", 30), value(Metric::LeaderCount, "kafka-1", 9));
    let [old, new @ ..] = on_brokers(Metric::UnderReplicatedPartitions, 30);
    assert!(old == Some(0) && new.iter().all(|count| *count > Some(0)), "{old:?} {new:?}");
    assert!(value(Metric::LastAppliedRecordLag, "kafka-1", 30) > Some(19_000));
    assert!(value(Metric::LastAppliedRecordLag, "kafka-2", 30) < Some(2_000));
    assert_eq!(on_brokers(Metric::Up, 36), [1, 1, 0].map(Some));
    assert_eq!(on_brokers(Metric::BrokerState, 36), [Some(3), Some(3), None]);
    // The clients' counters end at the totals that the run reports.
    assert_eq!(
        value(Metric::ClientAcknowledged, "p", 45),
        Some(run.clients[0].acknowledged as i64)
    );
    assert_eq!(value(Metric::ClientConsumed, "c", 45), Some(run.clients[1].read as i64));
    assert!(value(Metric::ClientLatency, "p", 9) < Some(100));
    assert!(value(Metric::ClientLatency, "p", 18) > Some(7_000));
}

#[test]
fn a_period_in_which_nobody_reports_a_metric_is_not_a_pass() {
    for (keyword, operator, during, verdict) in [
        ("never", "!=", "5s..end", Verdict::Inconclusive),
        ("never", "!=", "5s..9s", Verdict::Pass),
        ("always", "=", "5s..end", Verdict::Inconclusive),
        ("always", "=", "5s..9s", Verdict::Pass),
        ("always", ">", "10s..end", Verdict::Fail),
    ] {
        let source = format!(
            "name = 'gap'\nduration = '20s'\ncluster.controllers = 1\n\
             timeline.steps = [{{ at = '10s', do = 'pause', nodes = 'controllers', for = '1s' }}]\n\
             expect.{keyword} = [{{ condition = 'sum(ActiveControllerCount) {operator} 1', \
             during = '{during}' }}]"
        );
        let run = run_source(&source, "gap", 1);
        assert_eq!(run.verdict, verdict, "{during}: {}", problems(&run));
    }
    let negative = format!("{ISOLATED_LEADER}never = ['min(current-leader) < 1']");
    assert!(scenario::parse(&negative, "negative").is_err());
}

#[test]
fn conditions_see_each_partition_and_the_lag_of_a_broker_that_is_catching_up() {
    let source = r#"
name     = "catching-up"
duration = "40s"
clients  = [{ id = "p", produce = { topic = "t", acks = "1", rate = "10/s" } }]
timeline.steps = [{ at = "5s", do = "stop", nodes = "kafka-2", for = "5s" }]
expect.finally = ["max(UnderMinIsr) = 1", "sum(UnderMinIsr) = 2", "max(MaxLag) = 0"]

[cluster]
controllers   = 1
brokers       = 2
catch-up-time = "2m"
topics        = [{ name = "t", replicas = [[1, 2], [1, 2]], min-insync-replicas = 2 }]
"#;
    // Below min.insync.replicas the high watermark stands still, so the follower does not lag.
    let run = run_source(source, "below-min-isr", 1);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
    let source = source.replace("replicas = 2", "replicas = 1");
    let expected = r#"expect.finally = ["max(MaxLag) > 150 and max(MaxLag) < 200"] #"#;
    let run = run_source(&source.replace("expect.finally", expected), "lagging", 1);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
}

#[test]
fn conditions_aggregate_the_metrics_of_running_nodes() {
    for (expectation, verdict) in [
        (r#"finally = ["sum(ActiveControllerCount) = 1"]"#, Verdict::Pass),
        (
            r#"finally = ["max(FencedBrokerCount) = 2 and sum(FencedBrokerCount) = 6"]"#,
            Verdict::Pass,
        ),
        (r#"finally = ["sum(UnderMinIsrPartitionCount) as seen by kafka-1 = 0"]"#, Verdict::Pass),
        (
            r#"never = [{ condition = "sum(UnderReplicatedPartitions) > 0", during = "8s..end" }]"#,
            Verdict::Fail,
        ),
        // A metric that nobody reports must not satisfy an expectation.
        (r#"finally = ["not sum(LeaderCount) as seen by kafka-3 > 0"]"#, Verdict::Inconclusive),
        (r#"never = ["sum(ZooKeeperExpiresPerSec) > 0"]"#, Verdict::Inconclusive),
    ] {
        let source = format!("{}{expectation}", ISOLATED_LEADER.replace("45s", "50s"));
        let run = run_source(&source, "conditions", 1);
        assert_eq!(run.verdict, verdict, "{expectation}: {}", problems(&run));
    }
}
