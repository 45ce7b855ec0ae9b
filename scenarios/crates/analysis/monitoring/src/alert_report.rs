//! The result of testing alert rules, as data and as text.

use std::collections::BTreeSet;
use std::time::Duration;

use report::run::Verdict;
use report::style::{Paint, Style, first_names, format_length, pluralize};
use report::time::{optional_seconds, seconds};
use serde::Serialize;

use crate::naming::NamingSource;

/// The text lists this many outages of a case, and counts the rest.
const OUTAGES_MAX: usize = 8;
const LABEL_WIDTH: usize = 8;

#[derive(Clone, Debug, Serialize)]
pub struct AlertReport {
    pub naming: NamingSource,
    /// Rules are evaluated after every scrape.
    #[serde(serialize_with = "seconds")]
    pub scrape_interval: Duration,
    /// The names of the alerts that were evaluated.
    pub evaluated: Vec<String>,
    pub not_evaluated: Vec<SkippedRule>,
    pub cases: Vec<AlertCase>,
    /// What fires on the same cluster, with the same clients, without any fault.
    pub healthy: Vec<Firing>,
    /// What fires while every node in turn is stopped for 30 s.
    pub rolling_restart: Vec<Firing>,
    /// How the runs differ from the real cluster.
    pub notes: Vec<String>,
    /// Set by [`Self::require_alerts`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gate: Option<AlertGate>,
}

/// The result of `--must-alert`.
#[derive(Clone, Debug, Serialize)]
pub struct AlertGate {
    pub verdict: Verdict,
    pub reason: String,
}

/// Whether an outage raises an alert, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Detection {
    /// Every rule was evaluated, and none fires.
    Silent,
    /// The outage was not tested, a rule was not evaluated, or a rule also fires without faults.
    Unknown,
    Alerted,
}

#[derive(Clone, Debug, Serialize)]
pub struct SkippedRule {
    pub alert: String,
    pub reason: String,
}

/// A run with faults.
#[derive(Clone, Debug, Serialize)]
pub struct AlertCase {
    pub name: String,
    #[serde(serialize_with = "optional_seconds")]
    pub first_fault: Option<Duration>,
    /// The end of the scenario. The run continued until every rule had had time to fire.
    #[serde(serialize_with = "seconds")]
    pub end: Duration,
    pub outages: Vec<OutageAlerts>,
    pub firings: Vec<Firing>,
}

/// A client outage and the alerts that fire during it.
#[derive(Clone, Debug, Serialize)]
pub struct OutageAlerts {
    pub operation: String,
    /// What else is unavailable during this outage, for at most as long.
    pub other_operations: BTreeSet<String>,
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// `None` if the outage lasts until the end of the continued run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
    /// False if the analysis found the outage, but no run had it. Its times are then approximate,
    /// and `alerts` is empty.
    pub is_tested: bool,
    pub detection: Detection,
    /// Excludes alerts that also fire on a healthy cluster.
    pub alerts: Vec<String>,
}

/// A period in which an alert fires for at least one series.
#[derive(Clone, Debug, Serialize)]
pub struct Firing {
    /// The rule's position in the files, because alert names need not be unique.
    #[serde(skip)]
    pub(crate) rule: usize,
    pub alert: String,
    /// The rule's `severity` label.
    pub severity: Option<String>,
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// `None` if the alert is never resolved.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
}

/// The firings of each rule, in the order in which the rules first fire.
fn by_rule(firings: &[Firing]) -> Vec<Vec<&Firing>> {
    let mut groups: Vec<Vec<&Firing>> = Vec::new();
    for firing in firings {
        match groups.iter_mut().find(|group| group[0].rule == firing.rule) {
            Some(group) => group.push(firing),
            None => groups.push(vec![firing]),
        }
    }
    groups
}

fn alerts_fire(count: usize) -> String {
    pluralize(count as u64, "alert fires", "alerts fire")
}

/// What is known about some outages, in one or two sentences.
fn summarize(outages: &[&OutageAlerts]) -> String {
    let mut sentences = Vec::new();
    for (detection, singular, plural) in [
        (Detection::Silent, "raises no alert", "raise no alert"),
        (Detection::Unknown, "may go undetected", "may go undetected"),
    ] {
        let count = outages.iter().filter(|outage| outage.detection == detection).count();
        sentences.push(match (count, outages.len()) {
            (0, _) => continue,
            (1, 1) => format!("The outage {singular}."),
            (1, all) => format!("1 of {all} outages {singular}."),
            (_, all) => format!("{count} of {all} outages {plural}."),
        });
    }
    if outages.is_empty() {
        "There is no outage to detect.".to_owned()
    } else if sentences.is_empty() {
        "Every outage raises an alert.".to_owned()
    } else {
        sentences.join(" ")
    }
}

