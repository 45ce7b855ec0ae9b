//! Checks every link of every chain of conditions against the run's recording, which tracks the
//! state of the cluster for the HTML report.
//!
//! `REHEARSAL_SEEDS=1..1000 cargo test --test main conditions:: -- --ignored` runs more seeds.

use explore::chaos::ChaosSource;
use machine::SortedSet;
use report::condition::{Absence, AbsentNode, Condition};
use report::recording::{BrokerState, Partition, PartitionState, Recording, ServerState};
use report::run_data;
use report::time::Micros;
use runner::{Case, RunObserver};
use tests::{library_sample, seeds_or};

#[test]
#[ignore = "full suite"]
fn the_chains_of_the_library_are_true() {
    let mut kinds = SortedSet::new();
    for path in library_sample() {
        let (scenario, cluster) = tests::load(&path);
        verify(&Case::new(&scenario, &cluster, 1), &mut kinds);
    }
    assert!(!kinds.is_empty(), "the sample must include chains");
}

#[test]
#[ignore = "full suite"]
fn the_chains_of_random_runs_are_true() {
    let mut kinds = SortedSet::new();
    for seed in seeds_or(1..=8) {
        for version in ["3.9-zookeeper", "4.4-kraft"] {
            let source = ChaosSource::KafkaVariant(version.parse().expect("it is a variant"));
            let (scenario, cluster) = source.generate(seed).expect("it needs no files");
            verify(&Case::new(&scenario, &cluster, seed), &mut kinds);
        }
    }
    println!("{kinds:?}");
    assert!(kinds.len() >= 5, "{kinds:?}");
}

/// Adds the kinds of the conditions that were checked to `kinds`.
fn verify(case: &Case<'_>, kinds: &mut SortedSet<String>) {
    let run = case.run_with(&mut RunObserver { builds_recording: true, ..RunObserver::default() });
    let recording = run_data::recording(&run).expect("recording was enabled");
    let impact = &run.impact;
    let outages = impact.outages.iter().chain(&impact.slow_periods);
    let commits = impact.commit_outages.iter().map(|outage| (outage.period, &outage.phases));

    for (whole, phases) in outages.map(|outage| (outage.period(), &outage.phases)).chain(commits) {
        for phase in phases {
            // A bound that the phase shares with its outage is not the time of a sample.
            let from = Some(phase.period.from).filter(|from| *from > whole.from);
            let to = phase.period.to.filter(|to| Some(*to) != whole.to);
            for at in from.into_iter().chain(to).map(Micros::micros) {
                // A step may share its time with a sample.
                let holds = [at - 1, at].into_iter().any(|at| {
                    let state = State { recording, at };
                    let partition = phase.chain.iter().find_map(partition_of);
                    phase.chain.iter().all(|link| state.shows(link, partition))
                });
                assert!(holds, "{} with seed {} at {at} µs: {phase:#?}", run.title(), run.seed);
                for link in &phase.chain {
                    let json = serde_json::to_value(link).expect("a condition is JSON");
                    kinds.insert(json["kind"].to_string());
                }
            }
        }
    }
}

fn partition_of(condition: &Condition) -> Option<&str> {
    match condition {
        Condition::NoLeader { partition }
        | Condition::LeaderAbsent { partition, .. }
        | Condition::NotLeading { partition, .. }
        | Condition::FollowerAbsent { partition, .. }
        | Condition::UnderMinIsr { partition, .. } => Some(partition),
        _ => None,
    }
}

struct State<'r> {
    recording: &'r Recording,
    at: u64,
}

