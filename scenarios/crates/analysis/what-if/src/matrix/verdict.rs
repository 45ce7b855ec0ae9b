//! The text of a fault-tolerance analysis that the terminal, Markdown and HTML reports share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use render::document::Text;
use report::style::{Paint, first_names, group_digits, pluralize};

use super::label::Label;
use super::{
    Column, Fix, ImpactLevel, LossOutcome, MatrixRow, MatrixSubject, PartitionList, Prominence,
    SubjectImpact, SubjectKind, ToleranceMatrix, Unit,
};

/// Above this number, partitions are counted instead of listed.
const LISTED_PARTITIONS_MAX: usize = 12;
/// Above this number, single failures are counted instead of named.
const NAMED_LOSSES_MAX: usize = 4;

/// Selects topics and services by name.
pub(super) type Filter<'f> = &'f dyn Fn(&str) -> bool;

/// Formats a duration in whole seconds, rounded up so that an outage is never understated.
pub(super) fn seconds(ms: u64) -> String {
    format!("{} s", ms.div_ceil(1_000))
}

/// Formats `a, b or c`.
pub fn alternatives(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => {
            let comma = if last.contains(" and ") { "," } else { "" };
            format!("{}{comma} or {last}", others.join(", "))
        }
        _ => names.concat(),
    }
}

/// Joins results of [`Column::which`]. If the loss of a broker's disk follows the loss of that
/// broker, it is shortened to "(or its disk)".
fn join_losses(losses: &[String]) -> String {
    let mut parts = Vec::<String>::new();
    for loss in losses {
        match parts.last_mut() {
            Some(last) if *loss == format!("the disk of {last}") => last.push_str(" (or its disk)"),
            _ => parts.push(loss.clone()),
        }
    }

    // A part that has its own conjunction needs a stronger separator.
    if parts.iter().any(|part| [" or ", "(or ", " and "].iter().any(|word| part.contains(*word))) {
        return parts.join(", or ");
    }
    alternatives(&parts.iter().map(String::as_str).collect::<Vec<_>>())
}

/// The smallest failures that have a given impact on some subjects.
#[derive(PartialEq)]
struct SmallestLosses {
    /// The number of brokers, zones or other units that fail together.
    size: usize,
    /// A line prefix such as `topic orders: `, or empty if the subjects are not named.
    prefix: String,
    /// The failures in words, such as `kafka-1, or any zone`.
    losses: String,
}

impl SmallestLosses {
    fn describe(&self, impact: &str) -> String {
        format!("{}{impact} if you lose {}", self.prefix, self.losses)
    }
}

impl Column {
    /// The selected subjects on which any failure in the column has this impact.
    fn affected(&self, impact: ImpactLevel, counts: Filter<'_>) -> BTreeSet<&str> {
        self.losses
            .iter()
            .flat_map(|loss| loss.affected(impact))
            .filter(|name| counts(name))
            .collect()
    }