impl AlertReport {
    fn outages(&self) -> Vec<&OutageAlerts> {
        self.cases.iter().flat_map(|case| &case.outages).collect()
    }

    /// Decides whether every outage longer than `tolerated` raises an alert. `unknowns` describes
    /// what a PASS would depend on, but the runs do not establish.
    pub fn require_alerts(&mut self, tolerated: Option<Duration>, unknowns: &[String]) {
        let mut outages = self.outages();
        let mut reason = String::new();
        if let Some(tolerated) = tolerated {
            outages.retain(|outage| !outage.is_tested || outage.end() - outage.from > tolerated);
            reason = format!("Outages of up to {} are ignored. ", format_length(tolerated));
        }

        let worst = outages.iter().map(|outage| outage.detection).min();
        let result = match (worst, unknowns.first()) {
            (None, _) => "No outage has tested the rules.".to_owned(),
            (Some(Detection::Alerted), Some(unknown)) => format!("Alerts fire, but {unknown}."),
            (Some(_), _) => summarize(&outages),
        };
        let is_proven = worst == Some(Detection::Alerted) && unknowns.is_empty();
        let verdict = Verdict::of(worst == Some(Detection::Silent), !is_proven);
        self.gate = Some(AlertGate { verdict, reason: reason + &result });
    }

    fn headline(&self) -> String {
        if self.evaluated.is_empty() {
            return "No rule could be evaluated.".to_owned();
        }
        let mut sentences = vec![summarize(&self.outages())];
        if let count @ 1.. = self.not_evaluated.len() {
            let rules = pluralize(count as u64, "rule", "rules");
            sentences.push(format!("{rules} could not be evaluated."));
        }
        if let count @ 1.. = by_rule(&self.healthy).len() {
            sentences.push(format!("{} on a healthy cluster.", alerts_fire(count)));
        }
        if let count @ 1.. = by_rule(&self.caused_by_restart()).len() {
            sentences.push(format!("{} during a clean rolling restart.", alerts_fire(count)));
        }
        sentences.join(" ")
    }

    pub(crate) fn is_noise(&self, firing: &Firing) -> bool {
        self.healthy.iter().any(|noise| noise.rule == firing.rule)
    }

    fn caused_by_restart(&self) -> Vec<Firing> {
        self.rolling_restart.iter().filter(|firing| !self.is_noise(firing)).cloned().collect()
    }

    /// Formats the report for a terminal.
    pub fn render(&self, style: &Style) -> String {
        let mut text = style.wrap_labelled("", Paint::Bold, "Alerts", 0, &self.headline());
        let all = self.evaluated.len() + self.not_evaluated.len();
        let setup = format!(
            "{} of {} evaluated, with {} and a scrape every {}",
            self.evaluated.len(),
            pluralize(all as u64, "rule", "rules"),
            self.naming,
            format_length(self.scrape_interval)
        );
        text += &style.wrap_after("  ", &setup);

        if !self.evaluated.is_empty() {
            for case in &self.cases {
                text += &heading(&case.name, style);
                text += &self.render_case(case, style);
            }

            let title = match self.healthy[..] {
                [] => "Healthy cluster",
                _ => "Healthy cluster (these alerts are not listed or counted elsewhere)",
            };
            text += &heading(title, style);
            text += &render_firings(&self.healthy, None, style);
            text += &heading("Rolling restart (each node is down for 30 s)", style);
            text += &render_firings(&self.caused_by_restart(), None, style);
        }

        if !self.not_evaluated.is_empty() {
            text += &heading("Not evaluated", style);
            for rule in &self.not_evaluated {
                text += &style.wrap_after("  - ", &format!("{}: {}", rule.alert, rule.reason));
            }
        }

        if !self.notes.is_empty() {
            text += &heading("Notes", style);
            for note in &self.notes {
                text += &style.wrap_after("  - ", note);
            }
        }

        if let Some(gate) = &self.gate {
            text += "\n";
            text += &gate.render(style);
        }
        text
    }

