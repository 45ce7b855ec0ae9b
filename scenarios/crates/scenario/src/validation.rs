//! Validates a scenario as a value, wherever it came from: each table on its own, then names and
//! times. Also parses selectors and conditions that are given outside a scenario file.

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use machine::Duration;

use crate::condition::{self, StatedCondition};
use crate::file_context::{FileContext, Located, NOWHERE, Source};
use crate::lexer::parse_text;
use crate::model::Scenario;
use crate::selector::{self, Selector};
use crate::table_reader::TableReader;
use crate::{
    application, client_checks, cluster_section, group_members, names, references, step, time,
    time_checks, topic,
};

impl Scenario {
    /// Reports everything that makes the scenario invalid on this cluster, ordered by location.
    pub fn check(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        self.check_on(Some(cluster))
    }

    /// Reports what [`crate::parse`] would report for this scenario.
    ///
    /// # Errors
    /// All diagnostics. Names of nodes are only checked if the cluster is not imported.
    pub fn validate(&self) -> Result<(), Vec<Diagnostic>> {
        let problems = self.check_on(None);
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    fn check_on(&self, cluster: Option<&Cluster>) -> Vec<Diagnostic> {
        let cx = FileContext::of(&self.source);
        check_tables(self, &cx);
        // Numbers such as that of the brokers must be in range before anything is built of them.
        if !cx.has_errors() {
            let own = if cluster.is_none() { self.build_cluster(None) } else { None };
            check_relations(self, cluster.or(own.as_ref()), &cx);
        }
        cx.take_sorted()
    }

    /// Returns this scenario with this condition as its only `finally`.
    ///
    /// # Errors
    /// The condition is invalid, or does not fit the scenario. Locations refer to `text`.
    pub fn with_condition(&self, text: &str, cluster: &Cluster) -> Result<Self, Vec<Diagnostic>> {
        let (stated, source) = parse_condition(text)?;
        let cx = FileContext::of(&source);
        let references = references::of_condition(&stated.condition, &source);
        names::check_references(&references, self, cluster, &cx);
        let mut script = self.clone();
        script.expect.finally = vec![stated];
        cx.finish(Some(script))
    }
}

/// The checks that the parser makes while it reads each table.
fn check_tables(script: &Scenario, cx: &FileContext) {
    names::check_id("scenario", &script.name, &script.name.span, cx);
    check_duration(&script.duration, cx);
    script.hosts.keys().for_each(|host| names::check_id("host", host, &NOWHERE, cx));
    let section = &script.cluster_section;
    TableReader::check_value(cx, &NOWHERE, None, |fields| cluster_section::check(section, fields));
    for topic in &section.topics {
        let subject = Some(("topic", topic.name.as_str()));
        TableReader::check_value(cx, &topic.span, subject, |fields| topic::check(topic, fields));
    }
    for client in &script.clients {
        let subject = Some(("client", client.id.as_str()));
        let check = |fields: &TableReader<'_>| client_checks::check(client, fields);
        TableReader::check_value(cx, &client.id.span, subject, check);
    }
    if let Some(application) = &script.application {
        let subject = Some(("application", application.name.as_str()));
        let check = |fields: &TableReader<'_>| application::check(application, fields);
        TableReader::check_value(cx, &application.span, subject, check);
    }
    for step in &script.steps {
        let subject = Some(("step", step.id.as_str()));
        TableReader::check_value(cx, &step.span, subject, |fields| step::check(step, fields));
    }
    script.expect.outages.iter().for_each(|outage| outage.lasts.check(&outage.opens.span, cx));
}

pub(crate) fn check_duration(duration: &Located<Duration>, cx: &FileContext) {
    if duration.value == Duration::ZERO {
        let report = cx.error(time::CODE, &duration.span, "a scenario of no length tests nothing");
        report.label("no time").help("brokers need about 20 s to start and to create topics");
    }
}

/// Checks how the tables fit each other and the cluster, if that is known.
pub(crate) fn check_relations(script: &Scenario, cluster: Option<&Cluster>, cx: &FileContext) {
    let expanded = script.with_members();
    group_members::check(script, &expanded, cx);
    names::check(script, &expanded, cluster, cx);
    time_checks::check(&expanded, cx);
}

/// A selector from outside a scenario file, such as a command-line option.
#[derive(Clone, Debug)]
pub struct ParsedSelector {
    pub selector: Selector,
    source: Source,
}

impl ParsedSelector {
    /// `origin` stands for the file name in diagnostics.
    ///
    /// # Errors
    /// The text is not a selector.
    pub fn parse(text: &str, origin: &str) -> Result<Self, Vec<Diagnostic>> {
        let cx = FileContext::new(origin, text);
        let selector = parse_text(&whole(text), &cx, selector::CODE, selector::parse_union);
        cx.finish(selector).map(|selector| Self { selector, source: cx.to_source() })
    }

    /// Checks its names as if it were part of this scenario.
    ///
    /// # Errors
    /// All diagnostics, with locations in the text of the selector.
    pub fn check(&self, script: &Scenario, cluster: &Cluster) -> Result<(), Vec<Diagnostic>> {
        let cx = FileContext::of(&self.source);
        let references = references::of_selector(&self.selector, &self.source);
        names::check_references(&references, script, cluster, &cx);
        cx.into_result()
    }
}

/// Parses a condition from outside a scenario file. The locations of its names are in the source.
pub(crate) fn parse_condition(text: &str) -> Result<(StatedCondition, Source), Vec<Diagnostic>> {
    let cx = FileContext::new("condition", text);
    let mut stated = cx.finish(condition::parse(whole(text), &cx))?;
    stated.text.span = NOWHERE;
    Ok((stated, cx.to_source()))
}

/// A text that is all of its file.
pub(crate) fn whole(text: &str) -> Located<String> {
    Located { value: text.to_owned(), span: 0..text.len() }
}