    /// Separates the subjects on which every failure has this impact from those on which only some
    /// failures have it. The groups are ordered by their first subject.
    fn group_by_extent<'n>(
        &self,
        names: BTreeSet<&'n str>,
        impact: ImpactLevel,
    ) -> Vec<BTreeSet<&'n str>> {
        let mut always = names.clone();
        for loss in &self.losses {
            always = loss.affected(impact).filter_map(|name| always.get(name).copied()).collect();
        }
        let sometimes = &names - &always;
        let mut groups = vec![always, sometimes];
        groups.retain(|group| !group.is_empty());
        groups.sort();
        groups
    }

    /// Whether each failure has this impact either on all of the subjects or on none.
    fn affects_together(&self, names: &BTreeSet<&str>, impact: ImpactLevel) -> bool {
        self.losses.iter().all(|loss| {
            let affected = loss.affected(impact).filter(|name| names.contains(*name)).count();
            affected == 0 || affected == names.len()
        })
    }

    /// Describes the failures that match a predicate: `any zone`, `either zone(a) or zone(b)`, or
    /// `any one of 7 specific brokers (out of 30)`. Returns `None` if no failure matches.
    pub(super) fn which(&self, is_match: impl Fn(&LossOutcome) -> bool) -> Option<String> {
        let found: Vec<&str> =
            self.losses.iter().filter(|loss| is_match(loss)).map(|loss| &*loss.name).collect();
        let unit = if self.class.is_one(Unit::Disk) {
            "the disk of "
        } else if self.class.is_one(Unit::Pod) {
            "the pod of "
        } else {
            ""
        };

        Some(match found[..] {
            [] => return None,
            // A bare name such as `broker` would read as an ordinary word.
            [only]
                if only.chars().all(char::is_alphabetic)
                    && !self.class.units.contains(&Unit::Node) =>
            {
                format!("{unit}node `{only}`")
            }
            [only] => format!("{unit}{}", only.replace(", ", " and ")),
            _ if found.len() == self.losses.len() => self.class.all.clone(),
            [first, second] => {
                let first = first.replace(", ", " + ");
                let second = second.replace(", ", " + ");
                format!("{unit}either {first} or {second}")
            }
            _ if self.class.size == 1 && found.len() <= NAMED_LOSSES_MAX => {
                format!("{unit}any one of {}", alternatives(&found))
            }
            _ => {
                let some = group_digits(found.len() as u64);
                let all = group_digits(self.losses.len() as u64);
                format!("any one of {some} specific {} (out of {all})", self.class.plural)
            }
        })
    }
}

impl LossOutcome {
    /// The subjects on which the failure has this impact.
    fn affected(&self, impact: ImpactLevel) -> impl Iterator<Item = &str> {
        self.impacts
            .iter()
            .filter(move |entry| !entry.partitions(impact).is_empty())
            .map(|entry| &*entry.subject)
    }

    pub(super) fn does(&self, impact: ImpactLevel, counts: Filter<'_>) -> bool {
        self.affected(impact).any(counts)
    }

    pub(super) fn impacts(&self, counts: Filter<'_>) -> bool {
        self.impacts.iter().any(|entry| counts(&entry.subject))
    }
}

impl MatrixSubject {
    /// A quorum of unknown size has its own notes, and the usual size as its placeholder.
    fn has_unknown_replication(&self) -> bool {
        self.is_placeholder && self.kind != SubjectKind::Metadata
    }

    pub(crate) fn title(&self) -> &str {
        match self.kind {
            SubjectKind::Groups => "consumer groups",
            SubjectKind::Transactions => "transactions",
            SubjectKind::Topic | SubjectKind::Metadata => &self.name,
        }
    }

    /// Describes some of the subject's partitions, such as `partitions 0, 3 (2 of 12)`.
    fn describe(&self, partitions: &PartitionList) -> String {
        let numbers: Option<Vec<String>> =
            partitions.iter().map(|number| Some((*number)?.to_string())).collect();
        let all = self.partitions;
        match numbers.as_deref() {
            None => "some or all partitions".to_owned(),
            Some([_]) if all == 1 => "its only partition".to_owned(),
            Some(numbers) if numbers.len() == all as usize => format!("all {all} partitions"),
            Some([only]) => format!("partition {only} (1 of {all})"),
            Some(numbers) if numbers.len() <= LISTED_PARTITIONS_MAX => {
                format!("partitions {} ({} of {all})", numbers.join(", "), numbers.len())
            }
            Some(numbers) => format!("{} of {all} partitions", numbers.len()),
        }
    }
}

/// What the matrix shows for one operation and failure type: `DOWN 4/6`, `11 s` or `ok`. `count` is
/// the number of the column's failures that have the impact called `word`.
pub(super) fn cell_text(count: usize, word: &str, pause_ms: u64, column: &Column) -> Text {
    let text = match (count, column.losses.len()) {
        (0, _) if pause_ms == 0 => return Text::from("ok").painted(Paint::Dim),
        (0, _) => return seconds(pause_ms).into(),
        (count, all) if count == all => word.to_owned(),
        (count, all @ ..100) => format!("{word} {count}/{all}"),
        // At least 1%, so that a rare failure does not read as none.
        (count, all) => format!("{word} {}%", (count * 100 / all).max(1)),
    };
    Text::from(text).painted(Paint::Failure)
}

