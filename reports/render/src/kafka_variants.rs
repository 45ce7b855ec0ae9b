//! One scenario on several platforms, as a table with a column for each. With several seeds, a
//! cell has the range of the values.

use report::recording;
use report::run::{ExpectationKind, Run, Verdict};
use report::story::{BrokerState, Story};
use report::style::{Paint, Style, escape_control_chars, group_digits};
use report::time::Micros;

use crate::text::{first_reason, table, verdict_text};

#[derive(Debug, Default)]
pub struct PlatformTable {
    columns: Vec<PlatformColumn>,
    rows: Vec<MeasuredRow>,
}

#[derive(Debug, Default)]
struct PlatformColumn {
    platform: String,
    verdicts: Vec<Verdict>,
    notes: Vec<String>,
}

#[derive(Debug)]
struct MeasuredRow {
    name: String,
    kind: RowKind,
    /// The column and the value of each run that has one.
    values: Vec<(usize, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RowKind {
    /// In µs.
    Time,
    /// Only shown if some run has more than 0.
    Count,
    /// The time until a condition was true.
    Delay,
    /// Runs in which the expectation was met have a value.
    Met,
}

impl PlatformTable {
    /// Adds a column. `note` says why it will have no runs, or what is special about them.
    pub fn add_platform(&mut self, platform: String, note: Option<String>) {
        let notes = note.into_iter().collect();
        self.columns.push(PlatformColumn { platform, notes, ..PlatformColumn::default() });
    }

    /// Adds a run to the column of its platform.
    pub fn add(&mut self, run: &Run) {
        let is_its = |column: &PlatformColumn| run.platform.as_ref() == Some(&column.platform);
        let Some(place) = self.columns.iter().position(is_its) else { return };
        let column = &mut self.columns[place];
        if let Some(reason) = first_reason(run)
            && !column.verdicts.contains(&run.verdict)
        {
            column.notes.push(format!("seed {}: {reason}", run.seed));
        }
        column.verdicts.push(run.verdict);
        let mut seen: Vec<usize> = Vec::new();
        for (name, kind, value) in measure(run) {
            // A scenario may expect the same condition in several windows.
            let mut free = (0..self.rows.len()).filter(|row| !seen.contains(row));
            let row = free.find(|row| self.rows[*row].name == name).unwrap_or(self.rows.len());
            if row == self.rows.len() {
                self.rows.push(MeasuredRow { name, kind, values: Vec::new() });
            }
            self.rows[row].values.extend(value.map(|value| (place, value)));
            seen.push(row);
        }
    }

    /// The value of a measurement in each run of a column that has one. Times are in µs.
    pub fn values(&self, name: &str, column: usize) -> Option<Vec<u64>> {
        Some(self.rows.iter().find(|row| row.name == name)?.values(column).collect())
    }

    /// The measurements, each with its name and a cell for each platform.
    pub fn rows(&self) -> Vec<Vec<String>> {
        let shown = self.rows.iter().filter(|row| {
            row.kind != RowKind::Count || row.values.iter().any(|(_, count)| *count > 0)
        });
        let cells = |row: &MeasuredRow| {
            self.row(&row.name, &|place, column| row.cell(place, column.verdicts.len()))
        };
        shown.map(cells).collect()
    }

    fn row(&self, name: &str, cell: &dyn Fn(usize, &PlatformColumn) -> String) -> Vec<String> {
        let cells = self.columns.iter().enumerate().map(|(place, column)| {
            if column.verdicts.is_empty() { "-".to_owned() } else { cell(place, column) }
        });
        [escape_control_chars(name)].into_iter().chain(cells).collect()
    }

    pub fn render(&self, title: &str, style: &Style) -> String {
        let mut rows = vec![self.row("verdict", &|_, PlatformColumn { verdicts, .. }| {
            let worst = verdicts.iter().copied().max().unwrap_or(Verdict::Pass);
            let count = verdicts.iter().filter(|verdict| **verdict == worst).count();
            in_runs(&verdict_text(worst, &Style::default()), count, verdicts.len())
        })];
        rows.extend(self.rows());
        // The names of four platforms need two lines each in a narrow terminal.
        let needed: usize = self.columns.iter().map(|column| column.platform.len() + 3).sum();
        let heading = |column: &PlatformColumn| match column.platform.rsplit_once('-') {
            Some((version, mode)) if needed + 40 > style.columns() => format!("{version}\n{mode}"),
            _ => column.platform.clone(),
        };
        let headings = [String::new()].into_iter().chain(self.columns.iter().map(heading));
        let title = style.paint(Paint::Bold, &escape_control_chars(title));
        let mut text = format!("{title}\n{}\n", table(headings.collect::<Vec<_>>(), rows, style));
        for PlatformColumn { platform, notes, .. } in &self.columns {
            text.extend(notes.iter().map(|note| style.wrap_after(&format!("{platform}: "), note)));
        }
        text
    }
}

impl MeasuredRow {
    fn values(&self, column: usize) -> impl Iterator<Item = u64> + Clone {
        self.values.iter().filter(move |(of, _)| *of == column).map(|(_, value)| *value)
    }

    fn cell(&self, column: usize, runs: usize) -> String {
        let values = self.values(column);
        let Some((min, max)) = values.clone().min().zip(values.clone().max()) else {
            return match self.kind {
                RowKind::Delay => "not in time",
                RowKind::Met => "no",
                RowKind::Time | RowKind::Count => "-",
            }
            .to_owned();
        };
        let range = |format: fn(u64) -> String| match (format(min), format(max)) {
            (min, max) if min == max => min,
            (min, max) => format!("{min}–{max}"),
        };
        let seconds = range(|micros| format!("{:.1}", micros as f64 / 1e6));
        let text = match self.kind {
            RowKind::Time => format!("{seconds} s"),
            RowKind::Delay => format!("+{seconds} s"),
            RowKind::Count => range(group_digits),
            RowKind::Met => "yes".to_owned(),
        };
        in_runs(&text, values.count(), runs)
    }
}

fn in_runs(text: &str, count: usize, runs: usize) -> String {
    if count == runs { text.to_owned() } else { format!("{text} in {count} of {runs}") }
}

fn measure(run: &Run) -> Vec<(String, RowKind, Option<u64>)> {
    let mut rows = Vec::new();
    if let Some(story) = recording::story(run) {
        rows.push(("no active controller".to_owned(), RowKind::Time, without_controller(story)));
    }
    for client in &run.clients {
        let outages =
            run.impact.outages.iter().filter(|outage| outage.operation == client.operation);
        let lengths = outages.map(|one| run.length_of(one).micros());
        for (what, kind, value) in [
            ("interrupted", RowKind::Time, lengths.sum()),
            ("failed", RowKind::Count, client.refused + client.given_up),
            ("lost", RowKind::Count, client.lost),
            ("duplicated", RowKind::Count, client.duplicated),
        ] {
            rows.push((format!("{} {what}", client.operation), kind, Some(value)));
        }
    }
    for expected in &run.expectations {
        let kind = match expected.kind {
            ExpectationKind::Eventually | ExpectationKind::Recovery => RowKind::Delay,
            // The clients' own rows show their outages.
            ExpectationKind::Outage => continue,
            _ => RowKind::Met,
        };
        let value = expected.has_held().then_some(expected.after.map_or(0, Micros::micros));
        rows.push((expected.condition.clone(), kind, value));
    }
    rows
}

/// The time in which no running controller had a quorum to write to, after the first one had.
fn without_controller(story: &Story) -> Option<u64> {
    let end = story.end;
    let quorum = &story.ensembles.iter().max_by_key(|one| one.voters)?.state;
    let mut moments = vec![end];
    moments.extend(story.controller.intervals(end).map(|(from, ..)| from));
    moments.extend(quorum.intervals(end).map(|(from, ..)| from));
    for broker in &story.brokers {
        moments.extend(broker.state.intervals(end).map(|(from, ..)| from));
    }
    moments.sort_unstable();
    let is_active = |at: u64| {
        let Some(Some(id)) = story.controller.at(at) else { return false };
        let mut brokers = story.brokers.iter().filter(|broker| broker.id == *id).peekable();
        let runs = brokers.peek().is_none()
            || brokers.any(|broker| {
                !matches!(broker.state.at(at), Some(BrokerState::Down | BrokerState::Paused))
            });
        runs && quorum.at(at).is_some_and(|state| state.leader.is_some())
    };
    let first = moments.iter().position(|at| is_active(*at))?;
    let gaps = moments[first..].windows(2).filter(|times| !is_active(times[0]));
    Some(gaps.map(|times| times[1] - times[0]).sum())
}
