//! The options that describe the user's monitoring: alert rules, metric names and labels.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use cluster::Cluster;
use import::Source;
use machine::Duration;
use monitoring::{AlertTester, Exporter, FaultCase, Naming, Rules};

use crate::error::CommandError;
use crate::json::ObjectType;
use crate::{progress, terminal};

/// The scrape interval for alerts, unless one is given. Prometheus' example configuration uses it.
const ALERT_SCRAPE_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Monitoring")]
pub struct MonitoringArgs {
    /// Report which alerts fire, and which outages raise none. Takes a Prometheus rule file or a
    /// PrometheusRule, and needs `promtool`. Can be repeated
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub alerts: Vec<PathBuf>,
    /// The JMX exporter configuration that names the metrics: strimzi or confluent [default: what
    /// the cluster files or the rules imply, otherwise strimzi]
    #[arg(long, value_name = "VENDOR")]
    metric_names: Option<Naming>,
    /// Add a label to every target, such as env=prod or host={node}. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_label)]
    label: Vec<(String, String)>,
    /// Time between two scrapes [default: 15s for alerts, otherwise about 600 scrapes per run]
    #[arg(long, value_name = "TIME", value_parser = parse_interval)]
    pub scrape_interval: Option<Duration>,
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE, such as env=prod")?;
    let is_name = name.chars().all(|symbol| symbol.is_ascii_alphanumeric() || symbol == '_')
        && name.starts_with(|symbol: char| !symbol.is_ascii_digit())
        && !name.starts_with("__");
    if !is_name {
        return Err(
            "a label name has letters, digits and `_`, and starts with neither a digit nor `__`",
        );
    }
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    let interval = what_if::parse_duration(text)?;
    // Prometheus considers a series stale after five minutes without a sample.
    let allowed = Duration::from_millis(10)..=Duration::from_secs(240);
    if !allowed.contains(&interval) {
        return Err("expected an interval from 10ms to 4m".to_owned());
    }
    Ok(Duration::from_millis(interval.as_millis()))
}

impl MonitoringArgs {
    /// Reads and checks the files of `--alerts`; `None` without that option.
    pub fn read_rules(&self) -> Result<Option<Rules>, CommandError> {
        if self.alerts.is_empty() {
            return Ok(None);
        }
        if self.scrape_interval.is_some_and(|interval| interval < Duration::from_secs(1)) {
            let message = "alerts need a scrape interval of at least 1s";
            return Err(CommandError::usage(message, "use the interval of your Prometheus"));
        }

        let mut sources = Vec::new();
        for path in &self.alerts {
            let name = path.display().to_string();
            match std::fs::read_to_string(path) {
                Ok(text) => sources.push(Source { name, text }),
                Err(cause) => {
                    let help = "--alerts takes a Prometheus rule file or a PrometheusRule";
                    return Err(CommandError::Read { file: name, cause, help: Some(help) });
                }
            }
        }

        let rules = Rules::parse(&sources)?;
        rules.check()?;
        Ok(Some(rules))
    }

    pub fn exporter(&self, cluster: &Cluster, rules: Option<&Rules>) -> Exporter {
        let implied = Naming::of(cluster).or(rules.map(Rules::implied_naming));
        Exporter::new(
            cluster,
            self.metric_names.or(implied).unwrap_or_default(),
            self.label.clone(),
        )
    }

    /// Tests the rules against the cases, which must not be empty, and prints the result.
    pub fn test_alerts(
        &self,
        rules: &Rules,
        cases: &[FaultCase<'_>],
        notes: Vec<String>,
        is_json: bool,
    ) -> Result<(), CommandError> {
        let interval = self.scrape_interval.unwrap_or(ALERT_SCRAPE_INTERVAL);
        let tester =
            AlertTester::new(rules, self.exporter(cases[0].cluster, Some(rules)), interval);

        let progress = progress::start(None, "testing alerts");
        let on_progress = |name: &str, at: machine::Instant| {
            progress
                .set_message(format!("testing alerts: {name}, {} s", at.as_micros() / 1_000_000));
        };
        let mut report = tester.test(cases, &on_progress)?;
        report.notes.extend(notes);
        progress.finish_and_clear();

        if is_json {
            terminal::print_json(ObjectType::Alerts, &report);
        } else {
            terminal::print(&format!("\n{}", report.render(&terminal::stdout_style())));
        }
        Ok(())
    }
}
