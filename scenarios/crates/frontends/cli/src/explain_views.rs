//! The views of `rehearsal explain --show`: logs, requests, metrics and the cluster's state.

use std::ops::RangeInclusive;

use clap::{Args, ValueEnum};
use logging::{Level, Record};
use machine::{Duration, Instant, Metric};
use render::monitoring::{describe_exchange, describe_series};
use render::table::table;
use report::metrics::{Metrics, Series};
use report::requests::Exchange;
use report::run::{Run, Table};
use report::run_data;
use report::style::{Paint, Style};
use runner::Case;
use runner::cluster_description::DescriptionFilter;
use runner::{RequestFilter, RunObserver, ScrapeOptions};
use serde_json::{Value, json};

use crate::error::CommandError;
use crate::json::{self, ObjectType};
use crate::terminal;

/// With `--at`, logs and requests cover this much time before and after it.
const AROUND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum View {
    /// What each node logs, with the scenario's steps, outages and violations
    Logs,
    /// Decoded requests with their responses
    Requests,
    /// The metrics that change or, with --at, their values
    Metrics,
    /// The output of Kafka's describe tools, at --at or at the end of the run
    State,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Debugging")]
pub struct ViewArgs {
    /// Show these views of the run instead of the explanation (comma-separated)
    #[arg(long, value_name = "VIEW", value_delimiter = ',')]
    pub show: Vec<View>,
    /// Show only these nodes or clients (comma-separated)
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "show")]
    node: Vec<String>,
    /// Show only these partitions or topics, such as orders-0 or orders (comma-separated)
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "show")]
    partition: Vec<String>,
    /// Show only requests to these APIs, such as Produce (comma-separated)
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "show")]
    api: Vec<String>,
    /// Start of the period to show [default: the start of the run, or 1s before --at]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration, requires = "show")]
    from: Option<Duration>,
    /// End of the period to show [default: the end of the run, or 1s after --at]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration, requires = "show")]
    to: Option<Duration>,
    /// Also show debug logs, every repeated request, and the metrics that do not change
    #[arg(long, short, requires = "show")]
    verbose: bool,
}

/// A line of the log, or a request.
enum LogItem {
    Log(LogLine),
    Request(Exchange),
}

struct LogLine {
    at: Instant,
    level: Level,
    node: String,
    partition: Option<String>,
    logger: &'static str,
    message: String,
}

/// One run and the part of it to show.
pub struct Viewer<'a> {
    args: &'a ViewArgs,
    case: &'a Case<'a>,
    at: Option<Instant>,
    filter: RequestFilter,
    is_json: bool,
    style: Style,
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

fn unknown(noun: &str, name: &str, known: &[&str]) -> CommandError {
    let help = format!("expected one of {}", report::style::first_names(known, 20));
    CommandError::usage(format!("this run has no {noun} `{name}`"), help)
}

impl<'a> Viewer<'a> {
    pub fn new(
        args: &'a ViewArgs,
        case: &'a Case<'a>,
        at: Option<Duration>,
        is_json: bool,
    ) -> Result<Self, CommandError> {
        if !case.engine().is_model() && args.show.contains(&View::Metrics) {
            return Err(crate::engine_args::no_metrics());
        }

        let from = args.from.or(at.map(|at| at.saturating_sub(AROUND))).unwrap_or_default();
        let to =
            args.to.or(at.map(|at| at + AROUND)).map_or(Instant::NEVER, |to| Instant::ZERO + to);
        if Instant::ZERO + from > to {
            return Err(CommandError::Usage {
                message: "--from is after the end of the period".to_owned(),
                help: None,
            });
        }
        if case.plan().application.is_none()
            && from.max(at.unwrap_or_default()) > case.plan().duration
        {
            let help = format!("the run lasts {}", case.plan().duration);
            return Err(CommandError::usage("that time is after the end of the run", help));
        }

        let filter = RequestFilter {
            period: Instant::ZERO + from..=to,
            nodes: args.node.clone(),
            partitions: args.partition.clone(),
            apis: args.api.clone(),
            merges_repeats: !args.verbose,
            exchanges_max: usize::MAX,
        };
        let at = at.map(|at| Instant::ZERO + at);
        Ok(Self { args, case, at, filter, is_json, style: terminal::stdout_style() })
    }

    fn shows(&self, view: View) -> bool {
        self.args.show.contains(&view)
    }

    fn has_node(&self, name: &str) -> bool {
        self.args.node.is_empty() || self.args.node.iter().any(|node| node == name)
    }

    fn has_partition(&self, name: &str) -> bool {
        self.args.partition.is_empty() || self.filter.selects_partition(name)
    }

