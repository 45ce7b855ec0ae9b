//! Tests alert rules against failures, a healthy cluster and a rolling restart.

use std::collections::BTreeSet;

use cluster::{Cluster, StartTime};
use machine::{Duration, Instant, Metric, MetricSource};
use report::metrics::Metrics;

use report::run::{InferredOutage, Outage, Run};
use report::style::first_names;
use report::time::{Micros, duration};
use runner::ScrapeOptions;
use scenario::build::{self, Builder};
use scenario::plan::make_plan;
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError};

use crate::alert_report::{AlertCase, AlertReport, Firing, OutageAlerts, SkippedRule};
use crate::error::AlertError;
use crate::exporter::{Exporter, Naming, series_id};
use crate::history::{hide_startup_errors, with_history};
use crate::promtool::{self, RuleResults};
use crate::rules::{PrometheusRule, Rules};
use crate::selectors::SeriesSelector;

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
        let mut tester = Self { rules: &rules.0, exporter, scrape_interval, obstacles: Vec::new() };
        tester.obstacles = (0..rules.0.len()).map(|index| tester.obstacle(index)).collect();
        tester
    }

    /// The rule and all recording rules that it depends on, directly or indirectly.
    fn with_dependencies(&self, index: usize) -> Vec<&'a PrometheusRule> {
        let mut found = BTreeSet::from([index]);
        let mut open = vec![index];
        while let Some(next) = open.pop() {
            for selector in &self.rules[next].selection.selectors {
                for (other, rule) in self.rules.iter().enumerate() {
                    if rule.records(&selector.name) && found.insert(other) {
                        open.push(other);
                    }
                }
            }
        }
        found.into_iter().map(|index| &self.rules[index]).collect()
    }

    /// The longest time from a change to the rule's alert.
    fn delay_of(&self, index: usize) -> Duration {
        self.with_dependencies(index)
            .iter()
            .fold(Duration::ZERO, |sum, rule| sum + rule.pending_time + rule.selection.lookback)
    }

    /// How far into the past a rule and its dependencies look.
    fn lookback_of(&self, index: usize) -> Duration {
        self.with_dependencies(index)
            .iter()
            .fold(Duration::ZERO, |sum, rule| sum + rule.selection.lookback)
    }

    /// The selectors of scraped series that a rule depends on.
    fn inputs_of(&self, index: usize) -> impl Iterator<Item = &'a SeriesSelector> {
        let all = self.rules;
        self.with_dependencies(index)
            .into_iter()
            .flat_map(|rule| &rule.selection.selectors)
            .filter(move |selector| !all.iter().any(|rule| rule.records(&selector.name)))
    }

    fn obstacle(&self, index: usize) -> Option<String> {
        let rules = self.with_dependencies(index);
        if let Some(setting) = rules.iter().find_map(|rule| rule.unsupported_setting) {
            return Some(format!("`{setting}` on a group is not supported"));
        }

        let naming = self.exporter.naming;
        let Some(missing) =
            self.inputs_of(index).find(|selector| self.metric_named(&selector.name).is_none())
        else {
            if self.delay_of(index) > DELAY_MAX {
                return Some("its ranges and `for` add up to more than an hour".to_owned());
            }
            return None;
        };

        let name = &missing.name;
        let other = if naming == Naming::Strimzi { Naming::Confluent } else { Naming::Strimzi };
        Some(if name.is_empty() {
            format!(
                "`{}` has no metric name, so it may select series that are not simulated",
                missing.text
            )
        } else if other.metric_named(name).is_some() && naming.metric_named(name).is_none() {
            format!(
                "`{name}` exists with {}'s names, but not with {}'s",
                other.vendor(),
                naming.vendor()
            )
        } else {
            format!("`{name}` is not simulated")
        })
    }

    /// A real Prometheus does not have the simulator's own metrics, so rules cannot use them.
    fn metric_named(&self, name: &str) -> Option<Metric> {
        let metric = self.exporter.naming.metric_named(name);
        metric.filter(|metric| metric.source() != MetricSource::Simulator)
    }

    fn usable_rules(&self) -> impl Iterator<Item = usize> {
        (0..self.rules.len()).filter(|index| self.obstacles[*index].is_none())
    }

    /// The distinct selectors that must match a series for their rules to be evaluated. Kafka
    /// creates an error count only when the error first occurs, so those are exempt.
    fn required_selectors(&self) -> Vec<&'a str> {
        let inputs = self
            .usable_rules()
            .flat_map(|index| self.inputs_of(index))
            .filter(|selector| self.metric_named(&selector.name) != Some(Metric::Errors));
        Vec::from_iter(BTreeSet::from_iter(inputs.map(|selector| &*selector.text)))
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
                .filter_map(|selector| self.metric_named(&selector.name)),
        );

        let delay = self.usable_rules().map(|index| self.delay_of(index)).max().unwrap_or_default();
        let interval = self.scrape_interval;
        let options = ScrapeOptions { interval, skips_startup: true, has_partitions: true };
        let plan = make_plan(scenario, cluster, seed);
        let kept = self.usable_rules().map(|index| self.rules[index].keep_firing_time).max();
        let extension = delay
            + kept.unwrap_or_default().min(DELAY_MAX)
            + interval.saturating_mul(EXTRA_SCRAPES);
        let (mut metrics, outages) =
            runner::scrape_beyond_end(&plan, cluster, options, extension, on_progress);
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
        for series in &extended.series {
            let metric = Metric::named(series.metric).filter(|metric| needed.contains(metric));
            if let Some(name) = metric.and_then(|metric| self.exporter.naming.name_of(metric)) {
                input.push((series_id(&name, &self.exporter.labels_of(series)), series));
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
    ///
    /// # Panics
    /// If there are no cases.
    pub fn test(
        &self,
        cases: &[FaultCase<'_>],
        on_progress: &dyn Fn(&str, Instant),
    ) -> Result<AlertReport, AlertError> {
        assert!(!cases.is_empty(), "the first case provides the healthy cluster");
        let FaultCase { scenario, cluster, run, .. } = cases[0];
        if scenario.application.is_some() {
            return Err(AlertError::HasApplication);
        }

        let observe = |name: &str, scenario, cluster, seed, healthy: Option<&Metrics>| {
            self.observe(scenario, cluster, seed, healthy, &mut |at| on_progress(name, at))
        };
        let healthy =
            Scenario { steps: Vec::new(), expect: Default::default(), ..scenario.clone() };
        let restart = rolling_restart(&healthy, cluster)?;
        let mut observed = vec![observe("healthy cluster", &healthy, cluster, run.seed, None)?];
        let past = Some(&observed[0].metrics);
        observed.push(observe("rolling restart", &restart, cluster, run.seed, past)?);

        for FaultCase { name, scenario, cluster, run: faulted, .. } in cases {
            // Another seed may place the replicas differently, so it needs its own past.
            let past = if faulted.seed == run.seed {
                &observed[0]
            } else {
                &observe("healthy cluster", &healthy, cluster, faulted.seed, None)?
            };
            observed.push(observe(name, scenario, cluster, faulted.seed, Some(&past.metrics))?);
        }

        // `observed` holds the healthy run, the rolling restart, and then the cases.
        let obstacles = self.obstacles_after(&observed);
        assert_eq!(observed.len(), 2 + cases.len(), "every case has one run");
        let healthy = self.firings_in(&observed[0], &obstacles);
        let rolling_restart = self.firings_in(&observed[1], &obstacles);
        let mut results = Vec::new();
        for (case, seen) in cases.iter().zip(&observed[2..]) {
            let firings = self.firings_in(seen, &obstacles);
            results.push(self.evaluate_case(case, &seen.outages, firings, &healthy));
        }

        let mut evaluated = Vec::new();
        let mut not_evaluated = Vec::new();
        for (rule, obstacle) in self.rules.iter().zip(&obstacles).filter(|(rule, _)| rule.is_alert)
        {
            let alert = rule.name.clone();
            match obstacle {
                Some(reason) => not_evaluated.push(SkippedRule { alert, reason: reason.clone() }),
                None => evaluated.push(alert),
            }
        }

        Ok(AlertReport {
            naming: self.exporter.naming,
            scrape_interval: duration(self.scrape_interval.as_micros()),
            evaluated,
            not_evaluated,
            cases: results,
            healthy,
            rolling_restart,
            notes: Vec::from_iter(self.exporter_note(&obstacles)),
        })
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
        healthy: &[Firing],
    ) -> AlertCase {
        let end = case.run.end();
        let mut outages = Vec::new();
        for outage in observed.iter().filter(|outage| outage.from <= end) {
            outages.push(OutageAlerts {
                operation: outage.operation.clone(),
                from: outage.from,
                to: outage.to,
                is_tested: true,
                alerts: self.alerts_between(outage.from, outage.to, &firings, healthy),
            });
        }

        for outage in case.inferred_outages {
            let alerts = if outage.is_reproduced {
                self.alerts_between(outage.from, outage.to, &firings, healthy)
            } else {
                Vec::new()
            };
            outages.push(OutageAlerts {
                operation: outage.operation.clone(),
                from: outage.from,
                to: outage.to,
                is_tested: outage.is_reproduced,
                alerts,
            });
        }

        let first_fault = case.run.steps.iter().find(|step| step.had_effect()).map(|step| step.at);
        AlertCase { name: case.name.clone(), first_fault, end, outages, firings }
    }

    fn needs_exporter(&self, index: usize) -> bool {
        // Prometheus itself provides `up`.
        self.inputs_of(index)
            .filter_map(|selector| self.metric_named(&selector.name))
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
            if let Some(selector) =
                self.inputs_of(index).find(|selector| unmatched.contains(&*selector.text))
            {
                obstacles[index] = self.explain_unmatched(selector, observed);
            }
        }
        obstacles
    }

    fn explain_unmatched(
        &self,
        selector: &SeriesSelector,
        observed: &[ScrapedRun],
    ) -> Option<String> {
        let metric = self.metric_named(&selector.name)?;
        let mut series = observed.iter().flat_map(|seen| &seen.metrics.series);
        Some(match series.find(|series| series.metric == metric.name()) {
            None => format!("nothing in this cluster reports `{}`", selector.name),
            Some(series) => format!(
                "`{}` matches no series in these runs, whose labels look like {}. If \
                 yours differ, pass them with --label",
                selector.text,
                series_id("", &self.exporter.labels_of(series))
            ),
        })
    }

    /// The alerts that fire during an outage or at the scrape after it. An alert that also fires on
    /// a healthy cluster says nothing about the outage.
    fn alerts_between(
        &self,
        from: std::time::Duration,
        to: Option<std::time::Duration>,
        firings: &[Firing],
        healthy: &[Firing],
    ) -> Vec<String> {
        let latest = to.map(|to| duration(to.micros() + self.scrape_interval.as_micros()));
        let during = firings.iter().filter(|firing| {
            latest.is_none_or(|latest| firing.from <= latest)
                && firing.to.is_none_or(|to| to > from)
                && healthy.iter().all(|noise| noise.rule != firing.rule)
        });
        Vec::from_iter(BTreeSet::from_iter(during.map(|firing| firing.alert.clone())))
    }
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
