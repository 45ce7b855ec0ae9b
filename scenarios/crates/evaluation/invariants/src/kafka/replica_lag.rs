//! Leaders enforce `replica.lag.time.max.ms`.

use std::cell::LazyCell;

use history::kafka::{ObservedReplica, ReplicaKey, StateChange};
use kafka_wire::id::Offset;
use locales::message;
use machine::{Duration, Instant, SortedSet};

use crate::detection::{Detection, Subject, WrongAge};
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

declare_invariant! {
    /// A leader requests a follower's removal from the ISR once the follower has lagged for between
    /// 1 and 1.5 times `replica.lag.time.max.ms`. The timer resets with each leader epoch
    /// (`Partition.makeLeader`), and a follower that has all records is not lagging
    /// (`Partition.isFollowerOutOfSync`).
    ///
    /// Removing a follower early reduces redundancy, and keeping a lagging follower blocks acks=all
    /// writes. Example bugs: the leader uses a different limit; the ISR expiration task is not
    /// rescheduled. A violation is exempt if a shift of the leader's clock explains it.
    ReplicaLag {
        id: ReplicaLagTime,
        rule: "Lagging followers leave the ISR after `replica.lag.time.max.ms`, and no earlier.",
        subscription: Kafka(
            Appended { as_leader: true, .. }
                | RoleChanged(..)
                | LeaderIsrChanged(_)
                | IsrExpansionRequested { .. }
                | IsrShrinkRequested(_)
        ),
        exemptions: [ClockMoved],
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct ReplicaLag {
    /// Each partition's replication progress since its leader or ISR last changed.
    progress: Vec<Option<IsrProgress>>,
}

struct IsrProgress {
    leader: ReplicaKey,
    last_append_at: Option<Instant>,
    /// A lower bound on the time at which each ISR member was last caught up, or was treated as
    /// caught up.
    caught_up_at: Option<Instant>,
    /// The high watermark at the last tick.
    high_watermark: Offset,
    /// The log end offset at the last tick at which no ISR member was lagging.
    log_end: Offset,
}

impl IsrProgress {
    /// Returns `true` if all ISR members have replicated the last append and have been fault-free
    /// since.
    fn is_fully_replicated(&self, cx: &InvariantContext<'_>) -> bool {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let (Some(leader), Some(since)) = (kafka.replica(self.leader), self.last_append_at) else {
            return false;
        };
        let partition = kafka.partition(self.leader.partition);
        leader.high_watermark == leader.log.end()
            && leader.isr_keys.iter().all(|member| {
                partition.replica(*member).is_some_and(|replica| replica.epoch == leader.epoch)
                    && kafka.broker(*member).registered_at < since
                    && cx.stability.replica_stable_for(*member, partition, state)
                        > Some(state.now.duration_since(since))
            })
    }

    /// Whether an ISR member is lagging, given the high watermark at the previous tick.
    fn is_lagging(&self, member: &ObservedReplica, committed: Offset) -> bool {
        // A new leader's high watermark may be lower than the log end offset of every ISR
        // member.
        match member.lost_range {
            None => member.log.end() <= committed || member.log.end() < self.log_end,
            // The leader remembers the follower's position from before the data loss, and sees
            // the follower lag only after a new append.
            Some(_) => member.log.end() <= committed && self.last_append_at.is_some(),
        }
    }
}

const SHRINK_SLACK: Duration = Duration::from_secs(2);

impl ReplicaLag {
    fn progress_of(&mut self, at: ReplicaKey) -> &mut Option<IsrProgress> {
        let index = at.partition.index();
        if self.progress.len() <= index {
            self.progress.resize_with(index + 1, || None);
        }
        &mut self.progress[index]
    }
}

impl Invariant for ReplicaLag {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        match *change {
            StateChange::Appended { at, ref batch, as_leader: true } => {
                let Some(progress) = self.progress_of(at) else { return };
                if progress.leader != at {
                    return;
                }
                let Some(leader) = kafka.replica(at) else { return };
                let previous = progress.last_append_at.replace(now);
                // The high watermark shows that every ISR member has the previous append.
                if leader.high_watermark == batch.base_offset && previous.is_some() {
                    progress.caught_up_at = previous;
                }
            }
            StateChange::RoleChanged(at, role) if !role.is_leader => {
                self.progress_of(at).take_if(|progress| progress.leader == at);
            }
            StateChange::RoleChanged(leader, _) | StateChange::LeaderIsrChanged(leader) => {
                // Only a new leader epoch resets the followers' lag.
                let is_new_epoch = matches!(change, StateChange::RoleChanged(..));
                let caught_up_at = if is_new_epoch { Some(now) } else { None };
                let last_append_at = None;
                let high_watermark = Offset::UNKNOWN;
                *self.progress_of(leader) = Some(IsrProgress {
                    leader,
                    last_append_at,
                    caught_up_at,
                    high_watermark,
                    log_end: Offset::UNKNOWN,
                });
            }
            StateChange::IsrExpansionRequested { at, .. } => *self.progress_of(at) = None,
            StateChange::IsrShrinkRequested(at) => {
                let progress = self.progress_of(at).take_if(|progress| progress.leader == at);
                if progress.as_ref().is_some_and(|progress| progress.is_fully_replicated(cx)) {
                    let who = kafka.describe_replica(at);
                    return cx.fail(message!(
                        "isr-shrunk-without-lag",
                        "{who} shrinks its ISR, although all members have all records"
                    ));
                }

                let Some(since) = progress.and_then(|progress| progress.caught_up_at) else {
                    return;
                };
                cx.mark_evaluated();
                let lag = now.duration_since(since);
                let limit = kafka.limits.replica_lag_max.0;
                let leader = [kafka.broker(at.broker).node];
                if lag < limit {
                    let who = kafka.describe_replica(at);
                    let message = message!(
                        "isr-shrunk-early",
                        "{who} removes a follower from its ISR after a lag of only {lag}, but \
                         the limit is {limit}"
                    );
                    cx.report(Detection::new(message).off_by(
                        limit.saturating_sub(lag),
                        leader,
                        since,
                    ));
                }
            }
            _ => {}
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        // The leader checks twice per `replica.lag.time.max.ms`, so it may need 1.5 times that
        // long.
        let limit = kafka.limits.replica_lag_max.1.saturating_mul(3).divided_by(2) + SHRINK_SLACK;

        // Up to Kafka 2.6, the ISR expiration task blocks while an ISR update for any partition
        // waits for ZooKeeper.
        let waiting_brokers = LazyCell::new(|| {
            let replicas =
                kafka.partitions.iter().flat_map(|partition| partition.replicas.iter().enumerate());
            let pending =
                replicas.filter(|(_, replica)| replica.exists && replica.isr_update_pending);
            pending.map(|(broker, _)| broker).collect::<SortedSet<usize>>()
        });

        for progress in self.progress.iter_mut().flatten() {
            let at = progress.leader;
            let partition = kafka.partition(at.partition);
            let broker = kafka.broker(at.broker);
            let Some(leader) = partition.replica(at.broker) else { continue };
            let committed = std::mem::replace(&mut progress.high_watermark, leader.high_watermark);
            let mut isr = leader.isr_keys.iter().filter_map(|member| partition.replica(*member));
            if committed != leader.high_watermark
                || committed >= leader.log.end()
                || !isr.any(|member| progress.is_lagging(member, committed))
            {
                progress.log_end = leader.log.end();
                continue;
            }

            if partition.confirmed_leader == Some(at.broker)
                && cx.world.is_healthy(broker.node)
                && !broker.is_stopping
                && !waiting_brokers.contains(&at.broker.index())
            {
                // The leader measures a follower's last caught-up time with its wall clock.
                let condition = (at.partition.index(), 0);
                let late = cx.timers().held_for(condition, now).saturating_sub(limit);
                if !cx.has_exceeded(condition, &partition.name, limit, late > Duration::ZERO) {
                    continue;
                }

                let who = kafka.describe_replica(at);
                let message = message!(
                    "isr-not-shrunk",
                    "{who} keeps a follower in the ISR although the follower has lagged for {limit}"
                );
                let detection = Detection::new(message).about([Subject::whole_log(at.partition)]);
                let detection = detection.off_by(late, [broker.node], Instant::ZERO);
                if !cx.report(detection.with_age(WrongAge::TooLow)) {
                    cx.timers().rearm(condition);
                }
            }
        }
    }
}