impl State<'_> {
    /// `partition` is the one that the chain is about.
    fn shows(&self, condition: &Condition, partition: Option<&str>) -> bool {
        let Self { recording, at } = *self;
        let stored = partition.and_then(|name| self.partition(name));
        let state = stored.map(|(_, state)| state);
        let leader = state.and_then(|state| self.broker_named(state.leader));
        let is_led_by = |name: &str| leader.is_none_or(|leader| leader == name);
        let in_isr = |name: &str| {
            let isr = state.into_iter().flat_map(|state| &state.isr);
            isr.filter_map(|id| self.broker_named(*id)).any(|member| member == name)
        };
        let ensembles = || recording.ensembles.iter().filter_map(|ensemble| ensemble.state.at(at));

        match condition {
            Condition::NoGroupCoordinator { .. } => {
                partition.is_none_or(|name| name.starts_with("__consumer_offsets-"))
            }
            Condition::NoTransactionCoordinator { .. } => {
                partition.is_none_or(|name| name.starts_with("__transaction_state-"))
            }
            Condition::NoTopic { topic } => self.partition(&format!("{topic}-0")).is_none(),
            Condition::TooFewBrokers { live, setting } => {
                let registered = recording.brokers.iter().filter_map(|it| it.registered.at(at));
                registered.filter(|is| **is).count() <= *live
                    && setting.value.parse().is_ok_and(|factor: usize| *live < factor)
            }
            Condition::NoLeader { .. } => state.is_some() && leader.is_none(),
            Condition::LeaderAbsent { leader, .. } => {
                is_led_by(&leader.node) && self.is_absent(leader)
            }
            Condition::NotLeading { leader, .. } => {
                is_led_by(leader)
                    && stored.is_some_and(|(it, _)| it.served_by.at(at).is_none_or(Option::is_none))
            }
            // The leader learns of the stored ISR later, but no earlier.
            Condition::FollowerAbsent { follower: node, .. }
            | Condition::AwaitsResponse { broker: node, .. } => self.is_absent(node),
            Condition::UnderMinIsr { in_sync, setting, .. } => {
                setting.value.parse().is_ok_and(|minimum: usize| *in_sync < minimum)
                    && state.is_some_and(|state| state.isr.len() >= *in_sync)
            }
            Condition::TooFewReplicas { replicas, .. } => {
                state.is_some_and(|state| state.isr.len() <= *replicas)
            }
            Condition::NoInSyncReplica { nodes, out_of_sync } => {
                let others = recording.brokers.iter().filter(|it| Some(&*it.name) != leader);
                others
                    .filter(|it| in_isr(&it.name))
                    .all(|it| nodes.iter().any(|of| of.node == it.name))
                    && nodes.iter().all(|node| self.is_absent(node))
                    && !out_of_sync.iter().any(|node| in_isr(node))
            }
            Condition::Absent { nodes } => nodes.iter().all(|node| self.is_absent(node)),
            Condition::SessionAlive { node, .. } => self.is_registered(node),
            Condition::NoController { controller: Some(node) } => self.is_absent(node),
            Condition::NoController { controller: None } => {
                recording.controller.at(at).is_none_or(Option::is_none)
            }
            Condition::NoQuorum { connected, voters, .. } => ensembles()
                .any(|it| it.leader.is_none() && it.voters == *voters && *connected <= it.up),
            Condition::NoQuorumLeader { .. } => ensembles().any(|it| it.leader.is_none()),
            // The recording has no timers, connect strings or later broker ids.
            Condition::RequestNotTimedOut { .. }
            | Condition::LagTolerated { .. }
            | Condition::NoServer { .. }
            | Condition::UnknownBrokerId { .. } => true,
            other => panic!("this test does not know {other:?}"),
        }
    }

    fn is_absent(&self, AbsentNode { node, state }: &AbsentNode) -> bool {
        let Self { recording, at } = *self;
        let broker = recording.brokers.iter().find(|broker| broker.name == *node);
        let server = recording.servers.iter().find(|server| server.name == *node);
        let is = |as_broker, as_server| {
            broker.is_some_and(|it| {
                it.state.at(at).copied().unwrap_or(BrokerState::Down) == as_broker
            }) || server.is_some_and(|it| {
                it.state.at(at).copied().unwrap_or(ServerState::Down) == as_server
            })
        };
        match state {
            Absence::Down => is(BrokerState::Down, ServerState::Down),
            Absence::Paused => is(BrokerState::Paused, ServerState::Paused),
            Absence::Starting => is(BrokerState::Starting, ServerState::Starting),
            Absence::Unregistered => !self.is_registered(node),
            Absence::StalledDisk => recording
                .steps
                .iter()
                .any(|step| step.nodes.contains(node) && (step.at..=step.until).contains(&at)),
            Absence::CutOffFrom(other) => {
                let hosts = [self.host_of(node), self.host_of(other)];
                recording.cuts.iter().any(|cut| {
                    (cut.at..=cut.until).contains(&at)
                        && (hosts == [cut.from, cut.to] || hosts == [cut.to, cut.from])
                })
            }
            other => panic!("this test does not know {other:?}"),
        }
    }

    fn is_registered(&self, node: &str) -> bool {
        let mut brokers = self.recording.brokers.iter();
        brokers.any(|broker| broker.name == node && broker.registered.at(self.at) == Some(&true))
    }

    fn partition(&self, name: &str) -> Option<(&Partition, &PartitionState)> {
        let mut named = self.recording.partitions.iter().filter(|it| it.name == name);
        named.find_map(|partition| Some((partition, partition.state.at(self.at)?.as_ref()?)))
    }

    fn broker_named(&self, id: i32) -> Option<&str> {
        let broker = self.recording.brokers.iter().find(|broker| broker.id == id && id >= 0);
        broker.map(|broker| &*broker.name)
    }

    fn host_of(&self, node: &str) -> u32 {
        let Recording { brokers, servers, clients, .. } = self.recording;
        let mut hosts = brokers
            .iter()
            .map(|it| (&it.name, it.host))
            .chain(servers.iter().map(|it| (&it.name, it.host)))
            .chain(clients.iter().map(|it| (&it.name, it.host)));
        hosts.find(|(name, _)| *name == node).expect("the node is recorded").1
    }
}
