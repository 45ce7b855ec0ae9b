//! The timeline of a run: its notable events and the causal links between them.
//!
//! Each simulation step depends on the step that triggered it (by sending a message or setting a
//! timer) and on earlier steps of the same node. [`Timeline::lead_up`] follows both kinds of link
//! backwards to find the causes of an event.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Deref;

use locales::{Message, Phrase};

use crate::style::{Paint, Style, escape_control_chars, format_seconds, pad_to};

/// The maximum width of the name column in the timeline.
pub const NODE_WIDTH_MAX: usize = 24;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEntry {
    /// The time of the entry, in µs.
    pub at: u64,
    pub kind: TimelineKind,
    /// The name of a node, scenario step, client operation or invariant.
    pub node: String,
    /// What happened, worded to follow `node` in a sentence.
    pub message: Message,
    /// The simulation step in which the event happened; 0 if it happened outside a step.
    pub step: u32,
    /// The Kafka or ZooKeeper protocol rule that explains the event.
    pub rule: Option<Phrase>,
    /// The partition that the entry refers to (`orders-0`).
    pub partition: Option<String>,
    /// Whether a node reports an error, or a timeout that has expired.
    pub is_error: bool,
    /// Whether a node removes entries from its log. The HTML report lists this with the key events,
    /// although a truncation is an effect of an outage and never explains one.
    pub is_truncation: bool,
    /// The other node that the event is about, such as the owner of an expired session.
    pub peer: Option<String>,
    /// The target nodes of a scenario step.
    pub targets: Vec<String>,
    /// The Kafka or ZooKeeper logger of a node's event; `None` for the simulator's own entries.
    pub logger: Option<&'static str>,
}

impl TimelineEntry {
    /// An entry with no simulation step, rule, partition, targets or logger.
    pub fn new(at: u64, kind: TimelineKind, node: &str, message: Message) -> Self {
        let node = node.to_owned();
        Self {
            at,
            kind,
            node,
            message,
            step: 0,
            rule: None,
            partition: None,
            is_error: false,
            is_truncation: false,
            peer: None,
            targets: Vec::new(),
            logger: None,
        }
    }

    pub fn is_event(&self) -> bool {
        matches!(self.kind, TimelineKind::Event | TimelineKind::KeyEvent)
    }

