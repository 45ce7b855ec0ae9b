//! Reads Prometheus rule files and `PrometheusRule` resources.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use cluster::diagnostic::Diagnostic;
use import::Source;
use import::yaml::{self, YamlNode};
use machine::Duration;
use report::finding_code::FindingCode;
use scenario::ScenarioError;

use crate::selectors::{self, Selection};

/// The diagnostic code for a file that cannot be used.
const CODE: FindingCode = FindingCode::UnusableFile;

/// An alerting or recording rule.
#[derive(Debug)]
pub(crate) struct PrometheusRule {
    /// The name of the alert, or of the recorded series.
    pub name: String,
    pub is_alert: bool,
    pub expression: String,
    pub selection: Selection,
    /// `for` and `keep_firing_for`.
    pub pending_time: Duration,
    pub keep_firing_time: Duration,
    /// A setting of the rule's group that changes its results and is not passed to `promtool`.
    pub unsupported_setting: Option<&'static str>,
    pub labels: BTreeMap<String, String>,
    file: (String, Arc<str>),
    expression_span: Range<usize>,
}

impl PrometheusRule {
    /// Whether this is a recording rule for the metric with this name.
    pub fn records(&self, name: &str) -> bool {
        !self.is_alert && self.name == name
    }

    /// An error at the rule's expression.
    pub fn error(&self, message: String) -> ScenarioError {
        error((&self.file.0, self.file.1.clone()), &self.expression_span, message, None)
    }
}

fn error(
    file: (&str, Arc<str>),
    span: &Range<usize>,
    message: String,
    help: Option<&str>,
) -> ScenarioError {
    let help = help.map(str::to_owned);
    vec![Diagnostic { help, ..Diagnostic::error(CODE, file, span.clone(), message) }].into()
}

/// The rules of one or more files, in order.
#[derive(Debug)]
pub struct Rules(pub(crate) Vec<PrometheusRule>);

impl Rules {
    /// Reads every YAML document with `groups` or `spec.groups`, also inside a Kubernetes `List`.
    ///
    /// # Errors
    /// A file is not YAML, has an incomplete rule, or has no rules.
    pub fn parse(sources: &[Source]) -> Result<Self, ScenarioError> {
        let mut rules = Vec::new();
        for source in sources {
            let file = (&*source.name, Arc::<str>::from(&*source.text));
            let documents = yaml::parse(&source.text, 0).map_err(|invalid| {
                let help = "if this is a Helm template, pass the output of `helm template`";
                let span = invalid.offset..invalid.offset;
                error(file.clone(), &span, format!("invalid YAML: {}", invalid.message), Some(help))
            })?;

            let before = rules.len();
            let items = documents.iter().flat_map(|document| document.items_of("items"));
            for document in documents.iter().chain(items) {
                let groups =
                    document.items_of("groups").iter().chain(document.items_at("spec.groups"));
                for group in groups {
                    let unsupported_setting = unsupported_setting(group);
                    for node in group.items_of("rules") {
                        rules.push(PrometheusRule {
                            unsupported_setting,
                            ..read_rule(node, &file)?
                        });
                    }
                }
            }

            if rules.len() == before {
                let help = "expected a Prometheus rule file with `groups`, or a `PrometheusRule`";
                return Err(error(file, &(0..0), "this file has no rules".to_owned(), Some(help)));
            }
        }
        Ok(Self(rules))
    }
}

fn unsupported_setting(group: &YamlNode) -> Option<&'static str> {
    ["limit", "query_offset"]
        .into_iter()
        .find(|key| group.get_text(key).is_some_and(|value| !matches!(value, "0" | "0s")))
}

/// Reads an optional duration, which defaults to zero.
fn read_duration(
    rule: &YamlNode,
    key: &str,
    file: &(&str, Arc<str>),
) -> Result<Duration, ScenarioError> {
    let Some(value) = rule.get(key).filter(|value| !value.is_null()) else {
        return Ok(Duration::ZERO);
    };
    value.text().and_then(selectors::parse_duration).ok_or_else(|| {
        let help = Some("expected a duration such as 30s or 1h30m");
        error(file.clone(), &value.span, format!("`{key}` is not a duration"), help)
    })
}

fn read_rule(node: &YamlNode, file: &(&str, Arc<str>)) -> Result<PrometheusRule, ScenarioError> {
    let incomplete =
        |what: &str| error(file.clone(), &node.span, format!("this rule has no {what}"), None);
    let alert = node.get_text("alert");
    let name =
        alert.or(node.get_text("record")).ok_or_else(|| incomplete("`alert` or `record`"))?;
    let expression = node.get("expr").ok_or_else(|| incomplete("`expr`"))?;
    let text = expression.text().ok_or_else(|| incomplete("text in `expr`"))?;

    let labels = node
        .entries_of("labels")
        .iter()
        .filter_map(|(name, value)| Some((name.text.to_string(), value.text()?.to_owned())));
    Ok(PrometheusRule {
        name: name.to_owned(),
        is_alert: alert.is_some(),
        expression: text.to_owned(),
        selection: selectors::analyse(text),
        pending_time: read_duration(node, "for", file)?,
        keep_firing_time: read_duration(node, "keep_firing_for", file)?,
        unsupported_setting: None,
        labels: labels.collect(),
        file: (file.0.to_owned(), file.1.clone()),
        expression_span: expression.span.clone(),
    })
}
