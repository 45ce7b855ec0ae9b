//! The CI gate: checks that a cluster survives the required failures, apart from the weaknesses
//! accepted in a baseline.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::topic_names::TRANSACTION_STATE;
use render::document::{Block, Document, Text};
use report::run::Verdict;
use report::style::{Paint, Style, first_names, pluralize};
use serde::Serialize;

pub use super::baseline::Weakness;
use super::document::{USE_ALL, facts, new_document};
use super::label::Label;
use super::verdict::seconds;
use super::{Column, ImpactLevel, Prominence, SubjectKind, ToleranceMatrix, Unit};

/// The maximum number of failures to list, and of topics to list per failure. The rest appear only
/// as a count.
const LISTED_LOSSES_MAX: usize = 3;
const LISTED_IMPACTS_MAX: usize = 5;

#[derive(Clone, Debug, Serialize)]
pub struct BaselineCheck {
    pub verdict: Verdict,
    /// The weaknesses that the baseline does not allow.
    pub new: Vec<Weakness>,
    pub known: Vec<Weakness>,
    /// Baseline weaknesses that no longer exist.
    pub fixed: Vec<Weakness>,
    /// The situations in which a broker's network cannot carry the stated load, or its disk is
    /// about to fill. A baseline does not cover these.
    pub overloads: Vec<String>,
    /// Reasons why a pass cannot be confirmed.
    pub inconclusive_reasons: Vec<String>,
    pub assumptions: Vec<String>,
}

impl ToleranceMatrix {
    /// Ignores transactions if the cluster does not use them.
    pub fn subtract_unused(&mut self) {
        if self.has_no_transaction_log() {
            for loss in self.columns.iter_mut().flat_map(|column| &mut column.losses) {
                loss.impacts.retain(|entry| *entry.subject != *TRANSACTION_STATE);
            }
        }
    }

    /// Whether `__transaction_state` is known not to exist. A topic listing that includes
    /// `__consumer_offsets` would include it too.
    pub(super) fn has_no_transaction_log(&self) -> bool {
        let groups = self.subjects.iter().find(|subject| subject.kind == SubjectKind::Groups);
        let log = self.subjects.iter().find(|subject| subject.kind == SubjectKind::Transactions);
        groups.is_some_and(|groups| !groups.is_assumed) && log.is_some_and(|log| log.is_assumed)
    }

    /// Whether the analysis covers the failure type and the subject of a weakness.
    fn covers(&self, weakness: &Weakness) -> bool {
        self.certain_columns().any(|(_, column)| column.class.all == weakness.losses)
            && self.subjects.iter().any(|subject| *subject.name == weakness.subject)
    }

    fn weaknesses(&self, column: &Column) -> Vec<Weakness> {
        let mut all: BTreeMap<&str, Weakness> = BTreeMap::new();
        let mut affected: BTreeMap<&str, BTreeSet<Option<i32>>> = BTreeMap::new();
        for entry in column.losses.iter().flat_map(|loss| &loss.impacts) {
            let weakness = all.entry(&entry.subject).or_insert_with(|| Weakness {
                losses: column.class.all.clone(),
                subject: entry.subject.to_string(),
                ..Weakness::default()
            });

            let partitions = affected.entry(&entry.subject).or_default();
            partitions.extend(ImpactLevel::ALL.iter().flat_map(|impact| entry.partitions(*impact)));
            weakness.affected = partitions.len();
            weakness.give_up_records += entry.give_up_records.len();
            weakness.outage_too_long += entry.outage_too_long.len();
            weakness.reject_writes += entry.reject_writes.len();
            weakness.unreadable += entry.unreadable.len();
            weakness.lose_records += entry.lose_records.len();
        }

        all.retain(|subject, _| !self.is_unused(subject));
        all.into_values().collect()
    }
}

impl BaselineCheck {
    /// Evaluates the gate. It fails if any analysed failure has more impact than the baseline
    /// accepts.
    pub fn new(tolerance: &ToleranceMatrix, baseline: &[Weakness]) -> Self {
        let all: Vec<Weakness> = tolerance
            .certain_columns()
            .flat_map(|(_, column)| tolerance.weaknesses(column))
            .collect();

        let mut fixed = Vec::new();
        // A weakness that was not analysed this time may still exist.
        for accepted in baseline.iter().filter(|accepted| tolerance.covers(accepted)) {
            if !all.iter().any(|current| current.is_same_case(accepted)) {
                fixed.push(accepted.clone());
            }
        }
        let (known, new): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|weakness| weakness.is_accepted_by(baseline));

        let inconclusive_reasons = Self::doubts(tolerance, baseline);

