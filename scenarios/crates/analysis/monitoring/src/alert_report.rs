//! The result of testing alert rules, as data and as text.

use std::time::Duration;

use report::style::{Paint, Style, first_names, format_length, pluralize};
use report::time::{optional_seconds, seconds};
use serde::Serialize;

use crate::exporter::Naming;

/// The text lists this many outages of a case, and counts the rest.
const OUTAGES_MAX: usize = 8;
const LABEL_WIDTH: usize = 8;

#[derive(Clone, Debug, Serialize)]
pub struct AlertReport {
    pub naming: Naming,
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
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// `None` if the outage lasts until the end of the continued run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
    /// False if the analysis found the outage, but no run had it. Its times are then approximate,
    /// and `alerts` is empty.
    pub is_tested: bool,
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

impl AlertReport {
    fn headline(&self) -> String {
        let outages = self.cases.iter().flat_map(|case| &case.outages);
        let tested: Vec<_> = outages.clone().filter(|outage| outage.is_tested).collect();
        let untested = outages.count() - tested.len();
        let silent = tested.iter().filter(|outage| outage.alerts.is_empty()).count();

        let mut sentences = vec![match (silent, tested.len()) {
            _ if self.evaluated.is_empty() => "No rule could be evaluated.".to_owned(),
            (_, 0) if untested > 0 => "No run has an outage.".to_owned(),
            (_, 0) => "There is no outage to detect.".to_owned(),
            (0, _) if untested > 0 => "Every tested outage raises an alert.".to_owned(),
            (0, _) => "Every outage raises an alert.".to_owned(),
            (1, 1) => "The outage raises no alert.".to_owned(),
            (1, all) => format!("1 of {all} outages raises no alert."),
            (silent, all) => format!("{silent} of {all} outages raise no alert."),
        }];

        if untested > 0 {
            let outages = pluralize(untested as u64, "outage", "outages");
            sentences.push(format!("{outages} could not be tested."));
        }
        if let count @ 1.. = by_rule(&self.healthy).len() {
            sentences.push(format!("{} on a healthy cluster.", alerts_fire(count)));
        }
        if let count @ 1.. = by_rule(&self.caused_by_restart()).len() {
            sentences.push(format!("{} during a clean rolling restart.", alerts_fire(count)));
        }
        sentences.join(" ")
    }

    fn is_noise(&self, firing: &Firing) -> bool {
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
            "{} of {} evaluated, with {}'s metric names and a scrape every {}",
            self.evaluated.len(),
            pluralize(all as u64, "rule", "rules"),
            self.naming.vendor(),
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
        text
    }

    fn render_case(&self, case: &AlertCase, style: &Style) -> String {
        let mut outages = Vec::from_iter(&case.outages);
        // Untested and silent outages come first, because the list may be cut short.
        outages.sort_by_key(|outage| (outage.is_tested, !outage.alerts.is_empty()));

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

fn heading(title: &str, style: &Style) -> String {
    format!("\n{}\n", style.paint(Paint::Bold, title))
}

fn render_firings(firings: &[Firing], case: Option<&AlertCase>, style: &Style) -> String {
    if firings.is_empty() {
        return style.wrap_after("  ", "no alert fires");
    }
    let mut text = String::new();
    for of_rule in by_rule(firings) {
        let description = describe(&of_rule, case);
        text += &style.wrap_labelled("  ", Paint::Plain, "fires", LABEL_WIDTH, &description);
    }
    text
}

impl OutageAlerts {
    fn label(&self) -> (Paint, &'static str) {
        match self.alerts[..] {
            _ if !self.is_tested => (Paint::Plain, "UNTESTED"),
            [] => (Paint::Failure, "NO ALERT"),
            _ => (Paint::Plain, "alerted"),
        }
    }

    fn describe(&self) -> String {
        if !self.is_tested {
            return format!(
                "{} is unavailable in the analysis, but not in this run",
                self.operation
            );
        }

        let from = format_length(self.from);
        let period = match self.to {
            Some(to) => format!("for {} from {from}", format_length(to - self.from)),
            None => format!("from {from} to the end"),
        };
        let text = format!("{} is unavailable {period}", self.operation);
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
