//! Tests alert rules against failures, a healthy cluster and a rolling restart.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use cluster::{Cluster, StartTime};
use machine::{Duration, Instant, Metric, MetricSource};
use report::metrics::Metrics;
use runner::Case;

use report::run::{InferredOutage, Outage, Run};
use report::style::first_names;
use report::time::duration;
use runner::ScrapeOptions;
use scenario::build::{self, Builder};
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError};

use crate::alert_report::{AlertCase, AlertReport, Detection, Firing, OutageAlerts, SkippedRule};
use crate::error::AlertError;
use crate::exporter::{Exporter, series_id};
use crate::history::{hide_startup_errors, with_history};
use crate::inputs::{RuleInput, SeriesCatalog};
use crate::promtool::{self, RuleResults};
use crate::rules::{PrometheusRule, Rules};
use crate::selectors::NAME_LABEL;

/// A rule that needs a longer run than this to fire is not evaluated.
const DELAY_MAX: Duration = Duration::from_secs(3_600);
/// A run continues for this many scrapes after the slowest rule has had time to fire.
const EXTRA_SCRAPES: u64 = 3;
/// The time in which clients find their leaders and coordinators, once the cluster has started.
const CLIENT_START_TIME: Duration = Duration::from_secs(10);
/// In the rolling restart, each node is down for this long, which is typical of a pod or a JVM.
const RESTART_DOWNTIME: Duration = Duration::from_secs(30);
/// The time between a node's start and the next node's stop, in addition to the times for
/// starting and catching up.
const RESTART_PAUSE: Duration = Duration::from_secs(45);

/// A run with faults, for which alerts should fire.
pub struct FaultCase<'a> {
    /// What the run is about, such as `loss of kafka-1`.
    pub name: String,
    pub scenario: &'a Scenario,
    pub cluster: &'a Cluster,
    /// The scenario's finished run.
    pub run: &'a Run,
    pub inferred_outages: &'a [InferredOutage],
    /// What each generated client stands for, by client id. The user does not know these ids.
    pub operations: &'a BTreeMap<String, String>,
}

/// A run that was continued until every rule had had time to fire.
struct ScrapedRun {
    metrics: Metrics,
    outages: Vec<Outage>,
    evaluation: RuleResults,
}

/// Evaluates one set of rules.
pub struct AlertTester<'a> {
    rules: &'a [PrometheusRule],
    exporter: Exporter,
    scrape_interval: Duration,
    /// For each rule, what its own expression reads, or why that is not simulated.
    inputs: Vec<Result<Vec<RuleInput<'a>>, String>>,
    /// For each rule, the reason why it cannot be evaluated in any run.
    obstacles: Vec<Option<String>>,
}

impl Rules {
    /// Checks that `promtool` is installed and accepts the rules.
    ///
    /// # Errors
    /// Returns an installation hint, or the first invalid rule.
    pub fn check(&self) -> Result<(), AlertError> {
        promtool::check(&self.0)
    }
}

impl<'a> AlertTester<'a> {
    pub fn new(rules: &'a Rules, exporter: Exporter, scrape_interval: Duration) -> Self {
        let catalog = SeriesCatalog::new(&exporter.naming);
        let inputs = rules.0.iter().map(|rule| catalog.inputs_of(rule, rules)).collect();
        let mut tester =
            Self { rules: &rules.0, exporter, scrape_interval, inputs, obstacles: Vec::new() };
        tester.obstacles = (0..rules.0.len()).map(|index| tester.obstacle(index)).collect();
        tester
    }

    /// The rule and all recording rules that it depends on, directly or indirectly.
    fn with_dependencies(&self, index: usize) -> BTreeSet<usize> {
        let mut found = BTreeSet::from([index]);
        let mut open = vec![index];
        while let Some(next) = open.pop() {
            for selector in &self.rules[next].selection.selectors {
                let names = selector.values_of(NAME_LABEL).unwrap_or_default();
                for (other, rule) in self.rules.iter().enumerate() {
                    if names.iter().any(|name| rule.records(name)) && found.insert(other) {
                        open.push(other);
                    }
                }
            }
        }
        found
    }

