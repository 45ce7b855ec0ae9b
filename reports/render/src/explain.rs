//! `rehearsal explain`: a diagnosis with its chain of events, each with the rule of Kafka or
//! ZooKeeper behind it.

use report::diagnosis::{Diagnosis, Subject};
use report::known::KnownBehaviourInfo;
use report::recording;
use report::run::Run;
use report::style::{Paint, Style, format_seconds};
use report::time::Micros;
use report::timeline::{TimelineEntry, TimelineKind};
use serde::{Serialize, Serializer};
use serde_json::json;

use crate::text::diagnosis_text;

/// The maximum number of events that lead up to one that has no diagnosis.
const EVENTS_MAX: usize = 8;

/// Why something has happened in a run.
#[derive(Debug, Serialize)]
pub struct Explanation<'a> {
    #[serde(skip)]
    run: &'a Run,
    heading: String,
    /// `None` for an event that is neither a failure nor an interruption.
    diagnosis: Option<&'a Diagnosis>,
    known_behaviour: Option<&'a KnownBehaviourInfo>,
    /// What has led to it, in order.
    #[serde(serialize_with = "serialize_events")]
    events: Vec<&'a TimelineEntry>,
}

impl<'a> Explanation<'a> {
    /// Explains what happened at a time in µs; without one, the main subject of the run. `None` if
    /// there is nothing to explain.
    pub fn of(run: &'a Run, at: Option<u64>) -> Option<Self> {
        let subject = match at {
            None => run.main_subject(),
            Some(at) => {
                let mut outages = run.impact.outages.iter();
                outages
                    .position(|it| {
                        it.from.micros() <= at && it.to.is_none_or(|to| at <= to.micros())
                    })
                    .map(Subject::Outage)
            }
        };
        let Some(diagnosis) = subject.and_then(|subject| run.diagnosis(subject)) else {
            return Self::of_event(run, at?);
        };
        let known_behaviour = match diagnosis.subject {
            Subject::Violation(index) => run.violations[index].kind.known(),
            _ => None,
        };
        Some(Self {
            run,
            heading: diagnosis.heading(run),
            diagnosis: Some(diagnosis),
            known_behaviour,
            events: diagnosis.chain.iter().map(|index| &recording::timeline(run)[*index]).collect(),
        })
    }

    /// What led to the last event before a time.
    fn of_event(run: &'a Run, at: u64) -> Option<Self> {
        let line = recording::timeline(run).iter().rfind(|line| line.at <= at)?;
        let step = Some(line.step).filter(|step| *step > 0);
        let entries =
            recording::timeline(run).lead_up(step, line.at, line.partition.as_deref(), EVENTS_MAX);
        let TimelineEntry { node, message, .. } = line;
        let heading = format!("What led to this at {}: {node}: {message}", format_seconds(line.at));
        let events = entries.iter().map(|index| &recording::timeline(run)[*index]).collect();
        Some(Self { run, heading, diagnosis: None, known_behaviour: None, events })
    }

    /// The explanation for a terminal.
    pub fn render(&self, style: &Style) -> String {
        let mut text = style.paint(Paint::Bold, &self.heading) + "\n";
        if let Some(diagnosis) = self.diagnosis {
            text += &diagnosis_text(self.run, diagnosis, style);
        }
        text += &format!("\n{}", chain(&self.events, style));
        if let Some(known) = self.known_behaviour {
            let heading = style.paint(Paint::Bold, &format!("Known behaviour: {}", known.name));
            text += &format!("\n{heading}\n{}", known.render("  ", style));
        }
        text
    }
}

fn serialize_events<S: Serializer>(events: &[&TimelineEntry], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(events.iter().map(|TimelineEntry { at, node, message, rule, .. }| {
        json!({ "at": *at as f64 / 1e6, "node": node, "message": message.to_string(), "rule": rule })
    }))
}

/// Each rule is told once.
fn chain(events: &[&TimelineEntry], style: &Style) -> String {
    let mut text = String::new();
    let mut told = Vec::new();
    for line in events {
        let what = match line.kind {
            TimelineKind::Fault => style.paint(Paint::Warning, &line.message.to_string()),
            TimelineKind::Violation => format!("{} fails: {}", line.node, line.message),
            _ => format!("{} {}", line.node, line.message),
        };
        text += &style.wrap_after(&format!("{:>12}  ", format_seconds(line.at)), &what);
        if let Some(rule) = line.rule.filter(|rule| !told.contains(rule)) {
            told.push(rule);
            for line in style.wrap_after("              ", rule.english()).lines() {
                text += &(style.paint(Paint::Dim, line) + "\n");
            }
        }
    }
    text
}
