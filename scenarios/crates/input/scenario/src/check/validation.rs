//! Validates a [`Scenario`], whether parsed or built in code: first each table on its own, then
//! names and times. Also parses selectors and conditions that are given outside a scenario file.

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use machine::Duration;

use crate::application;
use crate::check::names::IdKind;
use crate::check::{directory, group_members, names, references, time_checks};
use crate::clients;
use crate::cluster::{section as cluster_section, topic};
use crate::expression::condition::{self, StatedCondition};
use crate::expression::selector::{self, Selector};
use crate::model::Scenario;
use crate::syntax::file_context::{FileContext, Located, NOWHERE, Source};
use crate::syntax::lexer::parse_text;
use crate::syntax::table_reader::TableReader;
use crate::syntax::time;
use crate::timeline::step;

impl Scenario {
    /// Reports everything that makes the scenario invalid on this cluster, ordered by location.
    pub fn check(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        self.check_on(Some(cluster))
    }

    /// Reports what [`crate::parse`] would report for this scenario.
    ///
    /// # Errors
    /// Returns all diagnostics. Node names are only checked if the cluster is defined inline.
    pub fn validate(&self) -> Result<(), Vec<Diagnostic>> {
        let problems = self.check_on(None);
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    fn check_on(&self, cluster: Option<&Cluster>) -> Vec<Diagnostic> {
        let cx = FileContext::of(&self.source);
        check_tables(self, &cx);
        // Counts, such as the number of brokers, must be in range before a cluster is built from
        // them.
        if !cx.has_errors() {
            let inline = if cluster.is_none() { self.build_cluster(None) } else { None };
            check_relations(self, cluster.or(inline.as_ref()), &cx);
        }
        cx.take_sorted()
    }
}

/// Repeats the checks that the parser runs while it reads each table.
fn check_tables(scenario: &Scenario, cx: &FileContext) {
    names::check_id(IdKind::Scenario, &scenario.name, &scenario.name.span, cx);
    check_duration(&scenario.duration, cx);
    for host in scenario.hosts.keys() {
        names::check_id(IdKind::Host, host, &NOWHERE, cx);
    }

    let section = &scenario.cluster_section;
    if !scenario.has_only_guests() {
        TableReader::check_value(cx, &NOWHERE, None, |fields| {
            cluster_section::check(section, fields)
        });
    }
    for topic in &section.topics {
        let subject = Some(("topic", topic.name.as_str()));
        TableReader::check_value(cx, &topic.span, subject, |fields| topic::check(topic, fields));
    }

    for client in &scenario.clients {
        let subject = Some(("client", client.id.as_str()));
        TableReader::check_value(cx, &client.id.span, subject, |fields| {
            clients::reader::check(client, fields)
        });
    }
    if let Some(application) = &scenario.application {
        let subject = Some(("application", application.name.as_str()));
        TableReader::check_value(cx, &application.span, subject, |fields| {
            application::check(application, fields)
        });
    }

    for step in &scenario.steps {
        let subject = Some(("step", step.id.as_str()));
        TableReader::check_value(cx, &step.span, subject, |fields| step::check(step, fields));
    }

    if let Some(limit) = scenario.expect.outage_max {
        crate::expect::check_outage_limit(&limit.into(), cx);
    }
    for outage in &scenario.expect.outages {
        outage.lasts.check(&outage.opens.span, cx);
    }
}

pub(crate) fn check_duration(duration: &Located<Duration>, cx: &FileContext) {
    if duration.value == Duration::ZERO {
        let report = cx.error(time::CODE, &duration.span, "`duration` must be greater than zero");
        report
            .help("use a value such as `60s`; brokers need about 20 s to start and create topics");
    }
}

/// Checks that the tables are consistent with each other and, if it is known, with the cluster.
pub(crate) fn check_relations(scenario: &Scenario, cluster: Option<&Cluster>, cx: &FileContext) {
    let expanded = scenario.with_members();
    group_members::check(scenario, &expanded, cx);
    names::check(scenario, &expanded, cluster, cx);
    if let Some(cluster) = cluster {
        directory::check(&expanded, cluster, cx);
    }
    time_checks::check(&expanded, cx);
}

/// A selector from outside a scenario file, such as a command-line option.
#[derive(Clone, Debug)]
pub struct ParsedSelector {
    pub selector: Selector,
    source: Source,
}

impl ParsedSelector {
    /// Parses a selector. Diagnostics show `origin` in place of a file name.
    ///
    /// # Errors
    /// The text is not a selector.
    pub fn parse(text: &str, origin: &str) -> Result<Self, Vec<Diagnostic>> {
        let cx = FileContext::new(origin, text);
        let selector = parse_text(&whole(text), &cx, selector::CODE, selector::parse_union);
        cx.finish(selector).map(|selector| Self { selector, source: cx.to_source() })
    }

    /// Checks the names in the selector as if the selector were part of `scenario`.
    ///
    /// # Errors
    /// All diagnostics, with locations in the text of the selector.
    pub fn check(&self, scenario: &Scenario, cluster: &Cluster) -> Result<(), Vec<Diagnostic>> {
        let cx = FileContext::of(&self.source);
        let references = references::of_selector(&self.selector, &self.source);
        names::check_references(&references, scenario, cluster, &cx);
        cx.into_result()
    }
}

/// Parses a condition from outside a scenario file.
pub(crate) fn parse_condition(text: &str) -> Result<StatedCondition, Vec<Diagnostic>> {
    let cx = FileContext::new("condition", text);
    let mut stated = cx.finish(condition::parse(whole(text), &cx))?;
    // The condition becomes part of a scenario, whose file does not contain this text.
    stated.text.span = NOWHERE;
    Ok(stated)
}

/// Gives `text` a location that covers all of it, as if it were a whole file.
pub(crate) fn whole(text: &str) -> Located<String> {
    Located { value: text.to_owned(), span: 0..text.len() }
}
