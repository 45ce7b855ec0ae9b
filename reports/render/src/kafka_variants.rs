//! Compares one scenario across Kafka versions and modes, or with its fix, in a table with one
//! column per variant. With several seeds, each cell shows the range of values.

use std::collections::BTreeSet;

use report::recording::{BrokerState, Recording};
use report::run::{ExpectationKind, ExpectationStatus, Outage, Run, Verdict};
use report::run_data;
use report::style::{Paint, Style, escape_control_chars, group_digits};
use report::time::{Micros, covered_time};

use crate::text::{first_reason, table, verdict_text};

/// The terminal columns that are reserved for the names of the rows.
const LABEL_WIDTH: usize = 40;
const COLUMN_GAP: usize = 3;

#[derive(Debug, Default)]
pub struct VariantTable {
    columns: Vec<VariantColumn>,
    rows: Vec<MeasuredRow>,
    /// Whether the table also shows the work that was done, which a fix can reduce.
    counts_work: bool,
}

#[derive(Debug, Default)]
struct VariantColumn {
    kafka_variant: String,
    verdicts: Vec<Verdict>,
    notes: Vec<String>,
    /// The expectations that at least one run violated.
    violated: Vec<String>,
    /// The expectations of the column's scenario.
    expected: BTreeSet<String>,
}