        let overloads =
            Vec::from_iter(tolerance.overloads().map(|found| found.description.clone()));
        let is_certain = new.iter().any(|weakness| {
            let is_lasting =
                weakness.reject_writes + weakness.unreadable + weakness.lose_records > 0;
            let mut placeholders = tolerance.subjects.iter().filter(|it| it.is_placeholder);
            (is_lasting || !tolerance.has_unknown_timeouts)
                && !placeholders.any(|subject| *subject.name == weakness.subject)
        });
        let verdict = Verdict::of(
            is_certain || !overloads.is_empty(),
            !new.is_empty() || !inconclusive_reasons.is_empty(),
        );
        Self {
            verdict,
            new,
            known,
            fixed,
            overloads,
            inconclusive_reasons,
            assumptions: tolerance.assumptions.clone(),
        }
    }

    /// The reasons why a pass cannot be confirmed.
    fn doubts(tolerance: &ToleranceMatrix, baseline: &[Weakness]) -> Vec<String> {
        let mut inconclusive_reasons = tolerance.inconclusive_reasons.clone();

        // Nodes with an unknown zone may be elsewhere, so their worst case is only a doubt.
        if tolerance
            .columns
            .iter()
            .filter(|column| column.class.prominence == Prominence::WorstCase)
            .flat_map(|column| tolerance.weaknesses(column))
            .any(|weakness| !weakness.is_accepted_by(baseline))
        {
            inconclusive_reasons.extend(tolerance.worst_case());
        }

        let pods: Vec<&str> = tolerance
            .nodes
            .iter()
            .filter(|node| node.may_share_machine)
            .map(|node| &*node.name)
            .collect();
        if pods.len() > 1
            && tolerance.columns.iter().any(|column| column.class.units.contains(&Unit::Machine))
        {
            inconclusive_reasons.push(format!(
                "nothing prevents {} from being scheduled on the same machine",
                first_names(&pods, 3)
            ));
        }

        inconclusive_reasons
    }

    /// The content of a baseline file that accepts all weaknesses.
    pub fn to_baseline(&self) -> String {
        super::baseline::print(self.known.iter().chain(&self.new).collect())
    }

    /// Describes a failure type that has no new weakness.
    fn describe_survival(&self, column: &Column, tolerance: &ToleranceMatrix) -> String {
        let pause = match column.losses.iter().map(|loss| loss.longest_outage_ms).max() {
            Some(1..) if tolerance.has_unknown_timeouts => "outages end by themselves".to_owned(),
            Some(ms @ 1..) => format!("outages last up to {}", seconds(ms)),
            _ => "no client sees an outage".to_owned(),
        };
        let has_known = self.known.iter().any(|weakness| weakness.losses == column.class.all);
        let baseline = if has_known { ", apart from baseline weaknesses" } else { "" };
        let condition = if !self.overloads.is_empty() {
            "with little load, "
        } else if !self.inconclusive_reasons.is_empty() {
            "as far as is known, "
        } else {
            ""
        };
        format!("{condition}survives the loss of {}{baseline}: {pause}", column.class.all)
    }

    /// Formats the result for the terminal. `words` holds the labels for pass, fail and
    /// inconclusive.
    pub fn render(
        &self,
        tolerance: &ToleranceMatrix,
        words: [&str; 3],
        shows_all: bool,
        style: &Style,
    ) -> String {
        let (word, paint) = match self.verdict {
            Verdict::Pass => (words[0], Paint::Success),
            Verdict::Fail => (words[1], Paint::Failure),
            Verdict::Inconclusive => (words[2], Paint::Warning),
        };
        let details = self.document(tolerance, shows_all).to_text(style);
        format!("{}  {}\n{details}", style.paint(paint, word), tolerance.inventory())
    }

    /// The reasons for the verdict.
    pub fn document(&self, tolerance: &ToleranceMatrix, shows_all: bool) -> Document {
        let mut document = new_document();
        for (_, column) in tolerance.certain_columns() {
            let new: BTreeSet<&str> = self
                .new
                .iter()
                .filter(|weakness| weakness.losses == column.class.all)
                .map(|weakness| &*weakness.subject)
                .collect();
            let counts = |name: &str| new.contains(name);
            let Some(which) = column.which(|loss| loss.impacts(&counts)) else {
                document.push(Block::Detail(self.describe_survival(column, tolerance).into()));
                continue;
            };

            let subjects = tolerance.describe_subjects(new.iter().copied());
            let verb = if self.verdict == Verdict::Fail { "cannot" } else { "may not" };
            let text = format!("{subjects} {verb} survive the loss of {which}");
            document.push(Block::Detail(text.into()));

            // Otherwise the details would be those of placeholders.
            if self.verdict != Verdict::Fail {
                continue;
            }
            let failing: Vec<_> =
                column.losses.iter().filter(|loss| loss.impacts(&counts)).collect();
            let listed = if shows_all { failing.len() } else { LISTED_LOSSES_MAX };
            for loss in failing.iter().take(listed) {
                if column.losses.len() > 1 {
                    document.push(Block::Detail(Text::from(&loss.name).painted(Paint::Bold)));
                }
                let impacts = loss.impacts.iter().filter(|entry| counts(&entry.subject));
                let listed = if shows_all { usize::MAX } else { LISTED_IMPACTS_MAX };
                document.push(tolerance.impact_list(impacts.collect(), listed, USE_ALL));
            }
            if failing.len() > listed {
                let more = failing.len() - listed;
                document.push(Block::Detail(format!("and {more} more{USE_ALL}").into()));
            }
        }

        document.push(facts(tolerance.capacity_lines()));
        let mut notes: Vec<_> = self
            .inconclusive_reasons
            .iter()
            .map(|reason| (Label::Inconclusive, reason.clone()))
            .collect();
        for (label, weaknesses, what) in [
            (Label::Known, &self.known, "accepted by the baseline"),
            (Label::Better, &self.fixed, "listed in the baseline but no longer found"),
        ] {
            if !weaknesses.is_empty() {
                notes.push((
                    label,
                    format!(
                        "{} {what}",
                        pluralize(weaknesses.len() as u64, "weakness", "weaknesses")
                    ),
                ));
            }
        }
        if tolerance.is_unused(TRANSACTION_STATE) {
            let text =
                "transactions are not covered, because they cannot work even without a failure";
            notes.push((Label::Warning, text.to_owned()));
        }
        // The gate's own reasons, listed above, already include those of the analysis.
        notes.extend(
            tolerance.notes().into_iter().filter(|(label, _)| *label != Label::Inconclusive),
        );

        document.push(facts(notes));
        document
    }
}
