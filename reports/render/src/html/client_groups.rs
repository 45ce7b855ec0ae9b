//! Puts many clients into a few groups, by what they have noticed. The table of clients and the
//! timeline show the same groups, what lasts before what passes.

use report::run::{Outage, Run};
use report::story::Story;

/// Up to this number, each client has its own row and lane.
const CLIENTS_MAX: usize = 8;
/// Up to this number, each topic that stays interrupted has a group of its own.
const LASTING_TOPICS_MAX: usize = 4;
/// How many topics a group names.
const NAMED_TOPICS_MAX: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    /// Still interrupted at the end of the run.
    Lasting,
    Passing,
    None,
}

/// A client, or the session of one.
pub struct ClientRow<'r> {
    /// `produce(p1)`
    pub operation: &'r str,
    pub topic: Option<&'r str>,
    pub outages: Vec<&'r Outage>,
}

pub struct ClientGroup<'g, 'r> {
    pub impact: Impact,
    pub members: Vec<&'g ClientRow<'r>>,
}

impl ClientRow<'_> {
    pub fn impact(&self) -> Impact {
        let impact =
            |one: &&Outage| if one.to.is_none() { Impact::Lasting } else { Impact::Passing };
        self.outages.iter().map(impact).min().unwrap_or(Impact::None)
    }
}

/// All clients. If they are many, in the order of their impact.
pub fn rows<'r>(run: &'r Run, story: &'r Story) -> Vec<ClientRow<'r>> {
    let row = |operation, topic| ClientRow { operation, topic, outages: Vec::new() };
    let clients = story.clients.iter();
    let mut rows: Vec<_> = clients.map(|one| row(&one.operation, one.topic.as_deref())).collect();
    for outage in &run.impact.outages {
        let known = rows.iter().position(|row| row.operation == outage.operation);
        let place = known.unwrap_or(rows.len());
        if known.is_none() {
            rows.push(row(&outage.operation, None));
        }
        rows[place].outages.push(outage);
    }
    if rows.len() > CLIENTS_MAX {
        rows.sort_by_key(ClientRow::impact);
    }
    rows
}

/// Whether a client's name alone does not tell its topic.
pub fn has_several_topics(rows: &[ClientRow<'_>]) -> bool {
    topics(rows).len() > 1
}

/// Empty if there are few clients.
pub fn groups<'g, 'r>(rows: &'g [ClientRow<'r>]) -> Vec<ClientGroup<'g, 'r>> {
    if rows.len() <= CLIENTS_MAX {
        return Vec::new();
    }
    let lasting = rows.iter().filter(|row| row.impact() == Impact::Lasting);
    let is_by_topic = topics(lasting).len() <= LASTING_TOPICS_MAX;
    let key = |row: &ClientRow<'r>| match row.impact() {
        Impact::Lasting if is_by_topic => (Impact::Lasting, row.topic),
        impact => (impact, None),
    };
    let mut groups: Vec<ClientGroup<'g, 'r>> = Vec::new();
    for row in rows {
        match groups.iter_mut().find(|group| key(group.members[0]) == key(row)) {
            Some(group) => group.members.push(row),
            None => groups.push(ClientGroup { impact: row.impact(), members: vec![row] }),
        }
    }
    groups
}

/// Each topic once.
fn topics<'g, 'r: 'g>(rows: impl IntoIterator<Item = &'g ClientRow<'r>>) -> Vec<&'r str> {
    let mut topics = Vec::new();
    for topic in rows.into_iter().filter_map(|row| row.topic) {
        if !topics.contains(&topic) {
            topics.push(topic);
        }
    }
    topics
}

impl<'r> ClientGroup<'_, 'r> {
    pub fn outages(&self) -> impl Iterator<Item = &'r Outage> {
        self.members.iter().flat_map(|row| row.outages.iter().copied())
    }

    /// `orders +34`, for a lane.
    pub fn short_name(&self) -> String {
        match self.topics()[..] {
            [only] => only.to_owned(),
            ref several => format!("{} +{}", several[0], several.len() - 1),
        }
    }

    /// `orders, payments and 33 more`
    pub fn name(&self) -> String {
        let topics = self.topics();
        match topics.len().saturating_sub(NAMED_TOPICS_MAX) {
            0 => topics.join(", "),
            more => format!("{} and {more} more", topics[..NAMED_TOPICS_MAX].join(", ")),
        }
    }

    /// ZooKeeper stands for its own clients.
    fn topics(&self) -> Vec<&'r str> {
        let mut topics = topics(self.members.iter().copied());
        if self.members.iter().any(|row| row.topic.is_none()) {
            topics.push("ZooKeeper");
        }
        topics
    }
}