impl Fix {
    pub(crate) const NO_IMPROVEMENT: &str = "no improvement";

    pub fn is_improvement(&self) -> bool {
        self.after != Self::NO_IMPROVEMENT
    }

    /// Describes the change and the number of replicas that it copies.
    pub(super) fn describe(&self) -> String {
        match self.moves.iter().map(|entry| entry.copies as u64).sum() {
            0 => self.change.clone(),
            copies => {
                format!("{} (copies {})", self.change, pluralize(copies, "replica", "replicas"))
            }
        }
    }
}

impl ToleranceMatrix {
    pub(crate) fn subject(&self, name: &str) -> &MatrixSubject {
        self.subjects
            .iter()
            .find(|subject| *subject.name == *name)
            .expect("the name belongs to a subject")
    }

    pub(super) fn names(&self, row: &MatrixRow) -> Vec<&str> {
        row.subjects.iter().map(|index| self.subjects[*index].title()).collect()
    }

    /// The row title, such as `orders and 24 more`.
    pub fn title(&self, row: &MatrixRow) -> String {
        first_names(&self.names(row), 1)
    }

    /// Whether the row's results rest on a placeholder for its replication.
    pub(crate) fn is_unknown(&self, row: &MatrixRow) -> bool {
        row.subjects.iter().all(|index| self.subjects[*index].has_unknown_replication())
    }

    /// The row's replication settings, such as `3 replicas, min ISR 2`.
    pub(super) fn replication(&self, row: &MatrixRow) -> String {
        let subject = &self.subjects[row.subjects[0]];
        if subject.kind == SubjectKind::Metadata {
            return String::new();
        }
        if self.is_unknown(row) {
            return "replication unknown".to_owned();
        }
        let replicas = pluralize(subject.replication_factor as u64, "replica", "replicas");
        format!("{replicas}, min ISR {}", subject.min_insync_replicas)
    }

