//! The sentences about a survey that the terminal, Markdown and the page share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use report::style::{first_names, group_digits, pluralize};

use super::{
    Cell, Column, Damage, Fix, Harm, LossOutcome, PartitionList, Prominence, Row, Subject,
    SubjectKind, Survey, Unit,
};

/// More partitions are counted instead of listed.
const LISTED_PARTITIONS_MAX: usize = 12;

/// Whether a subject with this name counts.
pub(super) type Filter<'f> = &'f dyn Fn(&str) -> bool;

/// Rounded up, so that nobody waits longer than is said.
pub(super) fn seconds(ms: u64) -> String {
    format!("{} s", ms.div_ceil(1_000))
}

impl Column {
    /// The subjects to which any of its losses does this harm.
    fn harmed(&self, harm: Harm) -> BTreeSet<&str> {
        let damage = self.losses.iter().flat_map(|loss| &loss.damage);
        damage.filter(|one| !one.partitions(harm).is_empty()).map(|one| &*one.subject).collect()
    }

    /// `any zone`, `zone(a) or zone(b)`, `some brokers (2 of 6)`. `None` if no loss is like
    /// that.
    pub(super) fn which(&self, is_like_that: impl Fn(&LossOutcome) -> bool) -> Option<String> {
        let found: Vec<&str> =
            self.losses.iter().filter(|loss| is_like_that(loss)).map(|loss| &*loss.name).collect();
        Some(match found[..] {
            [] => return None,
            [only] if self.class.is_one(Unit::Disk) => format!("the disk of {only}"),
            [only] if self.class.is_one(Unit::Pod) => format!("the pod {only}"),
            [only] if self.losses.len() == 1 || self.class.size > 1 => only.replace(", ", " and "),
            _ if found.len() == self.losses.len() => self.class.all.clone(),
            [only] => only.to_owned(),
            _ => {
                let [some, all] =
                    [found.len(), self.losses.len()].map(|count| group_digits(count as u64));
                format!("some {} ({some} of {all})", self.class.plural)
            }
        })
    }
}

impl LossOutcome {
    pub(super) fn does(&self, harm: Harm, counts: Filter<'_>) -> bool {
        self.damage.iter().any(|one| !one.partitions(harm).is_empty() && counts(&one.subject))
    }

    pub(super) fn harms(&self, counts: Filter<'_>) -> bool {
        self.damage.iter().any(|one| counts(&one.subject))
    }
}

impl Subject {
    pub(super) fn title(&self) -> &str {
        match self.kind {
            SubjectKind::Groups => "consumer groups",
            SubjectKind::Transactions => "transactions",
            SubjectKind::Topic | SubjectKind::Metadata => &self.name,
        }
    }

    /// `partitions 0, 3 of 12`
    fn describe(&self, partitions: &PartitionList) -> String {
        let numbers: Option<Vec<String>> =
            partitions.iter().map(|one| Some((*one)?.to_string())).collect();
        let all = self.partitions;
        match numbers.as_deref() {
            None => "some or all partitions".to_owned(),
            Some([_]) if all == 1 => "its only partition".to_owned(),
            Some(numbers) if numbers.len() == all as usize => format!("all {all} partitions"),
            Some([only]) => format!("partition {only} of {all}"),
            Some(numbers) if numbers.len() <= LISTED_PARTITIONS_MAX => {
                format!("partitions {} of {all}", numbers.join(", "))
            }
            Some(numbers) => format!("{} of {all} partitions", numbers.len()),
        }
    }
}

impl Cell {
    /// `STOP 4/6`, `11 s` or `ok`.
    pub(super) fn text(count: usize, word: &str, pause_ms: u64, column: &Column) -> String {
        match (count, column.losses.len()) {
            (0, _) if pause_ms == 0 => "ok".to_owned(),
            (0, _) => seconds(pause_ms),
            (count, all) if count == all => word.to_owned(),
            (count, all @ ..100) => format!("{word} {count}/{all}"),
            (count, all) => format!("{word} {}%", (count * 100 / all).max(1)),
        }
    }
}

impl Fix {
    /// The change with its cost.
    pub(super) fn describe(&self) -> String {
        match self.moves.iter().map(|one| one.copies as u64).sum() {
            0 => self.change.clone(),
            copies => {
                format!("{} ({} to copy)", self.change, pluralize(copies, "replica", "replicas"))
            }
        }
    }
}

impl Survey {
    pub(super) fn subject(&self, name: &str) -> &Subject {
        self.subjects.iter().find(|one| *one.name == *name).expect("damage is to a subject")
    }