    fn render_case(&self, case: &AlertCase, style: &Style) -> String {
        let mut outages = Vec::from_iter(&case.outages);
        // The worst outages come first, because the list may be cut short.
        outages.sort_by_key(|outage| outage.detection);

        let mut text = String::new();
        for outage in outages.iter().take(OUTAGES_MAX) {
            let (paint, label) = outage.label();
            text += &style.wrap_labelled("  ", paint, label, LABEL_WIDTH, &outage.describe());
        }
        if outages.len() > OUTAGES_MAX {
            let more =
                pluralize((outages.len() - OUTAGES_MAX) as u64, "more outage", "more outages");
            text +=
                &style.wrap_labelled("  ", Paint::Plain, "", LABEL_WIDTH, &format!("and {more}"));
        }

        let firings: Vec<Firing> =
            case.firings.iter().filter(|firing| !self.is_noise(firing)).cloned().collect();
        text + &render_firings(&firings, Some(case), style)
    }
}

impl AlertGate {
    pub fn render(&self, style: &Style) -> String {
        let (paint, label) = match self.verdict {
            Verdict::Pass => (Paint::Success, "PASS"),
            Verdict::Inconclusive => (Paint::Warning, "INCONCLUSIVE"),
            Verdict::Fail => (Paint::Failure, "FAIL"),
        };
        style.wrap_labelled("", paint, label, 0, &format!("--must-alert: {}", self.reason))
    }
}

fn heading(title: &str, style: &Style) -> String {
    format!("\n{}\n", style.paint(Paint::Bold, title))
}

fn render_firings(firings: &[Firing], case: Option<&AlertCase>, style: &Style) -> String {
    if firings.is_empty() {
        return style.wrap_after("  ", "no evaluated rule fires");
    }
    let mut text = String::new();
    for of_rule in by_rule(firings) {
        let description = describe(&of_rule, case);
        text += &style.wrap_labelled("  ", Paint::Plain, "fires", LABEL_WIDTH, &description);
    }
    text
}

impl OutageAlerts {
    pub(crate) fn untested(operation: &str, from: Duration, to: Option<Duration>) -> Self {
        Self {
            operation: operation.to_owned(),
            other_operations: BTreeSet::new(),
            from,
            to,
            is_tested: false,
            detection: Detection::Unknown,
            alerts: Vec::new(),
        }
    }

    pub(crate) fn end(&self) -> Duration {
        self.to.unwrap_or(Duration::MAX).max(self.from)
    }

    fn label(&self) -> (Paint, &'static str) {
        match self.detection {
            _ if !self.is_tested => (Paint::Plain, "UNTESTED"),
            Detection::Silent => (Paint::Failure, "NO ALERT"),
            Detection::Unknown => (Paint::Warning, "UNKNOWN"),
            Detection::Alerted => (Paint::Plain, "alerted"),
        }
    }

    fn describe(&self) -> String {
        let operation = &self.operation;
        let others = Vec::from_iter(&self.other_operations);
        let also = if others.is_empty() {
            String::new()
        } else {
            format!(" (also {})", first_names(&others, 3))
        };
        if !self.is_tested {
            return format!(
                "{operation} is unavailable in the analysis{also}, but not in this run"
            );
        }

        let from = format_length(self.from);
        let period = match self.to {
            Some(to) => format!("for {} from {from}", format_length(to - self.from)),
            None => format!("from {from} to the end"),
        };
        let text = format!("{operation} is unavailable {period}{also}");
        if self.alerts.is_empty() {
            text
        } else {
            format!("{text}: {}", first_names(&self.alerts, 3))
        }
    }
}

/// Describes all firings of one rule.
fn describe(firings: &[&Firing], case: Option<&AlertCase>) -> String {
    let first = firings[0];
    let severity = first.severity.as_ref().map(|severity| format!(" ({severity})"));
    let mut text =
        format!("{}{} at {}", first.alert, severity.unwrap_or_default(), format_length(first.from));

    if let Some(delay) = case.and_then(|case| first.from.checked_sub(case.first_fault?)) {
        text += &format!(", {} after the first fault", format_length(delay));
    }
    if case.is_some_and(|case| first.from > case.end) {
        text += " and after the scenario's end";
    }
    text += &match first.to {
        Some(to) => format!("; resolved at {}", format_length(to)),
        None => "; never resolved".to_owned(),
    };
    if let more @ 1.. = firings.len() - 1 {
        text += &format!("; fires {}", pluralize(more as u64, "more time", "more times"));
    }
    text
}