#[derive(Debug)]
struct MeasuredRow {
    name: String,
    kind: RowKind,
    /// The column index and value for each run that has a value.
    values: Vec<(usize, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RowKind {
    /// A duration in µs.
    Time,
    /// A duration in µs. The row is only shown if some run has a non-zero one.
    RareTime,
    /// A count. The row is only shown if some run has a non-zero count.
    Count,
    /// The time until a condition became true.
    Delay,
    /// Whether an expectation was met. Only runs that met it have a value.
    Met,
}

impl VariantTable {
    /// A table whose two columns are a scenario and its fixed version.
    pub fn before_and_after() -> Self {
        let mut table = Self { counts_work: true, ..Self::default() };
        table.add_variant("before".to_owned(), None);
        table.add_variant("after".to_owned(), None);
        table
    }

    /// Adds a column. `note` explains why the column has no runs, or how its runs differ from the
    /// others.
    pub fn add_variant(&mut self, kafka_variant: String, note: Option<String>) {
        let notes = note.into_iter().collect();
        self.columns.push(VariantColumn { kafka_variant, notes, ..VariantColumn::default() });
    }

    /// Adds a run to the column for its Kafka variant.
    pub fn add(&mut self, run: &Run) {
        let place = self
            .columns
            .iter()
            .position(|column| run.kafka_variant.as_ref() == Some(&column.kafka_variant));
        if let Some(place) = place {
            self.add_to(place, run);
        }
    }

    /// Adds a run to the column with this index.
    pub fn add_to(&mut self, place: usize, run: &Run) {
        let column = &mut self.columns[place];
        // Only the first run with each verdict gets a note.
        if let Some(reason) = first_reason(run)
            && !column.verdicts.contains(&run.verdict)
        {
            column.notes.push(format!("seed {}: {reason}", run.seed));
        }
        column.verdicts.push(run.verdict);
        let violated = run
            .expectations
            .iter()
            .filter(|expected| expected.status == ExpectationStatus::Violated);
        column.violated.extend(violated.map(|expected| expected.condition.clone()));
        column.expected.extend(run.expectations.iter().map(|expected| expected.condition.clone()));

        let mut seen: Vec<usize> = Vec::new();
        let work = if self.counts_work { count_work(run) } else { Vec::new() };
        for VariantMeasurement { name, kind, value } in work.into_iter().chain(measure(run)) {
            // A scenario may expect the same condition in several windows.
            let mut free = (0..self.rows.len()).filter(|row| !seen.contains(row));
            let row = free.find(|row| self.rows[*row].name == name).unwrap_or(self.rows.len());
            if row == self.rows.len() {
                self.rows.push(MeasuredRow { name, kind, values: Vec::new() });
            }
            if let Some(value) = value {
                self.rows[row].values.push((place, value));
            }
            seen.push(row);
        }
    }

    /// The expectations of one column that another, which has runs, lacks.
    pub fn expectations_only_in(&self, column: usize, other: usize) -> Vec<&str> {
        let (column, other) = (&self.columns[column], &self.columns[other]);
        let only = column.expected.difference(&other.expected).map(String::as_str);
        only.filter(|_| !other.verdicts.is_empty()).collect()
    }

    /// Returns the values of the named measurement for the runs in a column. Times are in µs.
    pub fn values(&self, name: &str, column: usize) -> Option<Vec<u64>> {
        Some(self.rows.iter().find(|row| row.name == name)?.values(column).collect())
    }

    /// Returns one row per measurement: its name, followed by one cell per Kafka variant.
    pub fn rows(&self) -> Vec<Vec<String>> {
        let shown = self.rows.iter().filter(|row| {
            !matches!(row.kind, RowKind::Count | RowKind::RareTime)
                || row.values.iter().any(|(_, count)| *count > 0)
        });
        shown.map(|row| self.row(&row.label(), &|place, column| row.cell(place, column))).collect()
    }

    fn row(&self, name: &str, cell: &dyn Fn(usize, &VariantColumn) -> String) -> Vec<String> {
        let cells = self.columns.iter().enumerate().map(|(place, column)| {
            if column.verdicts.is_empty() { "-".to_owned() } else { cell(place, column) }
        });
        [escape_control_chars(name)].into_iter().chain(cells).collect()
    }

    pub fn render(&self, title: &str, style: &Style) -> String {
        let mut rows = vec![self.row("verdict", &|_, VariantColumn { verdicts, .. }| {
            let worst = verdicts.iter().copied().max().expect("a column without runs has no cells");
            let count = verdicts.iter().filter(|verdict| **verdict == worst).count();
            in_runs(&verdict_text(worst, &Style::default()), count, verdicts.len())
        })];
        rows.extend(self.rows());

        // In a narrow terminal, four variant names only fit if each is split over two lines.
        let needed: usize =
            self.columns.iter().map(|column| column.kafka_variant.len() + COLUMN_GAP).sum();
        let is_narrow = needed + LABEL_WIDTH > style.columns();
        let mut headings = vec![String::new()];
        for column in &self.columns {
            headings.push(match column.kafka_variant.rsplit_once('-') {
                Some((version, mode)) if is_narrow => format!("{version}\n{mode}"),
                _ => column.kafka_variant.clone(),
            });
        }

        let title = style.paint(Paint::Bold, &escape_control_chars(title));
        let mut text = format!("{title}\n{}\n", table(headings, rows, style));
        for VariantColumn { kafka_variant, notes, .. } in &self.columns {
            text.extend(
                notes.iter().map(|note| style.wrap_after(&format!("{kafka_variant}: "), note)),
            );
        }
        text
    }
}

impl MeasuredRow {
    fn values(&self, column: usize) -> impl Iterator<Item = u64> + Clone {
        self.values.iter().filter(move |(of, _)| *of == column).map(|(_, value)| *value)
    }

    /// The row's name, with the condition of an expectation in backticks.
    fn label(&self) -> String {
        match self.name.split_once(' ') {
            Some((
                keyword @ ("eventually" | "always" | "never" | "finally" | "sometimes"),
                condition,
            )) => {
                format!("{keyword} `{condition}`")
            }
            _ => self.name.clone(),
        }
    }

    fn cell(&self, place: usize, column: &VariantColumn) -> String {
        let runs = column.verdicts.len();
        let values = self.values(place);
        let Some((min, max)) = values.clone().min().zip(values.clone().max()) else {
            return match self.kind {
                RowKind::Delay if column.violated.contains(&self.name) => "timed out",
                RowKind::Met if column.violated.contains(&self.name) => "violated",
                _ if column.expected.contains(&self.name) => "not evaluated",
                _ => "-",
            }
            .to_owned();
        };

        let seconds = range_text(min, max, |micros| format!("{:.1}", micros as f64 / 1e6));
        let text = match self.kind {
            RowKind::Time | RowKind::RareTime => format!("{seconds} s"),
            RowKind::Delay => format!("after {seconds} s"),
            RowKind::Count => range_text(min, max, group_digits),
            RowKind::Met => "held".to_owned(),
        };
        in_runs(&text, values.count(), runs)
    }
}

/// Formats `min–max`, or one value if both look the same.
fn range_text(min: u64, max: u64, format: fn(u64) -> String) -> String {
    let (min, max) = (format(min), format(max));
    if min == max { min } else { format!("{min}–{max}") }
}

fn in_runs(text: &str, count: usize, runs: usize) -> String {
    if count == runs { text.to_owned() } else { format!("{text} in {count} of {runs}") }
}

/// What one run contributes to a row.
struct VariantMeasurement {
    name: String,
    kind: RowKind,
    value: Option<u64>,
}

fn count_work(run: &Run) -> Vec<VariantMeasurement> {
    let impact = &run.impact;
    let mut counts = vec![
        ("records lost".to_owned(), impact.lost_records()),
        ("records never stored".to_owned(), impact.never_stored.values().sum()),
        ("records skipped".to_owned(), impact.skipped),
        ("records expired unread".to_owned(), impact.expired_unread),
        ("records redelivered".to_owned(), impact.redelivered),
        ("node exits".to_owned(), impact.node_failures.iter().map(|exit| exit.count).sum()),
    ];
    for client in &run.clients {
        counts.push((format!("{} acknowledged", client.operation), client.acknowledged));
        counts.push((format!("{} read", client.operation), client.read));
    }
    let rows = counts.into_iter().map(|(name, count)| (name, RowKind::Count, count));
    // A run that ends on recovery does less work if it recovers sooner.
    let length = ("length of the run".to_owned(), RowKind::Time, run.end().micros());
    rows.chain([length])
        .map(|(name, kind, value)| VariantMeasurement { name, kind, value: Some(value) })
        .collect()
}

fn measure(run: &Run) -> Vec<VariantMeasurement> {
    let mut rows = Vec::new();
    if let Some(recording) = run_data::recording(run).filter(|_| run.kafka_version.is_some()) {
        rows.push(VariantMeasurement {
            name: "no active controller".to_owned(),
            kind: RowKind::Time,
            value: without_controller(recording),
        });
    }

    for client in &run.clients {
        let time = |lists: &[&Vec<Outage>]| {
            let all = lists.iter().copied().flatten();
            let own = all.filter(|outage| outage.operation == client.operation);
            covered_time(own.map(Outage::period).collect(), run.end()).micros()
        };
        let unavailable = time(&[&run.impact.outages]);
        let slow = time(&[&run.impact.outages, &run.impact.slow_periods]) - unavailable;
        for (what, kind, value) in [
            ("unavailable", RowKind::Time, unavailable),
            ("slow", RowKind::RareTime, slow),
            ("failed", RowKind::Count, client.rejected + client.given_up),
            ("lost", RowKind::Count, client.lost),
            ("duplicated", RowKind::Count, client.duplicated),
        ] {
            let name = format!("{} {what}", client.operation);
            rows.push(VariantMeasurement { name, kind, value: Some(value) });
        }
    }

    for expected in &run.expectations {
        let kind = match expected.kind {
            ExpectationKind::Eventually | ExpectationKind::Recovery => RowKind::Delay,
            // Outages are already shown in the client rows.
            ExpectationKind::Outage => continue,
            _ => RowKind::Met,
        };
        let value =
            if expected.has_held() { Some(expected.after.map_or(0, Micros::micros)) } else { None };
        rows.push(VariantMeasurement { name: expected.condition.clone(), kind, value });
    }
    rows
}

/// The total time during which no running controller had a quorum to write to. Time before the
/// first controller became active is not counted.
fn without_controller(recording: &Recording) -> Option<u64> {
    let end = recording.end;
    let quorum = &recording.ensembles.iter().max_by_key(|ensemble| ensemble.voters)?.state;
    // The answer can change only at these moments.
    let mut moments = vec![end];
    moments.extend(recording.controller.intervals(end).map(|(from, ..)| from));
    moments.extend(quorum.intervals(end).map(|(from, ..)| from));
    for broker in &recording.brokers {
        moments.extend(broker.state.intervals(end).map(|(from, ..)| from));
    }
    moments.sort_unstable();

    let is_active = |at: u64| {
        let Some(Some(id)) = recording.controller.at(at) else { return false };
        let mut brokers = recording.brokers.iter().filter(|broker| broker.id == *id).peekable();
        // A dedicated controller is not among the brokers, so only the quorum decides.
        let is_running = brokers.peek().is_none()
            || brokers.any(|broker| {
                !matches!(broker.state.at(at), Some(BrokerState::Down | BrokerState::Paused))
            });
        is_running && quorum.at(at).is_some_and(|state| state.leader.is_some())
    };

    // The time before the first controller becomes active does not count.
    let first = moments.iter().position(|at| is_active(*at))?;
    let gaps = moments[first..].windows(2).filter(|times| !is_active(times[0]));
    Some(gaps.map(|times| times[1] - times[0]).sum())
}