    pub(super) fn names(&self, row: &Row) -> Vec<&str> {
        row.subjects.iter().map(|index| self.subjects[*index].title()).collect()
    }

    /// `orders and 24 more`
    pub fn title(&self, row: &Row) -> String {
        first_names(&self.names(row), 1)
    }

    /// `3 replicas, min ISR 2`
    pub(super) fn replication(&self, row: &Row) -> String {
        let subject = &self.subjects[row.subjects[0]];
        if subject.kind == SubjectKind::Metadata {
            return String::new();
        }
        let replicas = pluralize(subject.replication_factor as u64, "replica", "replicas");
        format!("{replicas}, min ISR {}", subject.min_insync_replicas)
    }

    /// `4 topics and consumer groups`, or the names of up to two topics.
    pub(super) fn describe_subjects<'s>(&self, names: impl IntoIterator<Item = &'s str>) -> String {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let named = self.subjects.iter().filter(|one| names.contains(&*one.name));
        let (topics, others): (Vec<&Subject>, Vec<&Subject>) =
            named.partition(|one| one.kind == SubjectKind::Topic);
        let mut parts: Vec<String> = topics.iter().map(|one| one.name.to_string()).collect();
        if topics.len() > 2 {
            parts = vec![pluralize(topics.len() as u64, "topic", "topics")];
        }
        parts.extend(others.iter().map(|one| one.title().to_owned()));
        first_names(&parts, usize::MAX - 1)
    }

    /// Which groups, transactions or partitions stop, and why.
    pub fn describe_stop(&self, damage: &Damage) -> String {
        let subject = self.subject(&damage.subject);
        let reasons: Vec<&str> = damage.reasons.iter().map(|reason| reason.words()).collect();
        let reasons = reasons.join("; ");
        let partitions = subject.describe(&damage.refuse_writes);
        let known = match &damage.groups[..] {
            [] => String::new(),
            groups => format!(" ({})", first_names(groups, 5)),
        };
        let which = match damage.refuse_writes.len() {
            _ if !subject.is_placed => "some or all".to_owned(),
            count if count == subject.partitions as usize => "all".to_owned(),
            _ => format!("those on {partitions} in {}", subject.name),
        };
        match subject.kind {
            SubjectKind::Topic => format!("writing stops on {partitions}: {reasons}"),
            SubjectKind::Groups => format!("{which}{known} cannot join or commit: {reasons}"),
            SubjectKind::Transactions => format!("{which} cannot commit: {reasons}"),
            SubjectKind::Metadata if damage.reasons == [super::Reason::NoQuorum] => {
                "stop: there is no quorum".to_owned()
            }
            SubjectKind::Metadata => "stop".to_owned(),
        }
    }

    /// All that a loss does to one subject.
    pub(super) fn describe_damage(&self, damage: &Damage) -> String {
        let subject = self.subject(&damage.subject);
        let harms = Harm::ALL.into_iter().filter(|harm| !damage.partitions(*harm).is_empty());
        let describe = |harm: Harm| match harm {
            Harm::StopsWriting => self.describe_stop(damage),
            Harm::StopsReading if damage.unreadable == damage.refuse_writes => {
                "so does reading".to_owned()
            }
            _ if subject.kind == SubjectKind::Metadata => harm.words().to_owned(),
            _ => format!("{} on {}", harm.words(), subject.describe(damage.partitions(harm))),
        };
        format!("{}: {}", subject.title(), harms.map(describe).collect::<Vec<_>>().join("; "))
    }

    /// The subjects that do not work even without a loss.
    pub(super) fn broken(&self) -> BTreeSet<&str> {
        self.columns[0].losses[0].damage.iter().map(|damage| &*damage.subject).collect()
    }

    /// Whether a subject does not exist, and could not be created. Nobody can be using it.
    pub(super) fn is_unused(&self, name: &str) -> bool {
        self.broken().contains(name) && {
            let subject = self.subject(name);
            subject.is_assumed && subject.kind == SubjectKind::Transactions
        }
    }

    /// The size of the smallest losses that do this harm, and those losses. With `names_subjects`:
    /// `for 4 topics if you lose any broker or any disk, and for 7 topics if you lose any zone`.
    fn smallest(
        &self,
        harm: Harm,
        counts: Filter<'_>,
        names_subjects: bool,
    ) -> Option<(usize, String)> {
        let does_harm = |loss: &LossOutcome| loss.does(harm, counts);
        let mut columns: Vec<&Column> = self.certain_columns().map(|(_, column)| column).collect();
        columns.retain(|column| column.losses.iter().any(does_harm));
        let size = columns.iter().map(|column| column.class.size).min()?;
        let mut parts: Vec<(String, Vec<String>)> = Vec::new();
        for column in columns.into_iter().filter(|column| column.class.size == size) {
            // What every loss harms does not share a clause with what only some losses do.
            let mut alike: Vec<(bool, Vec<&str>)> = Vec::new();
            for name in column.harmed(harm).into_iter().filter(|name| counts(name)) {
                let harms =
                    |loss: &LossOutcome| !names_subjects || loss.does(harm, &|it| it == name);
                let is_any = column.losses.iter().all(harms);
                match alike.iter_mut().find(|(known, _)| *known == is_any) {
                    Some((_, names)) => names.push(name),
                    None => alike.push((is_any, vec![name])),
                }
            }
            for (_, names) in alike {
                let losses = column.which(|loss| loss.does(harm, &|it| names.contains(&it)));
                let subjects = if names_subjects {
                    format!("for {} ", self.describe_subjects(names))
                } else {
                    String::new()
                };
                match parts.iter_mut().find(|(known, _)| *known == subjects) {
                    Some((_, known)) => known.extend(losses),
                    None => parts.push((subjects, losses.into_iter().collect())),
                }
            }
        }
        let part = |(subjects, losses): &(String, Vec<String>)| {
            format!("{subjects}if you lose {}", losses.join(" or "))
        };
        Some((size, parts.iter().map(part).collect::<Vec<_>>().join(", and ")))
    }

    /// `writing and reading stop if you lose any broker`, for each harm that a loss of up to this
    /// size does. Groups, transactions and admin commands are left to the table if some topic stops
    /// as early, and it takes several losses.
    fn failures(&self, size_max: usize, counts: Filter<'_>, names_subjects: bool) -> Vec<String> {
        let others: Vec<&Subject> =
            self.subjects.iter().filter(|one| one.kind != SubjectKind::Topic).collect();
        let is_topic = |name: &str| counts(name) && others.iter().all(|one| *one.name != *name);
        let writing = self.smallest(Harm::StopsWriting, &is_topic, names_subjects);
        let reading = self.smallest(Harm::StopsReading, &is_topic, names_subjects);
        let size_for_others = writing.as_ref().map_or(usize::MAX, |(size, _)| (size - 1).max(1));
        let mut found: Vec<(Vec<&str>, (usize, String))> = Vec::new();
        let mut add = |name, losses: (usize, String)| match found
            .iter_mut()
            .find(|(_, known)| *known == losses)
        {
            Some((names, _)) => names.push(name),
            None => found.push((vec![name], losses)),
        };
        for (name, losses) in [("writing", writing), ("reading", reading)] {
            losses.into_iter().for_each(|losses| add(name, losses));
        }
        for subject in others.iter().filter(|one| counts(&one.name)) {
            let losses = self.smallest(Harm::StopsWriting, &|name| *name == *subject.name, false);
            if let Some(losses) = losses.filter(|(size, _)| *size <= size_for_others) {
                add(subject.title(), losses);
            }
        }
        let mut sentences = Vec::new();
        for (names, (size, losses)) in found {
            let verb = if matches!(names[..], ["writing" | "reading"]) { "stops" } else { "stop" };
            sentences.push((size, format!("{} {verb} {losses}", first_names(&names, 5))));
        }
        for harm in [Harm::LosesRecords, Harm::GivesUpRecords, Harm::PausesTooLong] {
            if let Some((size, losses)) = self.smallest(harm, counts, names_subjects) {
                sentences.push((size, format!("{} {losses}", harm.words())));
            }
        }
        sentences.into_iter().filter(|(size, _)| *size <= size_max).map(|(_, text)| text).collect()
    }

    /// The columns up to this size of which no loss does harm, and their longest pause.
    fn survived(&self, size_max: usize, counts: Filter<'_>) -> Option<String> {
        let mut columns: Vec<(usize, &Column)> = self.certain_columns().collect();
        columns.retain(|(_, one)| {
            one.class.size <= size_max && one.losses.iter().all(|loss| !loss.harms(counts))
        });
        let rows = self
            .rows
            .iter()
            .filter(|row| row.subjects.iter().any(|index| counts(&self.subjects[*index].name)));
        let cells = rows.flat_map(|row| columns.iter().map(|(index, _)| &row.cells[*index]));
        let longest = cells.map(|cell| cell.write_pause_ms.max(cell.read_pause_ms)).max()?;
        let losses: Vec<&str> = columns.iter().map(|(_, column)| &*column.class.all).collect();
        let losses = first_names(&losses, usize::MAX - 1);
        Some(if longest == 0 {
            losses
        } else {
            format!("{losses}, with pauses of up to {}", seconds(longest))
        })
    }

    /// What single losses do to these subjects.
    pub fn fate_in_single_losses(&self, subjects: &[Arc<str>]) -> String {
        let names: BTreeSet<&str> = subjects.iter().map(|name| &**name).collect();
        let counts = |name: &str| names.contains(name);
        match (self.failures(1, &counts, false).join("; "), self.survived(1, &counts)) {
            (harms, Some(survived)) if harms.is_empty() => format!("survives {survived}"),
            (harms, _) => harms,
        }
    }

    /// What it survives, the smallest losses that it does not, and the worst thing to mend: each
    /// with its label.
    pub fn verdict(&self) -> Vec<(&'static str, String)> {
        let broken = self.broken();
        if broken.is_empty() {
            return self.verdict_on_losses();
        }
        let subjects = self.describe_subjects(broken);
        let now = format!("{subjects}, in part or wholly, even without a loss. What still works:");
        let mut rest = self.clone();
        rest.subtract_present_damage();
        [("Broken now", now)].into_iter().chain(rest.verdict_on_losses()).collect()
    }

    fn verdict_on_losses(&self) -> Vec<(&'static str, String)> {
        let broken = self.broken();
        let works = |name: &str| !broken.contains(name) || self.subject(name).is_placed;
        let mut lines = Vec::new();
        let mut survives = self
            .survived(usize::MAX, &works)
            .map_or("no class of losses as a whole".to_owned(), |losses| {
                format!("the loss of {losses}")
            });
        let topics = |row: &&Row| self.subjects[row.subjects[0]].kind == SubjectKind::Topic;
        let (weak, sound): (Vec<&Row>, Vec<&Row>) =
            self.rows.iter().filter(topics).partition(|row| self.is_weak(row));
        let sound: BTreeSet<&str> = sound.iter().flat_map(|row| self.names(row)).collect();
        if let (Some(more), false) =
            (self.survived(1, &|name| sound.contains(name)), weak.is_empty())
        {
            let all = sound.len() + weak.iter().map(|row| row.subjects.len()).sum::<usize>();
            let verb = if sound.len() == 1 { "survives" } else { "survive" };
            survives += &format!(". {} of {all} topics {verb} {more}", sound.len());
        }
        lines.push(("Survives", survives + "."));
        let fails = self.failures(usize::MAX, &works, true);
        lines.push((
            "Fails",
            if fails.is_empty() {
                "in none of these losses.".to_owned()
            } else {
                fails.join("; ") + "."
            },
        ));
        lines.extend(self.worst_case().map(|text| ("Not known", text)));
        if self.fixes.is_empty() && self.single_columns().next().is_none() {
            return lines;
        }
        let is_weak = self.rows.iter().any(|row| self.is_weak(row));
        lines.push((
            "Mend first",
            match self.fixes.first() {
                Some(fix) => fix.describe() + ".",
                None if is_weak => {
                    "no setting and no reassignment helps: it needs more brokers.".to_owned()
                }
                None => "nothing: no single loss does lasting harm.".to_owned(),
            },
        ));
        lines
    }

    /// What rests on the nodes whose zone is not known.
    pub(super) fn worst_case(&self) -> Option<String> {
        let index =
            self.columns.iter().position(|one| one.class.prominence == Prominence::WorstCase)?;
        let unknown = self.nodes.iter().filter(|node| node.zone.is_none() && !node.is_down);
        let unknown = first_names(&unknown.map(|node| &node.name).collect::<Vec<_>>(), 5);
        let mut further = Vec::new();
        for (assumed, worst) in
            self.columns[index - 1].losses.iter().zip(&self.columns[index].losses)
        {
            let is_new =
                |one: &&Damage| assumed.damage.iter().all(|known| known.subject != one.subject);
            further.extend(worst.damage.iter().filter(is_new).map(|one| &*one.subject));
        }
        let effect = if further.is_empty() {
            "nothing more".to_owned()
        } else {
            self.describe_subjects(further)
        };
        Some(format!(
            "the zones of {unknown}: they are assumed to survive. If they are all in the lost \
             zone, that also stops {effect}. `--zone NAME=NODES` tells where they are."
        ))
    }

    /// What the reader has to know besides, each with its label.
    pub(super) fn notes(&self) -> Vec<(&'static str, String)> {
        let mut notes: Vec<_> = self.doubts.iter().map(|text| ("doubt", text.clone())).collect();
        notes.extend(self.warnings.iter().map(|text| ("warning", text.clone())));
        let only_admin_stops = |loss: &LossOutcome| {
            matches!(&loss.damage[..], [only] if only.reasons == [super::Reason::NoQuorum]
                && self.subject(&only.subject).kind == SubjectKind::Metadata)
        };
        let found = self.certain_columns().find_map(|(_, column)| column.which(only_admin_stops));
        if let Some(which) = found
            && self.subjects.len() > 1
        {
            let text = "there is no quorum. Clients go on only until a broker fails or restarts";
            notes.push(("warning", format!("without {which} {text}")));
        }
        notes.extend(self.assumptions.iter().map(|text| ("assumed", text.clone())));
        let topics = self.subjects.iter().filter(|one| one.kind != SubjectKind::Metadata);
        let names = |is_it: fn(&&Subject) -> bool| {
            first_names(&topics.clone().filter(is_it).map(|one| &*one.name).collect::<Vec<_>>(), 3)
        };
        let assumed = names(|one| one.is_assumed);
        let unplaced = names(|one| !one.is_placed && !one.is_assumed);
        let anywhere = "every placement of the replicas counts that Kafka may choose";
        if !assumed.is_empty() {
            let text = "not in the files, and taken as the cluster would create them";
            notes.push(("assumed", format!("{assumed}: {text}; {anywhere}")));
        }
        if !unplaced.is_empty() {
            notes.push(("assumed", format!("{unplaced}: {anywhere}")));
        }
        notes.extend(self.not_simulated.iter().map(|text| ("left out", text.clone())));
        if self.columns.iter().any(|column| column.class.is_one(Unit::Pod)) {
            let text = "Kubernetes starts a pod again by itself (`pod restart`). That does not \
                        help if its machine or its zone is gone (the other columns)";
            notes.push(("pods", text.to_owned()));
        }
        notes
    }

    pub(super) fn legend(&self) -> String {
        let back = self
            .return_after_seconds
            .map(|after| format!(", and back after {after} s"))
            .unwrap_or_default();
        let losses: usize = self.columns.iter().skip(1).map(|column| column.losses.len()).sum();
        format!(
            "Nodes are {}{back}; producers use acks={}. Seconds: the longest pause. STOP: until \
             the nodes are back, in every such loss or in as many as it says. No record is lost \
             unless it says LOST. {} counted from {} of a reduced cluster.",
            self.how,
            self.acks,
            pluralize(losses as u64, "loss", "losses"),
            pluralize(self.runs as u64, "simulation", "simulations"),
        )
    }

    /// `3 controllers, 6 brokers of Kafka 4.1 in 3 zones; 33 topics with 612 partitions`
    pub(super) fn inventory(&self) -> String {
        let zones: BTreeSet<_> = self.nodes.iter().filter_map(|node| node.zone.as_ref()).collect();
        let mut text = self.cluster.clone();
        if !zones.is_empty() {
            text += &format!(" in {}", pluralize(zones.len() as u64, "zone", "zones"));
        }
        let topics: Vec<&Subject> =
            self.subjects.iter().filter(|one| one.kind == SubjectKind::Topic).collect();
        let partitions = topics.iter().map(|topic| topic.partitions as u64).sum();
        if !topics.is_empty() {
            let count = pluralize(topics.len() as u64, "topic", "topics");
            text += &format!("; {count} with {}", pluralize(partitions, "partition", "partitions"));
        }
        text
    }

    /// For each class of losses that both have, the subjects that fare better or worse than
    /// `before`.
    pub(super) fn changes_since(&self, before: &Self) -> Vec<(&'static str, String)> {
        let mut lines = Vec::new();
        for (_, column) in self.certain_columns() {
            let Some((_, former)) =
                before.certain_columns().find(|(_, one)| one.class.all == column.class.all)
            else {
                continue;
            };
            let mut changes: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
            for harm in Harm::ALL {
                let [now, then] = [column, former].map(|column| column.harmed(harm));
                // Nodes whose zone is no longer known are only assumed to survive.
                let is_assumed =
                    column.class.units.contains(&Unit::Zone) && self.worst_case().is_some();
                let is_comparable = !is_assumed || before.worst_case().is_some();
                for (label, names) in
                    [("better", then.difference(&now)), ("worse", now.difference(&then))]
                {
                    let subjects = self.describe_subjects(names.copied());
                    if !subjects.is_empty() && (is_comparable || label == "worse") {
                        changes.entry((label, subjects)).or_default().push(harm.words());
                    }
                }
            }
            for ((label, subjects), harms) in changes {
                let when = if label == "better" { "only before" } else { "only after" };
                let harms = first_names(&harms, 5);
                let loss = &column.class.all;
                lines.push((label, format!("{when}, {harms} for {subjects} if you lose {loss}")));
            }
        }
        lines
    }
}
