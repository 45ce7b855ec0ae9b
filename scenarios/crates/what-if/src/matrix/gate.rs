//! Whether a cluster survives what it must, apart from the weaknesses that are known.

use std::collections::{BTreeMap, BTreeSet};

use report::run::Verdict;
use report::style::{Paint, Style, first_names, pluralize};
use serde::{Deserialize, Serialize};

use super::text::lines;
use super::verdict::seconds;
use super::{Column, Damage, Harm, Prominence, SubjectKind, Survey, Unit};

/// More failing losses are counted, and so are more topics of each.
const LISTED_LOSSES_MAX: usize = 3;
const LISTED_DAMAGE_MAX: usize = 5;

/// What a class of losses does to one subject. The numbers count partitions without naming them, so
/// that moving a weakness from one broker to another changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Weakness {
    /// `any zone`
    pub losses: String,
    pub subject: String,
    /// Those that suffer in any way, in any of the losses.
    pub harmed: usize,
    /// This and the others are summed over the losses.
    pub refuse_writes: usize,
    pub unreadable: usize,
    pub lose_records: usize,
    pub give_up_records: usize,
    pub pause_too_long: usize,
}

impl Weakness {
    fn is_within(&self, known: &Self) -> bool {
        // What stopped before may be a long pause now.
        let mended = known.refuse_writes.saturating_sub(self.refuse_writes);
        (&self.losses, &self.subject) == (&known.losses, &known.subject)
            && self.harmed <= known.harmed
            && self.refuse_writes <= known.refuse_writes
            && self.unreadable <= known.unreadable
            && self.lose_records <= known.lose_records
            && self.give_up_records <= known.give_up_records + mended
            && self.pause_too_long <= known.pause_too_long + mended
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Gate {
    pub verdict: Verdict,
    /// The weaknesses that the baseline does not allow.
    pub new: Vec<Weakness>,
    pub known: Vec<Weakness>,
    /// Those of the baseline that are gone.
    pub mended: Vec<Weakness>,
    /// Why nobody can say that it passes.
    pub doubts: Vec<String>,
    pub assumptions: Vec<String>,
}

impl Survey {
    /// Leaves out transactions, if nobody uses them. A listing that has one internal topic would
    /// have the other one too.
    pub fn subtract_unused(&mut self) {
        let of_kind = |kind| self.subjects.iter().find(|one| one.kind == kind);
        let lists_internal = of_kind(SubjectKind::Groups).is_some_and(|one| !one.is_assumed);
        let Some(transactions) = of_kind(SubjectKind::Transactions) else { return };
        if lists_internal && transactions.is_assumed {
            for loss in self.columns.iter_mut().flat_map(|column| &mut column.losses) {
                loss.damage.retain(|one| one.subject != transactions.name);
            }
        }
    }

    fn weaknesses(&self, column: &Column) -> Vec<Weakness> {
        let mut all: BTreeMap<&str, Weakness> = BTreeMap::new();
        let mut harmed: BTreeMap<&str, BTreeSet<Option<i32>>> = BTreeMap::new();
        for damage in column.losses.iter().flat_map(|loss| &loss.damage) {
            let weakness = all.entry(&damage.subject).or_default();
            let partitions = harmed.entry(&damage.subject).or_default();
            partitions.extend(Harm::ALL.iter().flat_map(|harm| damage.partitions(*harm)));
            weakness.harmed = partitions.len();
            weakness.give_up_records += damage.give_up_records.len();
            weakness.pause_too_long += damage.pause_too_long.len();
            weakness.refuse_writes += damage.refuse_writes.len();
            weakness.unreadable += damage.unreadable.len();
            weakness.lose_records += damage.lose_records.len();
        }
        all.retain(|subject, _| !self.is_unused(subject));
        let named = |(subject, weakness): (&str, Weakness)| Weakness {
            losses: column.class.all.clone(),
            subject: subject.to_owned(),
            ..weakness
        };
        all.into_iter().map(named).collect()
    }
}

impl Gate {
    /// Requires that no loss of the survey does more harm than the baseline has.
    pub fn new(survey: &Survey, baseline: &[Weakness], has_file_errors: bool) -> Self {
        let is_known = |one: &Weakness| baseline.iter().any(|known| one.is_within(known));
        let all: Vec<Weakness> =
            survey.certain_columns().flat_map(|(_, column)| survey.weaknesses(column)).collect();
        let is_gone = |known: &&Weakness| {
            survey.certain_columns().any(|(_, column)| column.class.all == known.losses)
                && survey.subjects.iter().any(|subject| *subject.name == known.subject)
                && all
                    .iter()
                    .all(|one| (&one.losses, &one.subject) != (&known.losses, &known.subject))
        };
        let mended = baseline.iter().filter(is_gone).cloned().collect();
        let (known, new): (Vec<_>, Vec<_>) = all.into_iter().partition(is_known);
        let mut doubts = survey.doubts.clone();
        let mut at_worst =
            survey.columns.iter().filter(|one| one.class.prominence == Prominence::WorstCase);
        if at_worst.any(|column| !survey.weaknesses(column).iter().all(is_known)) {
            doubts.extend(survey.worst_case());
        }
        let pods: Vec<&str> = survey
            .nodes
            .iter()
            .filter(|node| node.may_share_machine)
            .map(|node| &*node.name)
            .collect();
        if pods.len() > 1
            && survey.columns.iter().any(|column| column.class.units.contains(&Unit::Machine))
        {
            doubts.push(format!("nothing keeps {} from sharing a machine", first_names(&pods, 3)));
        }
        if has_file_errors {
            doubts.push("the files have errors: see `rehearsal check`".to_owned());
        }
        let verdict = match (new.is_empty(), doubts.is_empty()) {
            (false, _) => Verdict::Fail,
            (true, false) => Verdict::Inconclusive,
            (true, true) => Verdict::Pass,
        };
        Self { verdict, new, known, mended, doubts, assumptions: survey.assumptions.clone() }
    }

    /// All weaknesses as a baseline: JSON with one on each line.
    pub fn to_baseline(&self) -> String {
        let mut all: Vec<&Weakness> = self.known.iter().chain(&self.new).collect();
        all.sort_by_key(|one| (&one.losses, &one.subject));
        let line = |one: &&Weakness| {
            format!("\n  {}", serde_json::to_string(one).expect("it is plain data"))
        };
        format!("[{}\n]\n", all.iter().map(line).collect::<Vec<_>>().join(","))
    }

    /// `words` are what to say for a pass, for a failure, and if it is not certain.
    pub fn render(
        &self,
        survey: &Survey,
        words: [&str; 3],
        shows_all: bool,
        style: &Style,
    ) -> String {
        let (word, paint) = match self.verdict {
            Verdict::Pass => (words[0], Paint::Success),
            Verdict::Fail => (words[1], Paint::Failure),
            Verdict::Inconclusive => (words[2], Paint::Warning),
        };
        let mut text = String::new();
        for (_, column) in survey.certain_columns() {
            let new = self.new.iter().filter(|one| one.losses == column.class.all);
            let new: BTreeSet<&str> = new.map(|one| &*one.subject).collect();
            let counts = |name: &str| new.contains(name);
            let Some(which) = column.which(|loss| loss.harms(&counts)) else {
                let pause = match column.losses.iter().map(|loss| loss.longest_pause_ms).max() {
                    Some(ms @ 1..) => format!("clients wait for up to {}", seconds(ms)),
                    _ => "no client waits".to_owned(),
                };
                let has_known = self.known.iter().any(|one| one.losses == column.class.all);
                let fate =
                    if has_known { "does no more harm than is known" } else { "is survived" };
                let sentence = format!("the loss of {} {fate}: {pause}", column.class.all);
                text += &style.wrap_after("  ", &sentence);
                continue;
            };
            let subjects = survey.describe_subjects(new.iter().copied());
            text += &style
                .wrap_after("  ", &format!("the loss of {which} is not survived by {subjects}"));
            let failing: Vec<_> = column.losses.iter().filter(|loss| loss.harms(&counts)).collect();
            let listed = if shows_all { failing.len() } else { LISTED_LOSSES_MAX };
            for loss in failing.iter().take(listed) {
                let damage: Vec<Damage> =
                    loss.damage.iter().filter(|one| counts(&one.subject)).cloned().collect();
                if column.losses.len() > 1 {
                    text += &format!("  {}\n", style.paint(Paint::Bold, &loss.name));
                }
                text += &survey.damage_lines(
                    &super::LossOutcome { damage, ..(*loss).clone() },
                    if shows_all { usize::MAX } else { LISTED_DAMAGE_MAX },
                    style,
                );
            }
            if failing.len() > listed {
                text += &format!("  and {} more (--all)\n", failing.len() - listed);
            }
        }
        let mut notes: Vec<_> = self.doubts.iter().map(|doubt| ("doubt", doubt.clone())).collect();
        for (label, weaknesses, what) in [
            ("known", &self.known, "as in the baseline"),
            ("better", &self.mended, "of the baseline gone"),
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
        notes.extend(survey.notes().into_iter().filter(|(label, _)| *label != "doubt"));
        format!(
            "{}  {}\n{text}{}",
            style.paint(paint, word),
            survey.inventory(),
            lines(&notes, style)
        )
    }
}
