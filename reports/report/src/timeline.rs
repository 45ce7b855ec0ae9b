//! The timeline of a run: everything that people would tell about it, and what led to what.
//!
//! A step of the simulated world follows from the step that caused it (the sender of a message, the
//! one that set a timer) and from what its node had learnt before. [`Timeline::lead_up`] goes back
//! along both, from one event to the events behind it.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Deref;

use locales::{Message, Phrase};

use crate::style::{Paint, Style, escape_control_chars, format_seconds, pad_to};

/// The maximum width of the name column in the timeline.
pub const NODE_WIDTH_MAX: usize = 24;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEntry {
    /// In µs.
    pub at: u64,
    pub kind: TimelineKind,
    /// A node, a step of the scenario, a client's operation or a check.
    pub node: String,
    /// What happened, as the end of a sentence that starts with `node`.
    pub message: Message,
    /// The step of the simulated world in which it happened; 0 if it was not one.
    pub step: u32,
    /// The rule of Kafka or ZooKeeper behind it.
    pub rule: Option<Phrase>,
    /// The partition that it is about (`orders-0`).
    pub partition: Option<String>,
    /// The nodes to which a step of the scenario was applied.
    pub targets: Vec<String>,
}

impl TimelineEntry {
    /// An entry without a step, a rule or a subject.
    pub fn new(at: u64, kind: TimelineKind, node: &str, message: Message) -> Self {
        let node = node.to_owned();
        Self { at, kind, node, message, step: 0, rule: None, partition: None, targets: Vec::new() }
    }

    pub fn is_event(&self) -> bool {
        matches!(self.kind, TimelineKind::Event | TimelineKind::KeyEvent)
    }

    /// Whether it is not about another partition than this one.
    pub fn may_concern(&self, partition: Option<&str>) -> bool {
        self.partition.as_deref().zip(partition).is_none_or(|(own, wanted)| own == wanted)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineKind {
    /// A step of the scenario.
    Fault,
    /// A step of the scenario that had no effect.
    IdleStep,
    /// An event of a node.
    Event,
    /// An event of a node that affects clients: an election, an ISR change, an expired session.
    KeyEvent,
    /// A client's operation was interrupted, or works again.
    Outage,
    /// A check failed.
    Violation,
}

impl TimelineKind {
    /// The symbol at the start of a line.
    pub fn mark(self) -> char {
        match self {
            Self::Fault | Self::IdleStep => '!',
            Self::Event | Self::KeyEvent => ' ',
            Self::Outage => '~',
            Self::Violation => 'x',
        }
    }
}

/// All entries, ordered by time.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    entries: Vec<TimelineEntry>,
    steps: Vec<StepLinks>,
    /// The last step with an entry, by node.
    last_notable: Vec<u32>,
}

/// Where a step comes from. Steps are numbered from 1; 0 stands for none.
#[derive(Clone, Copy, Debug)]
struct StepLinks {
    cause: u32,
    /// The last step of the same node with an entry before this one.
    notable_before: u32,
}

/// Up to four different steps, latest first; 0 stands for none.
#[derive(Clone, Copy, Default)]
struct NearestSteps([u32; 4]);

impl NearestSteps {
    fn with(mut self, step: u32) -> Self {
        let place = self.0.iter().position(|other| *other <= step);
        if let Some(place) = place.filter(|place| self.0[*place] != step) {
            self.0[place..].rotate_right(1);
            self.0[place] = step;
        }
        self
    }
}

impl Deref for Timeline {
    type Target = [TimelineEntry];

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

impl FromIterator<TimelineEntry> for Timeline {
    fn from_iter<T: IntoIterator<Item = TimelineEntry>>(entries: T) -> Self {
        Self { entries: entries.into_iter().collect(), ..Self::default() }
    }
}

impl Timeline {
    /// Adds the next step of the simulated world.
    #[inline]
    pub fn add_step(&mut self, node: u32, cause: Option<u64>) {
        let notable_before = self.last_notable.get(node as usize).copied().unwrap_or(0);
        let cause = cause.and_then(|step| u32::try_from(step).ok()).unwrap_or(0);
        self.steps.push(StepLinks { cause, notable_before });
    }

    /// The current step has an entry that others of its node depend on.
    pub fn mark_notable(&mut self, node: u32) {
        let index = node as usize;
        if self.last_notable.len() <= index {
            self.last_notable.resize(index + 1, 0);
        }
        self.last_notable[index] = self.current_step();
    }

    /// The number of the last step that was added.
    #[inline]
    pub fn current_step(&self) -> u32 {
        u32::try_from(self.steps.len()).unwrap_or(u32::MAX)
    }

    /// Adds an entry at its time. Most are the latest; some describe what only became certain
    /// later.
    pub fn add(&mut self, entry: TimelineEntry) {
        let index = self.index_after(entry.at);
        self.entries.insert(index, entry);
    }

    /// Their times must not be changed.
    pub fn entries_mut(&mut self) -> impl Iterator<Item = &mut TimelineEntry> {
        self.entries.iter_mut()
    }

    /// The index after the last entry of this time.
    fn index_after(&self, at: u64) -> usize {
        match self.entries.last() {
            Some(last) if last.at > at => self.entries.partition_point(|line| line.at <= at),
            _ => self.entries.len(),
        }
    }