    /// Lists subjects, such as `4 topics and consumer groups`. Up to two topics are named.
    pub(super) fn describe_subjects<'s>(&self, names: impl IntoIterator<Item = &'s str>) -> String {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let (topics, others): (Vec<&MatrixSubject>, Vec<&MatrixSubject>) = self
            .subjects
            .iter()
            .filter(|subject| names.contains(&*subject.name))
            .partition(|subject| subject.kind == SubjectKind::Topic);

        let mut parts = match &topics[..] {
            [] => Vec::new(),
            [topic] if topic.is_made_up() => vec![topic.label().to_owned()],
            [topic] => vec![format!("topic {}", topic.name)],
            [first, second] if others.is_empty() => {
                vec![format!("topics {} and {}", first.name, second.name)]
            }
            [first, second] => vec![format!("2 topics ({}, {})", first.name, second.name)],
            _ => vec![pluralize(topics.len() as u64, "topic", "topics")],
        };
        parts.extend(others.iter().map(|subject| subject.title().to_owned()));
        first_names(&parts, usize::MAX - 1)
    }

    /// Describes which groups, transactions or partitions become unavailable, and why.
    pub fn describe_stop(&self, entry: &SubjectImpact) -> String {
        let subject = self.subject(&entry.subject);
        let reasons: Vec<&str> = entry.reasons.iter().map(|reason| reason.words()).collect();
        let mut reasons = reasons.join("; ");
        if subject.kind != SubjectKind::Topic && entry.reasons == [super::Reason::OnlyReplica] {
            reasons = format!("their {} partition loses its only replica", subject.name);
        }

        let partitions = subject.describe(&entry.reject_writes);
        let known = match &entry.groups[..] {
            [] => String::new(),
            groups => format!(" ({})", first_names(groups, 5)),
        };
        let which = match entry.reject_writes.len() {
            _ if !subject.is_placed => "some or all".to_owned(),
            count if count == subject.partitions as usize => "all".to_owned(),
            _ => format!("those mapped to {} {partitions}", subject.name),
        };

        match subject.kind {
            SubjectKind::Topic => format!("writes are unavailable on {partitions}: {reasons}"),
            SubjectKind::Groups => {
                format!("{which}{known} are unable to join or commit offsets: {reasons}")
            }
            SubjectKind::Transactions => format!("{which} are unable to commit: {reasons}"),
            SubjectKind::Metadata if entry.reasons == [super::Reason::NoQuorum] => {
                "unavailable: the quorum is lost".to_owned()
            }
            SubjectKind::Metadata => "unavailable".to_owned(),
        }
    }

    /// Describes the full impact of a failure on one subject.
    pub(super) fn describe_impact(&self, entry: &SubjectImpact) -> String {
        let subject = self.subject(&entry.subject);
        let impacts =
            ImpactLevel::ALL.into_iter().filter(|impact| !entry.partitions(*impact).is_empty());
        let mut parts = Vec::new();
        for impact in impacts {
            parts.push(match impact {
                ImpactLevel::StopsWriting => self.describe_stop(entry),
                ImpactLevel::StopsReading if entry.unreadable == entry.reject_writes => {
                    "reads are also unavailable".to_owned()
                }
                ImpactLevel::LosesRecords if subject.kind == SubjectKind::Metadata => {
                    "the cluster's metadata is lost".to_owned()
                }
                _ if subject.kind == SubjectKind::Metadata => impact.words().to_owned(),
                _ => {
                    format!("{} on {}", impact.words(), subject.describe(entry.partitions(impact)))
                }
            });
        }
        format!("{}: {}", subject.title(), parts.join("; "))
    }

    /// The topics and services that are unavailable even without a failure.
    pub(super) fn broken(&self) -> BTreeSet<&str> {
        self.columns[0].losses[0].impacts.iter().map(|entry| &*entry.subject).collect()
    }

    /// Whether the subject is a transaction log that does not exist and cannot be created, so no
    /// client can be using it.
    pub(super) fn is_unused(&self, name: &str) -> bool {
        if !self.broken().contains(name) {
            return false;
        }
        let subject = self.subject(name);
        subject.is_assumed && subject.kind == SubjectKind::Transactions
    }

    /// Finds the smallest failures that have this impact. With `names_subjects`, there is one entry
    /// for each group of subjects that are affected alike. All entries have the same size.
    fn smallest(
        &self,
        impact: ImpactLevel,
        counts: Filter<'_>,
        names_subjects: bool,
    ) -> Vec<SmallestLosses> {
        let mut columns: Vec<&Column> = self.certain_columns().map(|(_, column)| column).collect();
        columns.retain(|column| column.losses.iter().any(|loss| loss.does(impact, counts)));
        let Some(size) = columns.iter().map(|column| column.class.size).min() else {
            return Vec::new();
        };

        let mut parts: Vec<(String, Vec<String>)> = Vec::new();
        for column in columns.into_iter().filter(|column| column.class.size == size) {
            let affected = column.affected(impact, counts);
            let groups = if names_subjects {
                column.group_by_extent(affected, impact)
            } else {
                vec![affected]
            };
            for names in groups {
                let losses =
                    column.which(|loss| loss.does(impact, &|subject| names.contains(subject)));
                let subjects = if names_subjects {
                    let is_uniform = column.affects_together(&names, impact);
                    let caveat = if is_uniform { "" } else { " (depending on which nodes fail)" };
                    format!("{}{caveat}: ", self.describe_subjects(names))
                } else {
                    String::new()
                };

                match parts.iter_mut().find(|(prefix, _)| *prefix == subjects) {
                    Some((_, earlier_losses)) => earlier_losses.extend(losses),
                    None => parts.push((subjects, losses.into_iter().collect())),
                }
            }
        }

        parts
            .into_iter()
            .map(|(prefix, losses)| SmallestLosses { size, prefix, losses: join_losses(&losses) })
            .collect()
    }

    /// Returns a line such as `topic orders: writes are unavailable if you lose any broker` for
    /// each impact of a failure of up to `size_max` units. Groups, transactions and admin commands
    /// get a line only if they become unavailable after a single failure, or after fewer failures
    /// than any topic. Otherwise they appear only in the table.
    fn failures(&self, size_max: usize, counts: Filter<'_>, names_subjects: bool) -> Vec<String> {
        let others: Vec<&MatrixSubject> =
            self.subjects.iter().filter(|subject| subject.kind != SubjectKind::Topic).collect();
        let is_topic =
            |name: &str| counts(name) && others.iter().all(|subject| *subject.name != *name);

        let writing = self.smallest(ImpactLevel::StopsWriting, &is_topic, names_subjects);
        let reading = self.smallest(ImpactLevel::StopsReading, &is_topic, names_subjects);
        let size_for_others = writing.first().map_or(usize::MAX, |first| (first.size - 1).max(1));
        let mut unavailable: Vec<(&str, SmallestLosses)> = Vec::new();
        unavailable.extend(writing.into_iter().map(|smallest| ("writes", smallest)));
        unavailable.extend(reading.into_iter().map(|smallest| ("reads", smallest)));

        for subject in others.iter().filter(|subject| counts(&subject.name)) {
            let found =
                self.smallest(ImpactLevel::StopsWriting, &|name| *name == *subject.name, false);
            for smallest in found {
                if smallest.size <= size_for_others {
                    unavailable.push((subject.title(), smallest));
                }
            }
        }

        // Operations that the same failures make unavailable share a line.
        let mut merged: Vec<(Vec<&str>, SmallestLosses)> = Vec::new();
        for (name, smallest) in unavailable {
            match merged.iter_mut().find(|(_, known)| *known == smallest) {
                Some((names, _)) => names.push(name),
                None => merged.push((vec![name], smallest)),
            }
        }

        let mut lines: Vec<(usize, String)> = Vec::new();
        for (names, smallest) in merged {
            let impact = format!("{} are unavailable", first_names(&names, 5));
            lines.push((smallest.size, smallest.describe(&impact)));
        }
        for impact in
            [ImpactLevel::LosesRecords, ImpactLevel::GivesUpRecords, ImpactLevel::PausesTooLong]
        {
            for smallest in self.smallest(impact, counts, names_subjects) {
                lines.push((smallest.size, smallest.describe(impact.words())));
            }
        }
        lines.into_iter().filter(|(size, _)| *size <= size_max).map(|(_, text)| text).collect()
    }

    /// Describes the failure types of up to `size_max` units that the selected subjects fully
    /// tolerate, with the longest outage.
    fn survived(&self, size_max: usize, counts: Filter<'_>) -> Option<String> {
        let mut columns: Vec<(usize, &Column)> = self.certain_columns().collect();
        columns.retain(|(_, column)| {
            column.class.size <= size_max && column.losses.iter().all(|loss| !loss.impacts(counts))
        });

        let rows = self
            .rows
            .iter()
            .filter(|row| row.subjects.iter().any(|index| counts(&self.subjects[*index].name)));
        let cells = rows.flat_map(|row| columns.iter().map(|(index, _)| &row.cells[*index]));
        let longest = cells.map(|cell| cell.write_pause_ms.max(cell.read_pause_ms)).max()?;

        let losses: Vec<&str> = columns.iter().map(|(_, column)| &*column.class.all).collect();
        let losses = format!("the loss of {}", alternatives(&losses));
        Some(if longest == 0 {
            losses
        } else if self.has_unknown_timeouts {
            format!("{losses}, with outages of unknown length")
        } else {
            format!("{losses}, with outages of up to {}", seconds(longest))
        })
    }

    /// Describes the impact of single failures on the given subjects.
    pub fn effect_in_single_losses(&self, subjects: &[Arc<str>]) -> String {
        let names: BTreeSet<&str> = subjects.iter().map(|name| &**name).collect();
        let counts = |name: &str| names.contains(name);
        match (self.failures(1, &counts, false).join("; "), self.survived(1, &counts)) {
            (impacts, Some(survived)) if impacts.is_empty() => format!("survives {survived}"),
            (impacts, _) => impacts,
        }
    }

    /// The verdict as labelled lines: what the cluster survives, the smallest failures that it does
    /// not survive, and the most urgent fix.
    pub(super) fn verdict(&self) -> Vec<(Label, String)> {
        let broken = self.broken();
        if broken.is_empty() {
            return self.verdict_on_losses();
        }

        let subjects = self.describe_subjects(broken);
        let now = format!(
            "{subjects}: partly or fully unavailable even without a failure. The lines below \
             cover what still works"
        );
        let mut rest = self.clone();
        rest.subtract_existing_impact();
        [(Label::AlreadyDown, now)].into_iter().chain(rest.verdict_on_losses()).collect()
    }

    fn verdict_on_losses(&self) -> Vec<(Label, String)> {
        let broken = self.broken();
        // Without partition numbers, a new outage cannot be told from the existing one.
        let works = |name: &str| {
            let subject = self.subject(name);
            (!broken.contains(name) || subject.is_placed) && !subject.has_unknown_replication()
        };
        let unknown = self.subjects.iter().filter(|subject| subject.has_unknown_replication());
        let unknown = self.describe_subjects(unknown.map(|subject| &*subject.name));
        let exclusion = match (broken.is_empty(), unknown.is_empty()) {
            (false, _) => " (excluding what is already down)",
            (true, false) => " (excluding what is unknown)",
            (true, true) => "",
        };
        let survives = self.survived(usize::MAX, &works).map(|losses| losses + exclusion);
        let mut risks = self.failures(usize::MAX, &works, true);

        if survives.is_none() && risks.is_empty() && !broken.is_empty() {
            let advice = "the current outage; failures cannot be evaluated until the cluster works";
            return vec![(Label::FixFirst, advice.to_owned())];
        }

        let mut lines = vec![match survives {
            Some(losses) => (Label::Survives, losses),
            None => (
                Label::NoTolerance,
                "each tested failure can disrupt at least one topic or service".to_owned(),
            ),
        }];

        if !unknown.is_empty() {
            // That admin commands survive a failure says nothing about the user's data.
            if self.subjects.iter().all(|it| it.is_placeholder || it.kind == SubjectKind::Metadata)
            {
                lines.clear();
            }
            let text = format!("how {unknown} would fare, because their replication is unknown");
            lines.insert(0, (Label::Unknown, text));
        }

        // If only some topics are weak, say what the others survive.
        let topic_rows = self
            .rows
            .iter()
            .filter(|row| self.subjects[row.subjects[0]].kind == SubjectKind::Topic)
            .filter(|row| !self.is_unknown(row));
        let (weak, tolerant): (Vec<&MatrixRow>, Vec<&MatrixRow>) =
            topic_rows.partition(|row| self.is_weak(row));
        let tolerant: BTreeSet<&str> = tolerant.iter().flat_map(|row| self.names(row)).collect();
        if !weak.is_empty()
            && let Some(more) = self.survived(1, &|name| tolerant.contains(name))
        {
            let all = tolerant.len() + weak.iter().map(|row| row.subjects.len()).sum::<usize>();
            let verb = if tolerant.len() == 1 { "survives" } else { "survive" };
            lines.push((
                Label::ByTopic,
                format!("{} of {all} topics {verb} {more}", tolerant.len()),
            ));
        }

        let shortages = self.capacity.iter().filter(|found| found.is_exceeded);
        risks.extend(shortages.map(|found| found.description.clone()));
        if risks.is_empty() {
            let text = format!("nothing; the cluster survives every tested failure{exclusion}");
            lines.push((Label::AtRisk, text));
        }
        lines.extend(risks.into_iter().map(|risk| (Label::AtRisk, risk)));
        if let Some(text) = self.worst_case() {
            lines.push((Label::Unknown, text));
        }

        if self.fixes.is_empty() && self.single_columns().next().is_none() {
            return lines;
        }
        let advice = if let Some(fix) = self.fixes.first() {
            fix.describe()
        } else if !unknown.is_empty() {
            "supply the unknown values, as the notes describe".to_owned()
        } else if self.rows.iter().any(|row| self.is_weak(row)) {
            "add brokers; no other fix keeps two copies of every acknowledged record".to_owned()
        } else if self.capacity.iter().any(|found| found.is_exceeded) {
            "add capacity, or reduce the load or the retention".to_owned()
        } else {
            format!("nothing; no single failure causes a lasting outage or data loss{exclusion}")
        };
        lines.push((Label::FixFirst, advice));
        lines
    }

    /// Explains how the result depends on nodes with an unknown zone, if there are any.
    pub(super) fn worst_case(&self) -> Option<String> {
        let index = self
            .columns
            .iter()
            .position(|column| column.class.prominence == Prominence::WorstCase)?;
        let unknown = self.nodes.iter().filter(|node| node.zone.is_none() && !node.is_down);
        let unknown = first_names(&unknown.map(|node| &node.name).collect::<Vec<_>>(), 5);

        let mut further = Vec::new();
        // A worst-case column follows the column that it is derived from.
        for (assumed, worst) in
            self.columns[index - 1].losses.iter().zip(&self.columns[index].losses)
        {
            for entry in &worst.impacts {
                if assumed.impacts.iter().all(|other| other.subject != entry.subject) {
                    further.push(&*entry.subject);
                }
            }
        }

        let effect = if further.is_empty() {
            "affects nothing else".to_owned()
        } else {
            format!("also affects {}", self.describe_subjects(further))
        };
        Some(format!(
            "no zone is known for {unknown}. Such nodes are assumed to survive a zone failure. \
             If they are all in the failed zone, the failure {effect}. Set their zones with \
             `--zone NAME=NODES`"
        ))
    }

    /// Whether the failure loses the quorum without affecting any topic.
    fn loses_only_quorum(&self, loss: &LossOutcome) -> bool {
        let [only] = &loss.impacts[..] else { return false };
        only.reasons == [super::Reason::NoQuorum]
            && self.subject(&only.subject).kind == SubjectKind::Metadata
    }

    /// Warnings, assumptions and limitations, as labelled lines.
    pub(super) fn notes(&self) -> Vec<(Label, String)> {
        let mut notes: Vec<_> = self
            .inconclusive_reasons
            .iter()
            .map(|text| (Label::Inconclusive, text.clone()))
            .collect();
        notes.extend(self.warnings.iter().map(|text| (Label::Warning, text.clone())));

        let found = self
            .certain_columns()
            .find_map(|(_, column)| column.which(|loss| self.loses_only_quorum(loss)));
        if let Some(which) = found
            && self.subjects.len() > 1
        {
            let text = "the quorum is lost, and clients keep working only until a broker fails or \
                 restarts";
            notes.push((Label::Warning, format!("if you lose {which}, {text}")));
        }

        notes.extend(self.assumptions.iter().map(|text| (Label::Assumption, text.clone())));
        notes.extend(self.topic_assumptions().into_iter().map(|text| (Label::Assumption, text)));
        notes.extend(self.not_simulated.iter().map(|text| (Label::NotSimulated, text.clone())));
        if self.columns.iter().any(|column| column.class.is_one(Unit::Pod)) {
            let text = "the `pod restart` column covers a killed pod that Kubernetes restarts \
                 automatically. The other columns cover failures that a restart cannot fix, such \
                 as a lost machine or zone";
            notes.push((Label::Pods, text.to_owned()));
        }
        notes
    }

    pub(super) fn topic_assumptions(&self) -> Vec<String> {
        let anywhere = "worst-case replica placement";
        let mut all = Vec::new();
        let mut assumed = Vec::new();
        let mut unplaced = Vec::new();
        for topic in self.subjects.iter().filter(|subject| subject.kind != SubjectKind::Metadata) {
            if topic.is_assumed && topic.kind == SubjectKind::Topic {
                all.push(format!(
                    "{} is not in the input files. It stands for a new topic with {anywhere}, and \
                     with the cluster's lowest defaults unless `--topic` overrides them",
                    topic.name
                ));
            } else if topic.is_assumed {
                assumed.push(&*topic.name);
            } else if !topic.is_placed {
                unplaced.push(&*topic.name);
            }
        }

        if !assumed.is_empty() {
            let assumed = first_names(&assumed, 3);
            let text = "the simulation uses the cluster's default settings";
            all.push(format!(
                "the input files do not describe {assumed}, so {text} and {anywhere}"
            ));
        }
        if !unplaced.is_empty() {
            let unplaced = first_names(&unplaced, 3);
            all.push(format!(
                "the replica assignment of {unplaced} is unknown, so {anywhere} is assumed"
            ));
        }
        all
    }

    /// Explains the cells of the table, as labelled lines.
    pub(super) fn legend(&self) -> Vec<(Label, String)> {
        let mut legend = vec![
            ("10 s", "the longest outage, after which clients recover automatically"),
            ("DOWN", "unavailable until the failed nodes return"),
            ("DOWN 3/6", "unavailable in 3 of the 6 failure cases that the column covers"),
            ("LOST", "acknowledged records are lost (only cells marked LOST involve data loss)"),
        ];
        if self.rows.iter().flat_map(|row| &row.cells).any(|cell| cell.give_up_records > 0) {
            legend.push(("FAIL", "producer sends fail before the outage ends"));
        }
        legend.into_iter().map(|(cell, text)| (Label::Example(cell), text.to_owned())).collect()
    }

    /// The [notes](Self::notes), followed by how the analysis was run.
    pub(super) fn notes_and_method(&self) -> Vec<(Label, String)> {
        let back = self
            .return_after_seconds
            .map(|after| format!(" and return after {after} s"))
            .unwrap_or_default();
        let losses: usize = self.columns.iter().skip(1).map(|column| column.losses.len()).sum();
        let setup = format!("nodes are {}{back}; producers use acks={}", self.how, self.acks);
        let method = format!(
            "{}, derived from {} of a scaled-down cluster",
            pluralize(losses as u64, "failure case", "failure cases"),
            pluralize(self.runs as u64, "simulation", "simulations"),
        );

        let mut notes = self.notes();
        notes.extend([(Label::Setup, setup), (Label::Method, method)]);
        notes
    }

    /// Summarises the cluster, such as `3 controllers, 6 brokers (Kafka 4.1) in 3 zones; 33 topics
    /// with 612 partitions`.
    pub(super) fn inventory(&self) -> String {
        let zones: BTreeSet<_> = self.nodes.iter().filter_map(|node| node.zone.as_ref()).collect();
        let mut text = self.cluster.clone();
        if !zones.is_empty() {
            text += &format!(" in {}", pluralize(zones.len() as u64, "zone", "zones"));
        }

        let topics: Vec<&MatrixSubject> = self
            .subjects
            .iter()
            .filter(|subject| subject.kind == SubjectKind::Topic && !subject.is_made_up())
            .collect();
        let partitions = topics.iter().map(|topic| topic.partitions as u64).sum();
        if !topics.is_empty() {
            let count = pluralize(topics.len() as u64, "topic", "topics");
            text += &format!("; {count} with {}", pluralize(partitions, "partition", "partitions"));
        }
        text
    }

    /// For each failure type in both analyses, lists the subjects that are better or worse off than
    /// in `before`.
    pub(super) fn changes_since(&self, before: &Self) -> Vec<(Label, String)> {
        let mut lines = Vec::new();
        for (_, column) in self.certain_columns() {
            let Some((_, former)) =
                before.certain_columns().find(|(_, former)| former.class.all == column.class.all)
            else {
                continue;
            };

            let mut changes: BTreeMap<(Label, String), Vec<&str>> = BTreeMap::new();
            for impact in ImpactLevel::ALL {
                let now = column.affected(impact, &|_| true);
                let then = former.affected(impact, &|_| true);
                // Nodes whose zone is no longer known are only assumed to survive.
                let is_assumed =
                    column.class.units.contains(&Unit::Zone) && self.worst_case().is_some();
                let is_comparable = !is_assumed || before.worst_case().is_some();
                for (label, names) in
                    [(Label::Better, then.difference(&now)), (Label::Worse, now.difference(&then))]
                {
                    let subjects = self.describe_subjects(names.copied());
                    if !subjects.is_empty() && (is_comparable || label == Label::Worse) {
                        changes.entry((label, subjects)).or_default().push(impact.noun());
                    }
                }
            }

            for ((label, subjects), impacts) in changes {
                let when = if label == Label::Better { "no longer" } else { "now" };
                let impacts = first_names(&impacts, 5);
                let loss = &column.class.all;
                let text = format!("{subjects}: {when} at risk of {impacts} (tested: {loss})");
                lines.push((label, text));
            }
        }
        lines
    }
}
