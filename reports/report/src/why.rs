//! Formats a diagnosis as labelled fields, which the terminal report, `explain` and the HTML report
//! share.

use std::time::Duration;

use crate::diagnosis::{Cause, CausingStep, DecidingSetting, Diagnosis, Reason, Subject};
use crate::run::Run;
use crate::style::format_length;

/// The label of a field in a diagnosis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Label {
    Cause,
    FurtherCause,
    /// A setting that determined the duration of an outage.
    Rule,
    /// A cluster condition that determined the duration of an outage.
    Condition,
    Mitigation,
    /// The trade-off of the preceding mitigation.
    TradeOff,
}

impl Label {
    /// The label for a deciding setting or condition.
    pub fn of(rule: &DecidingSetting) -> Self {
        let is_setting = rule.origin.is_some() || rule.setting.contains('=');
        if is_setting { Self::Rule } else { Self::Condition }
    }

    /// The label in terminal output.
    pub fn words(self) -> &'static str {
        match self {
            Self::Cause | Self::FurtherCause => "cause",
            Self::Rule => "setting",
            Self::Condition => "reason",
            Self::Mitigation => "mitigation",
            Self::TradeOff => "trade-off",
        }
    }

    /// The label in the HTML report.
    pub fn title(self) -> &'static str {
        match self {
            Self::Cause => "Cause",
            Self::FurtherCause => "Contributing cause",
            Self::Rule | Self::Condition => "Deciding factors",
            Self::Mitigation => "Verified mitigation",
            Self::TradeOff => "Trade-off",
        }
    }
}

impl Diagnosis {
    /// The section title: `Cause of the produce(p1) outage (17 s, starting at 16 s)`.
    pub fn heading(&self, run: &Run) -> String {
        match self.subject {
            Subject::Violation(index) => {
                format!("Cause of the failure ({})", run.violations[index].invariant)
            }
            Subject::Outage(index) => {
                let outage = &run.impact.outages[index];
                let name = &outage.operation;
                let from = format_length(outage.from);
                match outage.to {
                    None => format!("Cause of the {name} outage (from {from} until the end)"),
                    Some(to) => {
                        let length = format_length(to - outage.from);
                        format!("Cause of the {name} outage ({length}, starting at {from})")
                    }
                }
            }
        }
    }

    /// The cause in a few words, for a table.
    pub fn short_cause(&self, run: &Run) -> String {
        match &self.cause {
            Cause::Steps(steps) => run.steps[steps[0].step].action.clone(),
            Cause::Together(steps) => {
                let actions: Vec<_> =
                    steps.iter().map(|step| &run.steps[*step].action[..]).collect();
                // An action can contain commas.
                if actions.len() > 3 {
                    format!("{}; and {} more", actions[..2].join("; "), actions.len() - 2)
                } else {
                    actions.join("; ")
                }
            }
            Cause::NoStep => "none of the steps".to_owned(),
            Cause::NotTried => "not analysed".to_owned(),
        }
    }

    /// The diagnosis as labelled fields. Mitigations and their trade-offs come last.
    pub fn lines(&self, run: &Run) -> Vec<(Label, String)> {
        let mut lines = Vec::new();
        let step = |index: usize| {
            let step = &run.steps[index];
            format!("{} at {} (step `{}`)", step.action, format_length(step.at), step.id)
        };
        let problem = match self.subject {
            Subject::Outage(_) => "outage",
            Subject::Violation(_) => "failure",
        };
        match &self.cause {
            Cause::Steps(steps) => {
                for (place, CausingStep { step: index, left }) in steps.iter().enumerate() {
                    let without = match left {
                        &Duration::ZERO => format!("the {problem} does not occur"),
                        left => format!("the outage lasts {}", format_length(*left)),
                    };
                    let label = if place == 0 { Label::Cause } else { Label::FurtherCause };
                    lines.push((label, format!("{}; without this step, {without}", step(*index))));
                }
            }
            Cause::Together(steps) => {
                let steps: Vec<_> = steps.iter().map(|index| step(*index)).collect();
                let steps = steps.join("; ");
                let text =
                    format!("{steps}. Only removing all of these steps prevents the {problem}");
                lines.push((Label::Cause, text));
            }
            Cause::NoStep => {
                let text = format!("none of the steps: the {problem} also occurs without them");
                lines.push((Label::Cause, text));
            }
            Cause::NotTried => {
                let why = "not analysed; the run is too large to re-run once per step";
                lines.push((Label::Cause, why.to_owned()));
            }
        }
        for Reason { rule, lasted } in &self.reasons {
            let mut text = rule.to_string();
            if self.reasons.len() > 1 {
                text += &format!(" ({} of the outage)", format_length(*lasted));
            }
            lines.push((Label::of(rule), text));
        }
        for mitigation in &self.mitigations {
            lines.push((Label::Mitigation, mitigation.summary()));
            lines.extend(
                mitigation.trade_off.map(|trade_off| (Label::TradeOff, trade_off.to_owned())),
            );
        }
        lines
    }
}