    /// The longest time from a change to the rule's alert.
    fn delay_of(&self, index: usize) -> Duration {
        self.with_dependencies(index)
            .into_iter()
            .map(|index| &self.rules[index])
            .fold(Duration::ZERO, |sum, rule| sum + rule.pending_time + rule.selection.lookback)
    }

    /// How far into the past a rule and its dependencies look.
    fn lookback_of(&self, index: usize) -> Duration {
        self.with_dependencies(index)
            .into_iter()
            .map(|index| &self.rules[index])
            .fold(Duration::ZERO, |sum, rule| sum + rule.selection.lookback)
    }

    /// The scraped series that a rule depends on.
    fn inputs_of(&self, index: usize) -> Vec<RuleInput<'a>> {
        let mut all = Vec::new();
        for index in self.with_dependencies(index) {
            all.extend_from_slice(self.inputs[index].as_deref().unwrap_or_default());
        }
        all
    }

    fn obstacle(&self, index: usize) -> Option<String> {
        for index in self.with_dependencies(index) {
            if let Some(setting) = self.rules[index].unsupported_setting {
                return Some(format!("`{setting}` on a group is not supported"));
            }
            if let Err(reason) = &self.inputs[index] {
                return Some(reason.clone());
            }
        }
        if self.delay_of(index) > DELAY_MAX {
            return Some("its ranges and `for` add up to more than an hour".to_owned());
        }
        None
    }

    fn usable_rules(&self) -> impl Iterator<Item = usize> {
        (0..self.rules.len()).filter(|index| self.obstacles[*index].is_none())
    }

    /// The distinct selectors that must match a series for their rules to be evaluated.
    fn required_selectors(&self) -> Vec<String> {
        let inputs = self.usable_rules().flat_map(|index| self.inputs_of(index));
        Vec::from_iter(BTreeSet::from_iter(inputs.map(|input| input.required_selector())))
    }

    /// Runs a scenario until every rule has had time to fire, and evaluates the rules. The run's
    /// past is taken from `healthy`, or else from the run itself.
    fn observe(
        &self,
        scenario: &Scenario,
        cluster: &Cluster,
        seed: u64,
        healthy: Option<&Metrics>,
        on_progress: &mut dyn FnMut(Instant),
    ) -> Result<ScrapedRun, AlertError> {
        let needed = BTreeSet::from_iter(
            self.usable_rules()
                .flat_map(|index| self.inputs_of(index))
                .map(|input| input.metric.name()),
        );

        let delay = self.usable_rules().map(|index| self.delay_of(index)).max().unwrap_or_default();
        let interval = self.scrape_interval;
        let options = ScrapeOptions { interval, skips_startup: true, has_partitions: true };
        let kept = self.usable_rules().map(|index| self.rules[index].keep_firing_time).max();
        let extension = delay
            + kept.unwrap_or_default().min(DELAY_MAX)
            + interval.saturating_mul(EXTRA_SCRAPES);
        let (mut metrics, outages) =
            Case::new(scenario, cluster, seed).scrape_beyond_end(options, extension, on_progress);
        if metrics.scrapes == 0 {
            return Err(AlertError::ClusterNeverStarts);
        }

        // Make the series look like those of a cluster that has been running for a long time.
        let startup = CLIENT_START_TIME.as_micros().div_ceil(interval.as_micros()) as u32;
        let original = metrics.clone();
        hide_startup_errors(&mut metrics, healthy.unwrap_or(&original), startup);
        let lookback =
            self.usable_rules().map(|index| self.lookback_of(index)).max().unwrap_or_default();
        let past_scrapes = lookback.as_micros().div_ceil(interval.as_micros()) as u32;
        let extended = with_history(&metrics, healthy.unwrap_or(&metrics), past_scrapes);

        // `promtool` gets only the series that some rule needs.
        let mut input = Vec::new();
        for series in extended.series.iter().filter(|series| needed.contains(series.metric)) {
            if let Some(exported) = self.exporter.export(series) {
                input.push((series_id(&exported.name, &exported.labels), series));
            }
        }

        // The user's labels can override those that tell two series apart.
        let mut ids = BTreeSet::new();
        if let Some((id, _)) = input.iter().find(|(id, _)| !ids.insert(id)) {
            return Err(AlertError::DuplicateSeries { id: id.clone() });
        }

        let rules = Vec::from_iter(self.usable_rules().map(|index| (index, &self.rules[index])));
        let mut evaluation =
            promtool::evaluate(&rules, &self.required_selectors(), &input, &extended)?;
        // The prepended past is not part of the run.
        evaluation.firing.drain(..past_scrapes as usize);
        Ok(ScrapedRun { metrics, outages, evaluation })
    }

    /// Evaluates the rules for each case, and for the first case's cluster and clients without
    /// faults and during a rolling restart. `on_progress` receives the name of the current run and
    /// its simulated time.
    ///
    /// # Errors
    /// `promtool` fails, a cluster never starts, or a scenario has an application.
    pub fn test(
        &self,
        cases: &[FaultCase<'_>],
        on_progress: &dyn Fn(&str, Instant),
    ) -> Result<AlertReport, AlertError> {
        let Some(&FaultCase { scenario, cluster, run, .. }) = cases.first() else {
            let obstacles = vec![Some("no failure was run".to_owned()); self.rules.len()];
            return Ok(self.report_without_runs(&obstacles));
        };
        if scenario.application.is_some() {
            return Err(AlertError::HasApplication);
        }

        let observe = |name: &str, scenario, cluster, seed, healthy: Option<&Metrics>| {
            self.observe(scenario, cluster, seed, healthy, &mut |at| on_progress(name, at))
        };
        let mut healthy =
            Scenario { steps: Vec::new(), expect: Default::default(), ..scenario.clone() };
        // An alert that only needs time to fire must also fire without faults.
        for case in cases {
            healthy.duration.value = healthy.duration.value.max(case.scenario.duration.value);
        }
        let restart = rolling_restart(&healthy, cluster)?;
        let mut observed = vec![observe("healthy cluster", &healthy, cluster, run.seed, None)?];
        let past = Some(&observed[0].metrics);
        observed.push(observe("rolling restart", &restart, cluster, run.seed, past)?);

        let mut other_seeds = Vec::new();
        for FaultCase { name, scenario, cluster, run: faulted, .. } in cases {
            // Another seed may place the replicas differently, so it needs its own past.
            let past = if faulted.seed == run.seed {
                &observed[0]
            } else {
                let seen = observe("healthy cluster", &healthy, cluster, faulted.seed, None)?;
                other_seeds.push(seen);
                other_seeds.last().expect("a run was just added")
            };
            observed.push(observe(name, scenario, cluster, faulted.seed, Some(&past.metrics))?);
        }

        // `observed` holds the healthy run, the rolling restart, and then the cases.
        let obstacles = self.obstacles_after(&observed);
        assert_eq!(observed.len(), 2 + cases.len(), "every case has one run");
        let mut healthy = self.firings_in(&observed[0], &obstacles);
        for seen in &other_seeds {
            let mut firings = self.firings_in(seen, &obstacles);
            firings.retain(|firing| healthy.iter().all(|known| known.rule != firing.rule));
            healthy.extend(firings);
        }
        let rolling_restart = self.firings_in(&observed[1], &obstacles);
        let mut report =
            AlertReport { healthy, rolling_restart, ..self.report_without_runs(&obstacles) };
        for (case, seen) in cases.iter().zip(&observed[2..]) {
            let firings = self.firings_in(seen, &obstacles);
            let result = self.evaluate_case(case, &seen.outages, firings, &report);
            report.cases.push(result);
        }
        Ok(report)
    }

    fn report_without_runs(&self, obstacles: &[Option<String>]) -> AlertReport {
        let mut evaluated = Vec::new();
        let mut not_evaluated = Vec::new();
        for (rule, obstacle) in self.rules.iter().zip(obstacles).filter(|(rule, _)| rule.is_alert) {
            let alert = rule.name.clone();
            match obstacle {
                Some(reason) => not_evaluated.push(SkippedRule { alert, reason: reason.clone() }),
                None => evaluated.push(alert),
            }
        }

        AlertReport {
            naming: self.exporter.naming.source.clone(),
            scrape_interval: duration(self.scrape_interval.as_micros()),
            evaluated,
            not_evaluated,
            cases: Vec::new(),
            healthy: Vec::new(),
            rolling_restart: Vec::new(),
            notes: Vec::from_iter(self.exporter_note(obstacles)),
            gate: None,
        }
    }

    /// Whether a rule reads a metric that the JMX exporter names.
    pub fn depends_on_naming(&self) -> bool {
        self.usable_rules()
            .flat_map(|index| self.inputs_of(index))
            .any(|input| input.metric.source() != MetricSource::Exporter)
    }

    /// The firings of all rules without an obstacle, ordered by start time.
    fn firings_in(&self, seen: &ScrapedRun, obstacles: &[Option<String>]) -> Vec<Firing> {
        let mut firings = Vec::new();
        for (index, rule) in self.rules.iter().enumerate() {
            if obstacles[index].is_none() {
                firings.extend(firings_of(index, rule, &seen.metrics, &seen.evaluation));
            }
        }
        firings.sort_by_key(|firing| firing.from);
        firings
    }

    /// Finds the alerts for each outage. `observed` holds the outages of the continued run, because
    /// an outage that is open at the scenario's end may close before any alert fires.
    fn evaluate_case(
        &self,
        case: &FaultCase<'_>,
        observed: &[Outage],
        firings: Vec<Firing>,
        report: &AlertReport,
    ) -> AlertCase {
        let end = case.run.end();
        let mut outages = Vec::new();
        for outage in observed.iter().filter(|outage| outage.from <= end) {
            let operation = case.operations.get(&outage.client).unwrap_or(&outage.operation);
            let mut outage = OutageAlerts::untested(operation, outage.from, outage.to);
            self.find_alerts(&mut outage, &firings, report);
            outages.push(outage);
        }
        for inferred in case.inferred_outages {
            let mut outage =
                OutageAlerts::untested(&inferred.operation, inferred.from, inferred.to);
            if inferred.is_reproduced {
                self.find_alerts(&mut outage, &firings, report);
            }
            outages.push(outage);
        }

        let outages = merge_outages(outages, report.scrape_interval);
        let first_fault = case.run.steps.iter().find(|step| step.had_effect()).map(|step| step.at);
        AlertCase { name: case.name.clone(), first_fault, end, outages, firings }
    }

    fn needs_exporter(&self, index: usize) -> bool {
        // Prometheus itself provides `up`.
        self.inputs_of(index)
            .iter()
            .map(|input| input.metric)
            .any(|metric| metric.source() == MetricSource::Exporter && metric != Metric::Up)
    }

    /// Names the evaluated alerts that work only if a separate exporter is deployed.
    fn exporter_note(&self, obstacles: &[Option<String>]) -> Option<String> {
        let mut names = BTreeSet::new();
        for (index, rule) in self.rules.iter().enumerate() {
            if rule.is_alert && obstacles[index].is_none() && self.needs_exporter(index) {
                names.insert(&*rule.name);
            }
        }
        if names.is_empty() {
            return None;
        }
        Some(format!(
            "these alerts need kafka_exporter or zookeeper-exporter, which is assumed to be \
             deployed: {}",
            first_names(&Vec::from_iter(names), 5)
        ))
    }

    /// Adds the rules with a selector that matched no series in any run to the known obstacles.
    fn obstacles_after(&self, observed: &[ScrapedRun]) -> Vec<Option<String>> {
        let mut unmatched = BTreeSet::new();
        for (index, selector) in self.required_selectors().into_iter().enumerate() {
            if observed.iter().all(|seen| !seen.evaluation.matched.contains(&index)) {
                unmatched.insert(selector);
            }
        }

        let mut obstacles = self.obstacles.clone();
        for index in self.usable_rules() {
            let inputs = self.inputs_of(index);
            if let Some(input) =
                inputs.iter().find(|it| unmatched.contains(&it.required_selector()))
            {
                obstacles[index] = Some(self.explain_unmatched(input, observed));
            }
        }
        obstacles
    }

    fn explain_unmatched(&self, input: &RuleInput<'_>, observed: &[ScrapedRun]) -> String {
        let example = observed
            .iter()
            .flat_map(|seen| &seen.metrics.series)
            .filter(|series| series.metric == input.metric.name())
            .find_map(|series| self.exporter.export(series));
        match example {
            None => format!("nothing in this cluster reports `{}`", input.metric.name()),
            Some(series) => format!(
                "`{}` matches no series in these runs, whose labels look like {}. If \
                 yours differ, pass them with --label",
                input.selector.text,
                series_id("", &series.labels)
            ),
        }
    }

    /// Records the alerts that fire during an outage or at the scrape after it.
    fn find_alerts(&self, outage: &mut OutageAlerts, firings: &[Firing], report: &AlertReport) {
        let latest = outage.to.map(|to| to + report.scrape_interval);
        let during = firings.iter().filter(|firing| {
            latest.is_none_or(|latest| firing.from <= latest)
                && firing.to.is_none_or(|to| to > outage.from)
        });

        let mut alerts = BTreeSet::new();
        let mut is_certain = report.not_evaluated.is_empty();
        for firing in during {
            if !report.is_noise(firing) {
                alerts.insert(firing.alert.clone());
            } else if !self.inputs_of(firing.rule).is_empty() {
                // The rule also fires without faults, but may now fire for other series. That
                // cannot happen to a watchdog such as `vector(1)`.
                is_certain = false;
            }
        }

        outage.is_tested = true;
        outage.detection = match (alerts.is_empty(), is_certain) {
            (false, _) => Detection::Alerted,
            (true, true) => Detection::Silent,
            (true, false) => Detection::Unknown,
        };
        outage.alerts = Vec::from_iter(alerts);
    }
}

