//! Leaders keep to `replica.lag.time.max.ms`.

use std::cell::LazyCell;

use history::kafka::{ObservedReplica, ReplicaKey, StateChange};
use kafka_wire::id::Offset;
use locales::message;
use machine::{Duration, Instant, SortedSet};

use crate::check::{Check, CheckContext, declare_check};
use crate::detection::{Detection, Subject, WrongAge};

declare_check! {
    /// A leader asks to remove a follower from the ISR when it has lagged for
    /// `replica.lag.time.max.ms`: not before, and at most half of that time later. The time starts
    /// anew with each epoch (`Partition.makeLeader`), and a follower that has all records does not
    /// lag (`Partition.isFollowerOutOfSync`).
    ///
    /// A follower that leaves early is a copy less. One that stays blocks acks=all. To break it:
    /// use another limit, or do not repeat the task. Leaders whose clocks were ever wrong are not
    /// judged.
    ReplicaLag {
        name: "replica-lag-time",
        rule: "Followers leave the ISR after `replica.lag.time.max.ms`, not before.",
        subscription: Kafka(
            Appended { as_leader: true, .. }
                | RoleChanged(..)
                | LeaderIsrChanged(_)
                | IsrExpansionRequested { .. }
                | IsrShrinkRequested(_)
        ),
        exemptions: [ClockMoved],
        suspended_by: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct ReplicaLag {
    /// By partition, since its leader or its ISR last changed.
    progress: Vec<Option<IsrProgress>>,
}

struct IsrProgress {
    leader: ReplicaKey,
    last_append_at: Option<Instant>,
    /// At this time or later, each member of the ISR had the whole log, or counted as having it.
    caught_up_at: Option<Instant>,
    /// The high watermark at the last tick.
    high_watermark: Offset,
    /// The log end at the last tick at which no member of the ISR was lagging.
    log_end: Offset,
}

impl IsrProgress {
    /// Whether all members of the ISR have confirmed the last append, and were undisturbed since.
    fn is_fully_replicated(&self, cx: &CheckContext<'_>) -> bool {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let (Some(leader), Some(since)) = (kafka.replica(self.leader), self.last_append_at) else {
            return false;
        };
        let partition = kafka.partition(self.leader.partition);
        leader.high_watermark == leader.log.end()
            && leader.isr_keys.iter().all(|member| {
                partition.replica(*member).is_some_and(|it| it.epoch == leader.epoch)
                    && kafka.broker(*member).registered_at < since
                    && cx.stability.replica_stable_for(*member, partition, state)
                        > Some(state.now.duration_since(since))
            })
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

impl Check for ReplicaLag {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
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
                if leader.high_watermark == batch.base_offset && previous.is_some() {
                    progress.caught_up_at = previous;
                }
            }
            StateChange::RoleChanged(at, role) if !role.is_leader => {
                self.progress_of(at).take_if(|progress| progress.leader == at);
            }
            StateChange::RoleChanged(leader, _) | StateChange::LeaderIsrChanged(leader) => {
                let caught_up_at = matches!(change, StateChange::RoleChanged(..)).then_some(now);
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
                if progress.as_ref().is_some_and(|it| it.is_fully_replicated(cx)) {
                    let who = kafka.describe_replica(at);
                    return cx.fail(message!(
                        "isr-shrunk-without-lag",
                        "{who} shrinks its ISR, although all members have all records"
                    ));
                }
                let Some(since) = progress.and_then(|it| it.caught_up_at) else { return };
                cx.mark_evaluated();
                let lag = now.duration_since(since);
                let limit = kafka.limits.replica_lag_max.0;
                let leader = [kafka.broker(at.broker).node];
                if lag < limit {
                    let who = kafka.describe_replica(at);
                    let message = message!(
                        "isr-shrunk-early",
                        "{who} shrinks its ISR after {lag} instead of {limit}"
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

    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        let limit = kafka.limits.replica_lag_max.1.saturating_mul(3).divided_by(2) + SHRINK_SLACK;
        // Up to Kafka 2.6, the task waits for ZooKeeper at any partition.
        let waiting_brokers = LazyCell::new(|| {
            let replicas = kafka.partitions.iter().flat_map(|one| one.replicas.iter().enumerate());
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
            // The high watermark of a new leader may be behind all members.
            let lags = |member: &ObservedReplica| match member.lost_range {
                None => member.log.end() <= committed || member.log.end() < progress.log_end,
                // The leader remembers what it had, and sees it lag only behind a new record.
                Some(_) => member.log.end() <= committed && progress.last_append_at.is_some(),
            };
            if committed != leader.high_watermark || committed >= leader.log.end() || !isr.any(lags)
            {
                progress.log_end = leader.log.end();
                continue;
            }
            if partition.confirmed_leader == Some(at.broker)
                && cx.world.is_healthy(broker.node)
                && !broker.is_stopping
                && !waiting_brokers.contains(&at.broker.index())
            {
                // The time at which a follower caught up is that of the leader's wall clock.
                let condition = (at.partition.index(), 0);
                let late = cx.timers().held_for(condition, now).saturating_sub(limit);
                if !cx.has_exceeded(condition, &partition.name, limit, late > Duration::ZERO) {
                    continue;
                }
                let who = kafka.describe_replica(at);
                let message = message!(
                    "isr-not-shrunk",
                    "{who} keeps a follower in its ISR that has lagged for {limit}"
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
