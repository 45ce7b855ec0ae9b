//! Options that several commands share, so that they have the same name, syntax and meaning.

use std::fmt;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;

use clap::{Args, ValueEnum};
use explore::parallel;
use report::not_simulated::NotSimulated;
use scenario::expect::Expectations;
use scenario::kafka_variant::KafkaVariant;
use scenario::{parse_seeds, versions};
use what_if::{CapacityInputs, WriteRate};

use crate::terminal;

/// The maximum number of threads. Any more would only contend with each other.
const JOBS_MAX: usize = 256;

/// The seeds of a command that can run several.
#[derive(Args, Clone, Debug)]
pub struct SeedArgs {
    /// Seed to run. The same seed always replays the same run
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Inclusive range of seeds to run, such as 1..50
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seeds: Option<RangeInclusive<u64>>,
}

impl SeedArgs {
    pub fn of(seeds: RangeInclusive<u64>) -> Self {
        Self { seed: None, seeds: Some(seeds) }
    }

    /// The requested seeds; `None` if the command's default applies.
    pub fn range(&self) -> Option<RangeInclusive<u64>> {
        self.seeds.clone().or(self.seed.map(|seed| seed..=seed))
    }
}

/// The load and the hardware, for the commands that check capacity.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Capacity")]
pub struct CapacityArgs {
    /// What producers write before replication: 80MB/s for all topics together, or orders=20MB/s
    /// for a topic or pattern. Can be repeated
    #[arg(long, value_name = "[TOPIC=]RATE", value_parser = parse_write_rate)]
    write_rate: Vec<WriteRate>,
    /// How many times each record is consumed, usually the number of consumer groups [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=1_000_000))]
    fan_out: Option<u64>,
    /// Bandwidth of each broker in each direction, such as 125MB/s or 10Gbit/s
    #[arg(long, value_name = "RATE", value_parser = parse_bandwidth)]
    network: Option<u64>,
    /// Size of each broker's disk, such as 2TB or 500GiB, unless the input shows less space
    #[arg(long, value_name = "SIZE", value_parser = parse_disk_size)]
    disk_size: Option<u64>,
}

impl CapacityArgs {
    pub fn inputs(&self) -> CapacityInputs {
        let Self { write_rate, fan_out, network, disk_size } = self.clone();
        CapacityInputs { write_rates: write_rate, fan_out, network, disk_size }
    }
}

const RATE_EXAMPLE: &str = "expected a data rate such as 50MB/s or 1Gbit/s";

pub fn parse_bandwidth(text: &str) -> Result<u64, &'static str> {
    cluster::parse_data_rate(text).filter(|rate| *rate > 0).ok_or(RATE_EXAMPLE)
}

fn parse_write_rate(text: &str) -> Result<WriteRate, &'static str> {
    let (topics, rate) = text.split_once('=').map_or((None, text), |(to, rate)| (Some(to), rate));
    Ok(WriteRate {
        topics: topics.map(|topics| topics.trim().to_owned()),
        bytes_per_second: cluster::parse_data_rate(rate).ok_or(RATE_EXAMPLE)?,
    })
}

fn parse_disk_size(text: &str) -> Result<u64, &'static str> {
    cluster::parse_size(text)
        .filter(|size| *size > 0)
        .ok_or("expected a size such as 2TB or 500GiB")
}

#[derive(Args, Clone, Copy, Debug)]
pub struct JobsArgs {
    /// Number of simulations to run in parallel [default: the number of cores]
    #[arg(long, short, value_name = "N")]
    jobs: Option<NonZeroUsize>,
}

impl JobsArgs {
    pub fn requested(self) -> Option<usize> {
        self.jobs.map(|jobs| jobs.get().min(JOBS_MAX))
    }

    pub fn count(self) -> usize {
        self.requested().unwrap_or_else(parallel::cores).min(JOBS_MAX)
    }

    /// Applies the option to the analyses, which take their thread count from [`parallel::cores`].
    pub fn apply(self) {
        if let Some(jobs) = self.requested() {
            parallel::set_cores(jobs);
        }
    }
}

/// Results that fail a run even if its scenario accepts them.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub struct DenyArgs {
    /// Fail on results that are otherwise only reported: known-issues, data-loss, or both
    /// (comma-separated)
    #[arg(long, value_name = "KIND", value_delimiter = ',', hide_possible_values = true)]
    deny: Vec<Denied>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Denied {
    KnownIssues,
    DataLoss,
}

impl DenyArgs {
    pub fn is_empty(&self) -> bool {
        self.deny.is_empty()
    }

    pub fn has_known_issues(&self) -> bool {
        self.deny.contains(&Denied::KnownIssues)
    }

    pub fn apply(&self, expect: &mut Expectations) {
        if self.has_known_issues() {
            expect.known.clear();
        }
        expect.denies_data_loss |= self.deny.contains(&Denied::DataLoss);
    }

    /// Formats these options as shell arguments.
    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        if self.has_known_issues() {
            words.push("--deny known-issues".to_owned());
        }
        if self.deny.contains(&Denied::DataLoss) {
            words.push("--deny data-loss".to_owned());
        }
        words
    }
}

/// A value of `--kafka-version`.
#[derive(Clone, Debug)]
pub struct RequestedKafka {
    /// The Kafka model that simulates the requested version.
    pub variant: KafkaVariant,
    /// The version number as the user wrote it, without the mode.
    pub number: String,
}

impl RequestedKafka {
    /// What to report if the requested version has no model of its own.
    pub fn approximation(&self) -> Option<NotSimulated> {
        versions::approximation("Kafka", &self.number, self.variant.version.name())
    }
}

impl fmt::Display for RequestedKafka {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.number, self.variant.mode())
    }
}

/// Parses a value of `--kafka-version`. Warns if the version is approximated by another version's
/// model.
pub fn parse_kafka_version(text: &str) -> Result<RequestedKafka, String> {
    let variant: KafkaVariant = text.parse()?;
    let number = text.trim().split('-').next().unwrap_or_default().to_owned();
    let requested = RequestedKafka { variant, number };
    if let Some(approximation) = requested.approximation() {
        terminal::print_warning(&format!(
            "not simulated: {approximation}, unless the nodes run Apache's code"
        ));
    }
    Ok(requested)
}

/// `--kafka-version` for commands that accept a single version.
#[derive(Args, Clone, Debug)]
pub struct KafkaVersionArgs {
    /// Kafka version to run, such as 4.1 or 2.8.2. Kafka 3 also needs a mode: 3.9-zookeeper or
    /// 3.9-kraft
    #[arg(long, value_name = "VERSION", value_parser = parse_kafka_version)]
    kafka_version: Option<RequestedKafka>,
}

impl KafkaVersionArgs {
    pub fn requested(&self) -> Option<&RequestedKafka> {
        self.kafka_version.as_ref()
    }

    pub fn variant(&self) -> Option<KafkaVariant> {
        self.requested().map(|requested| requested.variant)
    }
}