    /// What led to the step `from` at the time `at`, oldest first and by index: the events on the
    /// way back along its causes, and the faults that hit their nodes. Events about other
    /// partitions than `partition` are left out. Without a step, the last entries before `at`.
    pub fn lead_up(
        &self,
        from: Option<u32>,
        at: u64,
        partition: Option<&str>,
        max: usize,
    ) -> Vec<usize> {
        let before = self.entries[..self.index_after(at)].iter().enumerate();
        let mut lines: Vec<_> = before.filter(|(_, line)| line.may_concern(partition)).collect();
        if let Some(from) = from {
            let events = || lines.iter().map(|(_, line)| *line).filter(|line| line.is_event());
            let found = self.steps_behind(from, max, &events().map(|line| line.step).collect());
            let on_the_way = events().filter(|line| found.contains(&line.step));
            let nodes: BTreeSet<&String> = on_the_way.map(|line| &line.node).collect();
            lines.retain(|(_, line)| match line.kind {
                TimelineKind::Fault => line.targets.iter().any(|node| nodes.contains(node)),
                _ => line.is_event() && found.contains(&line.step),
            });
        }
        lines[lines.len().saturating_sub(max)..].iter().map(|(index, _)| *index).collect()
    }

    /// The events from which each entry follows directly, by index: the first ones on the way back
    /// along its causes, and the last fault that has hit their nodes. An outage or a violation
    /// without such a cause gets the last fault of any node.
    pub fn direct_causes<'a>(&'a self) -> Vec<Vec<usize>> {
        let mut event_of_step = vec![None; self.steps.len() + 1];
        for (index, line) in self.entries.iter().enumerate() {
            if matches!(line.kind, TimelineKind::Event | TimelineKind::KeyEvent) {
                event_of_step[line.step as usize] = Some(index);
            }
        }
        // The last steps with events behind each step, including itself.
        let mut nearest = vec![NearestSteps::default(); self.steps.len() + 1];
        let behind = |nearest: &[NearestSteps], step: usize| match step.checked_sub(1) {
            Some(index) => {
                let StepLinks { cause, notable_before } = self.steps[index];
                nearest[cause as usize].with(notable_before)
            }
            None => NearestSteps::default(),
        };
        for step in 1..=self.steps.len() {
            nearest[step] = match event_of_step[step] {
                Some(_) => NearestSteps::default().with(step as u32),
                None => behind(&nearest, step),
            };
        }
        let mut last_fault_of = BTreeMap::new();
        let causes = |(index, line): (usize, &'a TimelineEntry)| {
            last_fault_of.extend(line.targets.iter().map(|node| (node, index)));
            let step = line.step as usize;
            let steps = match line.kind {
                TimelineKind::Fault | TimelineKind::IdleStep => return Vec::new(),
                TimelineKind::Event | TimelineKind::KeyEvent => behind(&nearest, step),
                TimelineKind::Outage | TimelineKind::Violation => nearest[step],
            };
            let events = steps.0.iter().filter_map(|step| event_of_step[*step as usize]);
            let mut causes: Vec<usize> = events.collect();
            let nodes = causes.iter().map(|cause| &self.entries[*cause].node).chain([&line.node]);
            let fault = nodes.filter_map(|node| last_fault_of.get(node)).max();
            let any_fault = || last_fault_of.values().max().filter(|_| !line.is_event());
            causes.extend(fault.or_else(any_fault));
            causes
        };
        self.entries.iter().enumerate().map(causes).collect()
    }

    /// The last `max` of these steps on the way back from a step.
    fn steps_behind(&self, from: u32, max: usize, wanted: &BTreeSet<u32>) -> BTreeSet<u32> {
        let mut found = BTreeSet::new();
        let mut seen = BTreeSet::new();
        let mut open = BinaryHeap::from([from]);
        while let Some(step) = open.pop() {
            let links = self.steps.get((step as usize).wrapping_sub(1));
            let Some(StepLinks { cause, notable_before }) = links else { continue };
            if !seen.insert(step) {
                continue;
            }
            if wanted.contains(&step) && found.insert(step) && found.len() == max {
                break;
            }
            open.extend([*cause, *notable_before]);
        }
        found
    }
}

/// Formats entries as aligned lines.
pub fn to_text(lines: &[TimelineEntry], style: &Style) -> String {
    let time = lines.iter().map(|line| format_seconds(line.at).len()).max().unwrap_or(0);
    let node = lines.iter().map(|line| line.node.chars().count()).max().unwrap_or(0);
    let node = node.min(NODE_WIDTH_MAX);
    lines.iter().map(|line| line_to_text(line, time, node, style)).collect()
}

fn line_to_text(line: &TimelineEntry, time: usize, node: usize, style: &Style) -> String {
    let paint = match line.kind {
        TimelineKind::Fault => Paint::Warning,
        TimelineKind::IdleStep => Paint::Dim,
        TimelineKind::Event | TimelineKind::KeyEvent => Paint::Plain,
        TimelineKind::Outage => Paint::Bold,
        TimelineKind::Violation => Paint::Failure,
    };
    let at = format!("{:>time$}", format_seconds(line.at));
    let mark = line.kind.mark();
    let name = pad_to(&escape_control_chars(&line.node), node);
    let before = format!("  {at} {mark} {name}  ");
    let text = style.wrap_after(&before, &line.message.to_string());
    if !style.colour {
        return text;
    }
    // Add colours last, because escape sequences would count as characters.
    let rest = text.get(before.len()..).unwrap_or_default().trim_end_matches('\n');
    let at = style.paint(Paint::Dim, &at);
    let mark = style.paint(paint, &mark.to_string());
    format!("  {at} {mark} {name}  {}\n", style.paint(paint, rest))
}
