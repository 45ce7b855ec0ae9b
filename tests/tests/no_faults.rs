//! Valid clusters and workloads pass when no faults are injected. The settings are generated from
//! wider ranges than in a sweep.
//!
//! `REHEARSAL_SEEDS=1..1000 cargo test --test main no_faults` runs a thousand clusters.

use machine::{Rng, RngKey};
use report::run::Verdict;
use tests::{allowing_outages, problems, run_source, seeds_or};

struct Generator {
    rng: Rng,
    version: &'static str,
    is_kraft: bool,
    brokers: u64,
}

impl Generator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::for_key(seed, "no-faults", 0, RngKey { component: 0, purpose: "draw" });
        let is_kraft = rng.random_ratio(1, 2);
        let versions: &[_] = if is_kraft {
            &["3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]
        } else {
            &["2.3", "2.5", "2.8", "3.9"]
        };
        let version = *rng.choose(versions).expect("the list is not empty");
        Self { brokers: 1 + rng.below(6), rng, version, is_kraft }
    }

    fn one_of<T: Copy>(&mut self, values: &[T]) -> T {
        *self.rng.choose(values).expect("the list is not empty")
    }

    /// Includes each key with probability 1/3, set to a random choice of its values.
    fn some_of(&mut self, keys: &[(&str, &[&str])]) -> String {
        let mut pairs = String::new();
        for (key, values) in keys {
            if self.rng.random_ratio(1, 3) {
                pairs += &format!(", '{key}' = {}", self.one_of(values));
            }
        }
        pairs
    }

    fn cluster(&mut self) -> String {
        let quorum = if self.is_kraft { "controllers" } else { "zookeeper" };
        let voters = self.one_of(&[1, 2, 3, 5]);
        let replicas = 1 + self.rng.below(self.brokers);
        let mut config = format!(
            "'offsets.topic.replication.factor' = {replicas}, \
             'transaction.state.log.replication.factor' = {replicas}, \
             'transaction.state.log.min.isr' = {}, 'offsets.topic.num.partitions' = {}, \
             'transaction.state.log.num.partitions' = {}",
            1 + self.rng.below(replicas),
            self.one_of(&[1, 3, 10]),
            self.one_of(&[1, 3, 10]),
        );
        config += &self.some_of(&[
            ("replica.lag.time.max.ms", &["2000", "10000", "600000"]),
            ("replica.fetch.wait.max.ms", &["50", "1500"]),
            ("replica.fetch.max.bytes", &["200", "10000000"]),
            ("replica.high.watermark.checkpoint.interval.ms", &["100", "600000"]),
            ("log.flush.interval.messages", &["1", "7"]),
            ("log.roll.ms", &["500", "5000"]),
            ("log.retention.check.interval.ms", &["500"]),
            ("log.cleaner.backoff.ms", &["200"]),
            ("leader.imbalance.check.interval.seconds", &["1", "5"]),
            ("group.initial.rebalance.delay.ms", &["0", "6000"]),
            ("unclean.leader.election.enable", &["true"]),
            ("connections.max.idle.ms", &["3000", "8000"]),
        ]);
        config += &self.some_of(if self.is_kraft {
            &[
                ("broker.session.timeout.ms", &["6000", "120000"]),
                ("broker.heartbeat.interval.ms", &["200", "4000"]),
                ("metadata.log.max.record.bytes.between.snapshots", &["2000"]),
                ("metadata.max.idle.interval.ms", &["0", "100"]),
            ]
        } else {
            &[("zookeeper.session.timeout.ms", &["4000", "120000"])]
        });
        let topics = [self.topic("input"), self.topic("output")].join(", ");
        let Self { brokers, version, .. } = self;
        format!(
            "{quorum} = {voters}\nbrokers = {brokers}\nkafka-version = '{version}'\n\
             kafka-config = {{ {config} }}\ntopics = [{topics}]"
        )
    }

    fn topic(&mut self, name: &str) -> String {
        let replicas = 1 + self.rng.below(self.brokers);
        format!(
            "{{ name = '{name}', partitions = {}, replication-factor = {replicas}, \
             min-insync-replicas = {} }}",
            self.one_of(&[1, 2, 5, 12]),
            1 + self.rng.below(replicas),
        )
    }

    fn producer(&mut self) -> String {
        let kind = self.one_of(&[
            "acks = 0",
            "acks = 1",
            "acks = 'all', idempotent = false",
            "idempotent = true",
            "transactional = true",
            "transactional = true, abort-every = 2, commit-after = '2s'",
        ]);
        let every = self.one_of(&["100ms", "300ms", "2s", "9s"]);
        let options = self.some_of(&[
            ("records", &["2", "20"]),
            ("bytes", &["20", "3000"]),
            ("keys", &["1", "50"]),
            ("linger", &["'0ms'", "'400ms'"]),
            ("in-flight", &["1", "2"]),
            ("batch-size", &["100", "200000"]),
            ("metadata-max-age", &["'1s'"]),
        ]);
        format!("produce = {{ topic = 'input', every = '{every}', {kind}{options} }}")
    }

    fn consumer(&mut self, id: u64) -> String {
        let mut options = self.some_of(&[
            ("isolation-level", &["'read_committed'"]),
            ("max-poll-records", &["3", "2000"]),
            ("metadata-max-age", &["'1s'"]),
        ]);
        if self.rng.random_ratio(2, 3) {
            options += &format!(", group-id = 'g{id}', members = {}", self.one_of(&[1, 2, 4]));
            options += &self.some_of(&[("commit-interval", &["'200ms'", "'60s'"])]);
            if self.version.starts_with('4') && self.rng.random_ratio(1, 2) {
                options += ", protocol = 'consumer'";
            } else {
                options += &self.some_of(&[
                    ("session-timeout", &["'7s'", "'200s'"]),
                    ("heartbeat-interval", &["'200ms'", "'2s'"]),
                    ("static", &["true"]),
                ]);
            }
            if id == 0 {
                options += &self.some_of(&[("output", &["{ topic = 'output' }"])]);
            }
        }
        format!("consume = {{ topic = 'input'{options} }}")
    }

    fn scenario(&mut self) -> String {
        let mut source = format!("name = 'x'\nduration = '40s'\n[cluster]\n{}\n", self.cluster());
        for id in 0..1 + self.rng.below(2) {
            source += &format!("[[clients]]\nid = 'p{id}'\n{}\n", self.producer());
        }
        for id in 0..self.rng.below(3) {
            source += &format!("[[clients]]\nid = 'c{id}'\n{}\n", self.consumer(id));
        }
        source
    }
}

