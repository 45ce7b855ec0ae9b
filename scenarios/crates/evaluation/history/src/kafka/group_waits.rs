//! Tracks a group's waits for *orphans*: partitions with new records that no running member reads.
//!
//! One member holds each wait, and passes it on when it stops. While no member runs, the wait is
//! dormant: it counts in full once a member is back.

use machine::{Duration, Instant};
use report::run::Symptom;

use super::{KafkaState, ObservedKafkaClient, PartitionKey};
use crate::waits::{Moment, Wait};

/// With KIP-848, the first member gets all partitions, and hands most of them over during its next
/// heartbeats.
const FORMATION_HEARTBEATS: u64 = 3;

impl KafkaState {
    /// Called when records arrive.
    pub(super) fn note_orphan(&mut self, key: PartitionKey) {
        for index in 0..self.readers.len() {
            let reader = &self.readers[index];
            if reader.is_group
                && reader.has_begun(key)
                && !self.members_of(index).any(|(_, member)| member.reads(key))
            {
                self.add_orphan(index, key, self.now, None);
            }
        }
    }

    /// Pauses or ends a client's process with `stop`. The records that a member has not read become
    /// the work of its group.
    pub(super) fn stop_client(
        &mut self,
        client: usize,
        stop: fn(&mut ObservedKafkaClient, Moment),
    ) {
        let now = self.moment();
        let Some(reader) = self.group_reader_of(client) else {
            return stop(&mut self.clients[client], now);
        };

        let backlogs = self.clients[client].backlogs(now.at);
        if let Some(successor) = self.running_member(reader, Some(client)) {
            self.move_orphans(client, successor);
        }
        stop(&mut self.clients[client], now);
        for (key, since) in backlogs {
            self.add_orphan(reader, key, since, None);
        }
    }

    /// Changes the assignments of a client's group with `rebalance`. A member that loses a
    /// partition with unread records keeps waiting for the group, so that no outage ends.
    pub(super) fn reassign(&mut self, client: usize, rebalance: impl FnOnce(&mut Self)) {
        let Some(reader) = self.group_reader_of(client) else { return rebalance(self) };
        let mut backlogs = Vec::new();
        for (index, member) in self.members_of(reader) {
            backlogs.extend(member.backlogs(self.now).into_iter().map(|backlog| (index, backlog)));
        }
        rebalance(self);
        for (member, (key, since)) in backlogs {
            if !self.clients[member].reads(key) {
                self.add_orphan(reader, key, since, Some(member));
            }
        }
    }

    /// Gives the dormant waits of its group to a client that has started or resumed.
    pub(super) fn hand_over_orphans(&mut self, client: usize) {
        let Some(reader) = self.group_reader_of(client) else { return };
        let stopped = self.members_of(reader).filter(|(_, member)| !member.waits.is_running());
        for member in Vec::from_iter(stopped.map(|(index, _)| index)) {
            self.move_orphans(member, client);
        }
    }

    fn move_orphans(&mut self, from: usize, to: usize) {
        let orphans = std::mem::take(&mut self.clients[from].membership.orphans);
        self.clients[to].membership.orphans.extend(orphans);
    }

    fn add_orphan(
        &mut self,
        reader: usize,
        key: PartitionKey,
        from: Instant,
        holder: Option<usize>,
    ) {
        if self.members_of(reader).any(|(_, member)| member.membership.orphans.contains_key(&key)) {
            return;
        }
        let first = self.members_of(reader).next().map(|(index, _)| index);
        let holder =
            holder.or(self.running_member(reader, None)).or(first).expect("a group has a member");
        let wait = Wait {
            partition: Some(key.index()),
            symptom: Symptom::NoMemberReads,
            from,
            to: None,
            startup_delay: self.is_forming(reader).then_some(self.limits.group_heartbeat_interval),
            configured: Duration::ZERO,
        };
        self.clients[holder].membership.orphans.insert(key, wait);
    }

    fn is_forming(&self, reader: usize) -> bool {
        let time = self.limits.group_heartbeat_interval.saturating_mul(FORMATION_HEARTBEATS);
        self.readers[reader].first_position_at().is_some_and(|began_at| {
            self.now < began_at + time
                && self.members_of(reader).all(|(_, member)| {
                    member.config.has_consumer_protocol && member.has_run_since(began_at)
                })
        })
    }

    /// The first member that is at work, or else the first that is starting.
    fn running_member(&self, reader: usize, except: Option<usize>) -> Option<usize> {
        let running = self
            .members_of(reader)
            .filter(|(index, member)| Some(*index) != except && member.waits.is_running());
        running.min_by_key(|(_, member)| !member.is_active()).map(|(index, _)| index)
    }

    fn group_reader_of(&self, client: usize) -> Option<usize> {
        self.clients[client].reader.filter(|reader| self.readers[*reader].is_group)
    }

    fn members_of(&self, reader: usize) -> impl Iterator<Item = (usize, &ObservedKafkaClient)> {
        self.clients.iter().enumerate().filter(move |(_, client)| client.reader == Some(reader))
    }
}