/// Combines outages that have the same result, overlap, and end at about the same time. The longest
/// one represents the others.
fn merge_outages(
    mut outages: Vec<OutageAlerts>,
    tolerance: std::time::Duration,
) -> Vec<OutageAlerts> {
    outages.sort_by_key(|outage| Reverse(outage.end() - outage.from));
    let mut merged: Vec<OutageAlerts> = Vec::new();
    for outage in outages {
        let same = merged.iter_mut().find(|other| {
            (other.is_tested, other.detection) == (outage.is_tested, outage.detection)
                && other.alerts == outage.alerts
                && other.from.max(outage.from) <= other.end().min(outage.end())
                && other.end().abs_diff(outage.end()) <= tolerance
        });
        match same {
            Some(same) if same.operation == outage.operation => {}
            Some(same) => {
                same.other_operations.insert(outage.operation);
            }
            None => merged.push(outage),
        }
    }
    merged.sort_by_key(|outage| outage.from);
    merged
}

/// The periods in which a rule was firing.
fn firings_of(
    index: usize,
    rule: &PrometheusRule,
    metrics: &Metrics,
    evaluation: &RuleResults,
) -> Vec<Firing> {
    let mut firings: Vec<Firing> = Vec::new();
    for (scrape, firing) in (0..).zip(&evaluation.firing) {
        let at = duration(metrics.time_of(scrape));
        match (firings.last_mut().filter(|last| last.to.is_none()), firing.contains(&index)) {
            (Some(open), false) => open.to = Some(at),
            (None, true) => firings.push(Firing {
                rule: index,
                alert: rule.name.clone(),
                severity: rule.labels.get("severity").cloned(),
                from: at,
                to: None,
            }),
            _ => {}
        }
    }
    firings
}