    /// Runs the plan and prints the views.
    pub fn print(&self) -> Result<Run, CommandError> {
        let mut lines = Vec::new();
        let mut on_log = |record: &Record<'_>| lines.extend(self.select(record));
        let has_partitions = !self.args.partition.is_empty();
        let charts = ScrapeOptions::for_charts(self.case.plan());
        let scrapes =
            ScrapeOptions { has_partitions: charts.has_partitions || has_partitions, ..charts };
        let mut observer = RunObserver {
            on_log: self.shows(View::Logs).then_some(&mut on_log),
            scrapes: self.shows(View::Metrics).then_some(scrapes),
            requests: self.shows(View::Requests).then(|| self.filter.clone()),
            ..RunObserver::default()
        };
        let (mut run, deployment) = self.case.run_with_deployment(&mut observer);

        // A misspelt filter would otherwise just print nothing.
        let nodes = Vec::from_iter(deployment.nodes.keys().map(String::as_str));
        if let Some(name) = self.args.node.iter().find(|name| !nodes.contains(&name.as_str())) {
            return Err(unknown("node", name, &nodes));
        }
        let partitions = &deployment.history.kafka.partitions;
        for wanted in &self.args.partition {
            if !partitions
                .iter()
                .map(|partition| &partition.name)
                .any(|name| *name.topic == **wanted || name.to_string() == *wanted)
            {
                let mut topics =
                    Vec::from_iter(partitions.iter().map(|partition| &*partition.name.topic));
                topics.sort_unstable();
                topics.dedup();
                return Err(unknown("partition", wanted, &topics));
            }
        }

        let requests = run_data::requests_mut(&mut run).take().map(|log| log.exchanges);
        let requests = requests.into_iter().flatten().map(LogItem::Request);
        if self.shows(View::Logs) || self.shows(View::Requests) {
            self.print_items(lines.into_iter().map(LogItem::Log).chain(requests).collect());
        }
        self.print_metrics(&run);
        if self.shows(View::State) {
            self.print_state(self.at.unwrap_or(*self.filter.period.end()));
        }
        Ok(run)
    }

    /// Steps, outages and violations are shown for every node, because they are the context. So are
    /// the simulator's lines without a partition for every partition.
    fn select(&self, record: &Record<'_>) -> Option<LogLine> {
        let at = record.at.filter(|at| self.filter.period.contains(at))?;
        // The simulator's warnings give context, so `--node` does not hide them.
        let is_context =
            record.component == machine::Component::Simulator && record.level <= Level::WARN;
        if record.level > Level::INFO && !self.args.verbose
            || !is_context && !self.has_node(record.node)
        {
            return None;
        }

        let partition = record.partition.map(ToString::to_string);
        let is_selected = match &partition {
            Some(name) => self.has_partition(name),
            None => {
                self.args.partition.is_empty() || record.component == machine::Component::Simulator
            }
        };
        if !is_selected {
            return None;
        }

        Some(LogLine {
            at,
            level: record.level,
            node: record.node.to_owned(),
            partition,
            logger: record.component.logger(),
            message: record.message.to_string(),
        })
    }

    fn print_items(&self, mut items: Vec<LogItem>) {
        items.sort_by_key(|item| match item {
            LogItem::Log(line) => line.at.as_micros(),
            LogItem::Request(exchange) => exchange.sent,
        });
        if items.is_empty() {
            terminal::print_to_stderr("No log lines or requests match.\n");
        }
        for item in items {
            let text = match item {
                LogItem::Log(line) => self.format_log_line(line),
                LogItem::Request(exchange) if self.is_json => {
                    let mut object = json!(exchange);
                    object["sent"] = json!(seconds(exchange.sent));
                    object["ended"] = json!(exchange.ended.map(seconds));
                    object["last_sent"] = json!(seconds(exchange.last_sent));
                    json::line(ObjectType::Request, &object)
                }
                LogItem::Request(exchange) => describe_exchange(&exchange, &self.style),
            };
            if !terminal::print(&text) {
                return;
            }
        }
    }

    fn format_log_line(&self, line: LogLine) -> String {
        let LogLine { at, level, node, partition, logger, message } = line;
        if self.is_json {
            let object = json!({
                "at": seconds(at.as_micros()),
                "level": level.as_str(),
                "node": node.trim_end_matches(':'),
                "partition": partition,
                "logger": logger,
                "message": message,
            });
            return json::line(ObjectType::Log, &object);
        }

        let text = logging::format_line(at, level, &node, &message, logger);
        match level {
            Level::ERROR => self.style.paint(Paint::Failure, &text) + "\n",
            Level::WARN => self.style.paint(Paint::Warning, &text) + "\n",
            _ => text + "\n",
        }
    }

    fn print_metrics(&self, run: &Run) {
        let Some(metrics) = run_data::metrics(run) else { return };
        let period = self.shown_scrapes(metrics);
        let selected: Vec<_> =
            metrics.series.iter().filter(|series| self.shows_series(series, &period)).collect();
        if self.is_json {
            for series in selected {
                terminal::print_json(ObjectType::Metric, &series_json(metrics, series, &period));
            }
        } else {
            terminal::print(&describe_series(metrics, &selected, period, &self.style));
        }
    }

