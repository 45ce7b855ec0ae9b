//! `rehearsal explain`: a diagnosis with its chain of events, each with the rule of Kafka or
//! ZooKeeper behind it.

use crate::diagnosis::Subject;
use crate::run::Run;
use crate::style::{Paint, Style, format_seconds};
use crate::text::diagnosis_text;
use crate::timeline::{TimelineEntry, TimelineKind};

/// The maximum number of events that lead up to one that has no diagnosis.
const EVENTS_MAX: usize = 8;

/// Explains what happened at a time in µs; without one, the main subject of the run. `None` if
/// there is nothing to explain.
pub fn explain(run: &Run, at: Option<u64>, style: &Style) -> Option<String> {
    let subject = match at {
        None => run.main_subject(),
        Some(at) => {
            let mut outages = run.outages.iter();
            outages
                .position(|it| it.from <= at && it.to.is_none_or(|to| at <= to))
                .map(Subject::Outage)
        }
    };
    let Some(diagnosis) = subject.and_then(|subject| run.diagnosis(subject)) else {
        return explain_event(run, at?, style);
    };
    let mut text = style.paint(Paint::Bold, &diagnosis.heading(run)) + "\n";
    text += &diagnosis_text(run, diagnosis, style);
    text += &format!("\n{}", chain(run, &diagnosis.chain, style));
    if let Subject::Violation(index) = diagnosis.subject
        && let Some(known) = run.violations[index].kind.known()
    {
        let heading = style.paint(Paint::Bold, &format!("Known behaviour: {}", known.name));
        text += &format!("\n{heading}\n{}", known.render("  ", style));
    }
    Some(text)
}

/// What led to the last event before a time.
fn explain_event(run: &Run, at: u64, style: &Style) -> Option<String> {
    let line = run.timeline.iter().rfind(|line| line.at <= at)?;
    let step = Some(line.step).filter(|step| *step > 0);
    let entries = run.timeline.lead_up(step, line.at, line.partition.as_deref(), EVENTS_MAX);
    let TimelineEntry { node, message, .. } = line;
    let heading = format!("What led to this at {}: {node}: {message}", format_seconds(line.at));
    Some(format!("{}\n\n{}", style.paint(Paint::Bold, &heading), chain(run, &entries, style)))
}

/// Each rule is told once.
fn chain(run: &Run, entries: &[usize], style: &Style) -> String {
    let mut text = String::new();
    let mut told = Vec::new();
    for line in entries.iter().map(|index| &run.timeline[*index]) {
        let what = match line.kind {
            TimelineKind::Fault => style.paint(Paint::Warning, &line.message),
            TimelineKind::Violation => format!("{} fails: {}", line.node, line.message),
            _ => format!("{} {}", line.node, line.message),
        };
        text += &style.wrap_after(&format!("{:>12}  ", format_seconds(line.at)), &what);
        if let Some(rule) = line.rule.filter(|rule| !told.contains(rule)) {
            told.push(rule);
            for line in style.wrap_after("              ", rule).lines() {
                text += &(style.paint(Paint::Dim, line) + "\n");
            }
        }
    }
    text
}