/// Adds a controlled restart of every node, one at a time, to a scenario without steps.
fn rolling_restart(healthy: &Scenario, cluster: &Cluster) -> Result<Scenario, ScenarioError> {
    let servers = cluster.zookeepers.iter().map(|server| &server.name);
    let nodes = servers.chain(cluster.kafka_nodes().map(|node| &node.name));
    let mut scenario = Builder::from(healthy.clone());

    let hardware = &cluster.hardware;
    let start_times =
        [hardware.zookeeper_start_time, hardware.controller_start_time, hardware.broker_start_time];
    let mut start_time = Duration::ZERO;
    for StartTime::Always(_, max) | StartTime::Restarts(_, max) in start_times {
        start_time = start_time.max(max);
    }

    // A start has no effect on a broker that is still stopping.
    let until_start = hardware.broker_stop_time + RESTART_DOWNTIME;
    let mut at = RESTART_PAUSE + start_time + hardware.start_spread;
    for node in nodes.filter(|node| !cluster.new_nodes.contains(*node)) {
        let stop = build::stop(Selector::node(node)).at(at).lasting(until_start);
        scenario = scenario.step(stop.best_effort(true));
        at = at + until_start + start_time + hardware.catch_up_time + RESTART_PAUSE;
    }
    scenario.duration(at).try_into()
}
