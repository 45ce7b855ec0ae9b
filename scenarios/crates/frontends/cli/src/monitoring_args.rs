//! The options that describe the user's monitoring: alert rules, metric names and labels.

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueHint};
use cluster::Cluster;
use import::Source;
use machine::Duration;
use monitoring::{
    AlertReport, AlertTester, Exporter, FaultCase, Naming, NamingPreset, NamingSource, Rules,
};
use report::time::duration;

use crate::error::CommandError;
use crate::progress;

/// The scrape interval for alerts, unless one is given. Prometheus' example configuration uses it.
const ALERT_SCRAPE_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Monitoring")]
pub struct MonitoringArgs {
    /// Report which alerts fire, and which outages raise none. Takes a Prometheus rule file or a
    /// PrometheusRule, and needs `promtool`. Can be repeated
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub alerts: Vec<PathBuf>,
    /// Exit with 1 if an outage raises no alert, and with 2 if that cannot be decided. Outages of
    /// up to TIME are ignored
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    #[arg(require_equals = true, requires = "alerts")]
    must_alert: Option<Option<Duration>>,
    /// Your JMX exporter configuration, which may be in a ConfigMap, or one of strimzi, confluent,
    /// mixed-case and default [default: what the cluster files or the rules imply, otherwise
    /// strimzi]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = parse_naming)]
    metric_names: Option<Arc<Naming>>,
    /// Add a label to every target, such as env=prod or host={node}. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_label)]
    label: Vec<(String, String)>,
    /// Time between two scrapes [default: 15s for alerts, otherwise about 600 scrapes per run]
    #[arg(long, value_name = "TIME", value_parser = parse_interval)]
    pub scrape_interval: Option<Duration>,
}

/// Looks up a preset, or else reads a file.
pub fn parse_naming(name: &str) -> Result<Arc<Naming>, String> {
    if let Some(preset) = NamingPreset::ALL.into_iter().find(|preset| preset.name() == name) {
        return Ok(Arc::new(Naming::from(preset)));
    }
    let text = cluster::text::read(name).map_err(|cause| {
        let presets = NamingPreset::ALL.map(NamingPreset::name).join(", ");
        format!("expected {presets} or a readable file: {cause}")
    })?;
    let naming = Naming::parse(&Source { name: name.to_owned(), text });
    naming.map(Arc::new).map_err(|error| error.to_string())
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
    /// The files that no output may overwrite.
    pub fn input_files(&self) -> Vec<PathBuf> {
        let mut files = self.alerts.clone();
        if let Some(Naming { source: NamingSource::File(path), .. }) = self.metric_names.as_deref()
        {
            files.push(PathBuf::from(path));
        }
        files
    }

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
            match cluster::text::read(path) {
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
        let naming = self.metric_names.as_deref().cloned().unwrap_or_else(|| {
            let implied = NamingPreset::of(cluster).or(rules.map(Rules::implied_naming));
            Naming::from(implied.unwrap_or(NamingPreset::Strimzi))
        });
        Exporter::new(cluster, naming, self.label.clone())
    }

    /// Tests the rules against the cases. Any of the `unknowns` keeps `--must-alert` from passing.
    pub fn test_alerts(
        &self,
        rules: &Rules,
        cluster: &Cluster,
        cases: &[FaultCase<'_>],
        notes: Vec<String>,
        mut unknowns: Vec<String>,
    ) -> Result<AlertReport, CommandError> {
        let interval = self.scrape_interval.unwrap_or(ALERT_SCRAPE_INTERVAL);
        let tester = AlertTester::new(rules, self.exporter(cluster, Some(rules)), interval);

        let progress = progress::start(None, "testing alerts");
        let on_progress = |name: &str, at: machine::Instant| {
            progress
                .set_message(format!("testing alerts: {name}, {} s", at.as_micros() / 1_000_000));
        };
        let mut report = tester.test(cases, &on_progress)?;
        report.notes.extend(notes);
        progress.finish_and_clear();

        if let Some(tolerated) = self.must_alert {
            if self.metric_names.is_none() && tester.depends_on_naming() {
                unknowns.push("the metric names are assumed; pass --metric-names".to_owned());
            }
            report.require_alerts(tolerated.map(|time| duration(time.as_micros())), &unknowns);
        }
        Ok(report)
    }
}