#[test]
fn valid_clusters_pass_without_data_loss() {
    let mut failures = Vec::new();
    for seed in seeds_or(1..=10) {
        let source = Generator::new(seed).scenario();
        let run = run_source(&source, "no-faults", seed);
        if run.verdict != Verdict::Pass || !run.impact.lost.is_empty() {
            failures.push(format!("seed {seed}: {}\n{source}", problems(&run)));
        }
    }
    assert!(failures.is_empty(), "{} runs:\n{}", failures.len(), failures.join("\n"));
}

/// The generator omits `replica.fetch.min.bytes`, because followers that wait for a large response
/// delay every commit. That can cause an outage without any fault, on Apache's code too.
#[test]
fn a_large_minimum_fetch_size_causes_an_outage_only_with_a_long_wait() {
    let run = |wait_ms: u32| {
        let source = format!(
            "name = 'x'
            duration = '40s'
            clients = [
              {{ id = 'p', produce = {{ topic = 'input', every = '2s', acks = 'all' }} }},
              {{ id = 'c', consume = {{ topic = 'input' }} }},
            ]
            expect = {{ outage = [] }}
            [cluster]
            controllers = 1
            brokers = 3
            topics = [{{ name = 'input', partitions = 2, replication-factor = 3 }}]
            [cluster.kafka-config]
            'replica.fetch.min.bytes' = 100000
            'replica.fetch.wait.max.ms' = {wait_ms}"
        );
        run_source(&source, "large-fetches", 1)
    };

    let short_wait = run(200);
    assert_eq!(short_wait.verdict, Verdict::Pass, "{}", problems(&short_wait));

    let long_wait = run(1500);
    assert_eq!(long_wait.verdict, Verdict::Fail);
    let long_wait = allowing_outages(&long_wait);
    assert_eq!(long_wait.verdict, Verdict::Pass, "{}", problems(&long_wait));
}