    /// Returns false only if the entry refers to a different partition than `partition`.
    pub fn may_concern(&self, partition: Option<&str>) -> bool {
        match (&self.partition, partition) {
            (Some(actual), Some(wanted)) => actual == wanted,
            _ => true,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineKind {
    /// A scenario step.
    Fault,
    /// A scenario step that had no effect.
    IdleStep,
    /// A node event.
    Event,
    /// A node event that affects clients, such as an election, an ISR change or a session expiry.
    KeyEvent,
    /// The start or end of a client outage.
    Outage,
    /// A violated invariant or unmet expectation.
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
    steps: StepList,
    /// For each node, the last simulation step that has a timeline entry.
    last_notable: Vec<u32>,
}

/// The causal predecessors of a simulation step. Steps are numbered from 1; 0 means none.
#[derive(Clone, Copy, Debug)]
struct StepLinks {
    cause: u32,
    /// The same node's most recent earlier step that has a timeline entry.
    notable_before: u32,
}

/// The links of all steps. A long run has millions, so they are stored in blocks: a single vector
/// would need twice the memory while it grows.
#[derive(Clone, Debug, Default)]
struct StepList {
    full: Vec<Vec<StepLinks>>,
    last: Vec<StepLinks>,
}

impl StepList {
    const BLOCK_LENGTH: usize = 1 << 16;

    #[inline]
    fn len(&self) -> usize {
        self.full.len() * Self::BLOCK_LENGTH + self.last.len()
    }

    #[inline]
    fn push(&mut self, links: StepLinks) {
        if self.last.len() == Self::BLOCK_LENGTH {
            let next = Vec::with_capacity(Self::BLOCK_LENGTH);
            self.full.push(std::mem::replace(&mut self.last, next));
        }
        self.last.push(links);
    }

    /// The links of the step with this number, or `None` for 0.
    fn get(&self, step: usize) -> Option<&StepLinks> {
        let index = step.checked_sub(1).filter(|index| *index < self.len())?;
        let block = self.full.get(index / Self::BLOCK_LENGTH).unwrap_or(&self.last);
        block.get(index % Self::BLOCK_LENGTH)
    }
}

/// Up to four distinct steps, latest first; 0 stands for none.
#[derive(Clone, Copy, Default)]
struct NearestSteps([u32; 4]);

impl NearestSteps {
    fn with(mut self, step: u32) -> Self {
        if let Some(place) = self.0.iter().position(|other| *other <= step)
            && self.0[place] != step
        {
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
    /// Adds the next simulation step.
    #[inline]
    pub fn add_step(&mut self, node: u32, cause: Option<u64>) {
        let notable_before = self.last_notable.get(node as usize).copied().unwrap_or(0);
        let cause = cause.and_then(|step| u32::try_from(step).ok()).unwrap_or(0);
        self.steps.push(StepLinks { cause, notable_before });
    }

    /// Records that the current step has a timeline entry, so that the node's later steps link back
    /// to it.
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

    /// Inserts an entry in time order. Most entries are appended, but some describe events that
    /// were only confirmed later.
    pub fn add(&mut self, entry: TimelineEntry) {
        let index = self.index_after(entry.at);
        self.entries.insert(index, entry);
    }

    /// Callers must not change the times of the entries.
    pub fn entries_mut(&mut self) -> impl Iterator<Item = &mut TimelineEntry> {
        self.entries.iter_mut()
    }

    /// The index after the last entry with a time of at most `at`.
    fn index_after(&self, at: u64) -> usize {
        match self.entries.last() {
            Some(last) if last.at > at => self.entries.partition_point(|line| line.at <= at),
            _ => self.entries.len(),
        }
    }

    /// Returns the indices of the entries that led to step `from` at time `at`, oldest first: the
    /// events in its causal chain, and the faults injected into the nodes of those events. Events
    /// for partitions other than `partition` are omitted. If `from` is `None`, returns the last
    /// entries up to `at`.
    pub fn lead_up(
        &self,
        from: Option<u32>,
        at: u64,
        partition: Option<&str>,
        max: usize,
    ) -> Vec<usize> {
        let mut lines: Vec<_> = self.entries[..self.index_after(at)]
            .iter()
            .enumerate()
            .filter(|(_, line)| line.may_concern(partition))
            .collect();
        if let Some(from) = from {
            let events = lines.iter().map(|(_, line)| *line).filter(|line| line.is_event());
            let steps = events.clone().map(|line| line.step).collect();
            let found = self.causal_predecessors(from, max, &steps);
            let in_chain = events.filter(|line| found.contains(&line.step));
            let nodes: BTreeSet<&String> = in_chain.map(|line| &line.node).collect();
            lines.retain(|(_, line)| match line.kind {
                TimelineKind::Fault => line.targets.iter().any(|node| nodes.contains(node)),
                _ => line.is_event() && found.contains(&line.step),
            });
        }
        lines[lines.len().saturating_sub(max)..].iter().map(|(index, _)| *index).collect()
    }

    /// Returns the indices of each entry's direct causes: the nearest events in its causal chain,
    /// and the last fault injected into their nodes. An outage or violation without such a fault is
    /// attributed to the last fault on any node.
    pub fn direct_causes(&self) -> Vec<Vec<usize>> {
        let mut event_of_step = vec![None; self.steps.len() + 1];
        for (index, line) in self.entries.iter().enumerate() {
            if line.is_event() && line.step > 0 {
                event_of_step[line.step as usize] = Some(index);
            }
        }

        // For each step, the nearest steps in its causal chain that have events, including the step
        // itself.
        let mut nearest = vec![NearestSteps::default(); self.steps.len() + 1];
        for step in 1..=self.steps.len() {
            nearest[step] = match event_of_step[step] {
                Some(_) => NearestSteps::default().with(step as u32),
                None => self.nearest_before(&nearest, step),
            };
        }

        let mut last_fault_of = BTreeMap::new();
        let mut all_causes = vec![Vec::new(); self.entries.len()];
        for (index, line) in self.entries.iter().enumerate() {
            last_fault_of.extend(line.targets.iter().map(|node| (node, index)));
            let step = line.step as usize;
            let steps = match line.kind {
                TimelineKind::Fault | TimelineKind::IdleStep => continue,
                TimelineKind::Event | TimelineKind::KeyEvent => self.nearest_before(&nearest, step),
                TimelineKind::Outage | TimelineKind::Violation => nearest[step],
            };
            let mut causes: Vec<usize> =
                steps.0.iter().filter_map(|step| event_of_step[*step as usize]).collect();

            // Add the latest fault on a node involved. An outage or a violation without one gets
            // the latest fault on any node.
            let nodes = causes.iter().map(|cause| &self.entries[*cause].node).chain([&line.node]);
            let mut fault = nodes.filter_map(|node| last_fault_of.get(node)).max();
            if fault.is_none() && !line.is_event() {
                fault = last_fault_of.values().max();
            }
            causes.extend(fault);
            all_causes[index] = causes;
        }
        all_causes
    }

    /// The nearest steps with events in the causal chain of `step`, excluding `step` itself.
    fn nearest_before(&self, nearest: &[NearestSteps], step: usize) -> NearestSteps {
        match self.steps.get(step) {
            Some(links) => nearest[links.cause as usize].with(links.notable_before),
            None => NearestSteps::default(),
        }
    }

    /// Returns the latest `max` steps from `wanted` in the causal chain of step `from`.
    fn causal_predecessors(&self, from: u32, max: usize, wanted: &BTreeSet<u32>) -> BTreeSet<u32> {
        let mut found = BTreeSet::new();
        let mut seen = BTreeSet::new();
        // Links point to earlier steps, so a max-heap visits the latest steps first.
        let mut open = BinaryHeap::from([from]);
        while let Some(step) = open.pop() {
            let links = self.steps.get(step as usize);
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
    let time_width = lines.iter().map(|line| format_seconds(line.at).len()).max().unwrap_or(0);
    let node_width = lines.iter().map(|line| line.node.chars().count()).max().unwrap_or(0);
    let node_width = node_width.min(NODE_WIDTH_MAX);
    lines.iter().map(|line| line_to_text(line, time_width, node_width, style)).collect()
}

fn line_to_text(
    line: &TimelineEntry,
    time_width: usize,
    node_width: usize,
    style: &Style,
) -> String {
    let paint = match line.kind {
        TimelineKind::Fault => Paint::Warning,
        TimelineKind::IdleStep => Paint::Dim,
        TimelineKind::Event | TimelineKind::KeyEvent => Paint::Plain,
        TimelineKind::Outage => Paint::Bold,
        TimelineKind::Violation => Paint::Failure,
    };
    let at = format!("{:>time_width$}", format_seconds(line.at));
    let mark = line.kind.mark();
    let name = pad_to(&escape_control_chars(&line.node), node_width);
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