    fn shown_scrapes(&self, metrics: &Metrics) -> RangeInclusive<u32> {
        if let Some(at) = self.at
            && self.args.from.is_none()
            && self.args.to.is_none()
        {
            let scrape = metrics.scrape_at(at.as_micros());
            return scrape..=scrape;
        }
        let from = match metrics.ready_at {
            // Every metric changes while the cluster starts, which would hide the later changes.
            Some(ready_at) if self.args.from.is_none() && self.at.is_none() => {
                ready_at + AROUND.as_micros()
            }
            _ => self.filter.period.start().as_micros(),
        };
        metrics.scrape_at(from)..=metrics.scrape_at(self.filter.period.end().as_micros())
    }

    fn shows_series(&self, series: &Series, period: &RangeInclusive<u32>) -> bool {
        // `up` already shows when the series of a node are absent.
        let first = series.value_at(*period.start()).unwrap_or(0);
        let mut changes = series.changes.iter().filter(|(at, _)| period.contains(at));
        let is_steady = changes.all(|(_, value)| value.is_none_or(|value| value == first));
        let is_routine =
            series.label("error") == Some("NONE") || period.start() != period.end() && is_steady;
        let is_in_scope = match series.partition() {
            Some(_) if self.args.partition.is_empty() => {
                self.args.verbose || series.metric == Metric::GroupLag.name()
            }
            Some(name) => self.has_partition(&name),
            None => self.args.partition.is_empty(),
        };
        is_in_scope && self.has_node(&series.node) && (self.args.verbose || !is_routine)
    }

    fn heading(&self, title: &str) -> String {
        format!("\n{}\n", self.style.paint(Paint::Bold, title))
    }

    /// Prints the state at a time, or at the end of the run if that is earlier.
    pub fn print_state(&self, at: Instant) {
        let mut running = self.case.clone().start(RunObserver::default());
        running.run_until(at, &mut |_| false);
        let state = running.view().describe(&DescriptionFilter {
            has_partition: &|name| {
                let is_internal = broker::topic_names::is_internal(&name.topic);
                self.has_partition(&name.to_string())
                    && (!is_internal || self.args.verbose || !self.args.partition.is_empty())
            },
            has_node: &|name| self.has_node(name),
        });
        let now = running.now();

        if self.is_json {
            let object = json!({
                "at": seconds(now.as_micros()),
                "nodes": state.nodes,
                "topics": state.topics,
                "quorum": state.quorum,
                "groups": state.groups,
                "replicas": state.replicas,
            });
            terminal::print_json(ObjectType::ClusterState, &object);
            return;
        }

        let mut text = self.heading(&format!("State at {now}"));
        for nodes in state.nodes {
            text += &table(nodes.columns, nodes.rows, &self.style);
            text.push('\n');
        }
        // Each heading brings its own blank line.
        text.pop();

        if !state.topics.is_empty() {
            text += &(self.heading("kafka-topics --describe") + &state.topics);
            if !self.args.verbose && self.args.partition.is_empty() {
                text += "Internal topics are omitted; --verbose shows them.\n";
            }
        }
        for (title, rows) in [
            ("kafka-metadata-quorum describe --replication", state.quorum),
            ("kafka-consumer-groups --describe --all-groups", state.groups),
            ("Replicas, as their own brokers see them", state.replicas),
        ] {
            if !rows.rows.is_empty() {
                text += &(self.heading(title) + &aligned(&rows));
            }
        }
        terminal::print(&text);
    }
}

/// The value of a series at the start of the period, and its changes within the period.
fn series_json(metrics: &Metrics, series: &Series, period: &RangeInclusive<u32>) -> Value {
    let start = *period.start();
    let mut samples = vec![(start, series.value_at(start))];
    samples.extend(series.changes.iter().filter(|(at, _)| *at > start && period.contains(at)));
    let values: Vec<_> = samples
        .into_iter()
        .map(|(at, value)| json!({ "at": seconds(metrics.time_of(at)), "value": value }))
        .collect();
    let labels = series.labels.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    json!({
        "metric": series.metric,
        "node": series.node,
        "labels": Value::Object(labels.collect()),
        "values": values,
    })
}

/// Aligns a table with spaces only, as Kafka's tools do.
fn aligned(table: &Table) -> String {
    let mut widths: Vec<_> = table.columns.iter().map(String::len).collect();
    for row in &table.rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.len().max(*width);
        }
    }
    let mut text = String::new();
    for cells in [&table.columns].into_iter().chain(&table.rows) {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        text += Vec::from_iter(padded).join("  ").trim_end();
        text.push('\n');
    }
    text
}
