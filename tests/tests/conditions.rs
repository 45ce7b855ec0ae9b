//! Checks every link of every chain of conditions against the run's recording, which tracks the
//! state of the cluster for the HTML report.
//!
//! `REHEARSAL_SEEDS=1..1000 cargo test --test main conditions:: -- --ignored` runs more seeds.

use broker::event::BrokerEvent;
use explore::chaos::ChaosSource;
use history::{History, NodeEvent};
use machine::SortedSet;
use report::condition::{Absence, AbsentNode, Condition};
use report::recording::{
    BrokerState, ClientState, Partition, PartitionState, Recording, ServerState,
};
use report::run::Run;
use report::run_data;
use report::time::{Micros, Period};
use runner::{Case, RunObserver};
use tests::{library_sample, seeds_or};

/// A seed in which a leader waits for a replica that still takes itself for the leader.
const AWAITS_PREDECESSOR: u64 = 30_000_907;

#[test]
#[ignore = "full suite"]
fn the_chains_of_the_library_are_true() {
    let mut found = Checked::default();
    for path in library_sample() {
        let (scenario, cluster) = tests::load(&path);
        verify(&Case::new(&scenario, &cluster, 1), &mut found);
    }
    assert!(found.untrue.is_empty(), "{}", found.untrue.join("\n"));
    assert!(!found.kinds.is_empty(), "the sample must include chains");
}

#[test]
#[ignore = "full suite"]
fn the_chains_of_random_runs_are_true() {
    let mut found = Checked::default();
    // A failed start takes long, metadata is lost, a failed connection is out of date, a session
    // expires as a server starts, and a follower resumes after its leader has died.
    let rare = [600_446, 700_746, 810_618, 30_000_516, 33_000_019, AWAITS_PREDECESSOR];
    for seed in seeds_or(1..=8).into_iter().chain(rare) {
        for version in ["3.9-zookeeper", "4.4-kraft"] {
            let source = ChaosSource::KafkaVariant(version.parse().expect("it is a variant"));
            let (scenario, cluster) = source.generate(seed).expect("it needs no files");
            verify(&Case::new(&scenario, &cluster, seed), &mut found);
        }
    }
    assert!(found.untrue.is_empty(), "{}", found.untrue.join("\n"));
    println!("{:?}", found.kinds);
    assert!(found.kinds.len() >= 5, "{:?}", found.kinds);
}

#[test]
#[ignore = "full suite"]
fn a_lagging_former_leader_is_not_described_as_an_ordinary_follower() {
    let mut checked = 0;
    for version in ["3.9-zookeeper", "4.4-kraft"] {
        let source = ChaosSource::KafkaVariant(version.parse().expect("it is a variant"));
        let (scenario, cluster) = source.generate(AWAITS_PREDECESSOR).expect("it needs no files");
        let (run, rejections) = record(&Case::new(&scenario, &cluster, AWAITS_PREDECESSOR));
        for (subject, phases) in &run.impact.phases {
            for phase in phases {
                let [
                    lags @ Condition::FollowerLags { partition, .. },
                    unaware @ Condition::UnawareOfSuccessor { .. },
                    ..,
                ] = &phase.chain[..]
                else {
                    continue;
                };
                for at in sample_times(&phase.period, &subject.period(&run)) {
                    let is_true =
                        |chain: &[Condition]| untrue_link(&run, &rejections, chain, at).is_none();
                    assert!(is_true(&phase.chain));
                    assert!(!is_true(std::slice::from_ref(lags)));
                    let recording = run_data::recording(&run).expect("recording was enabled");
                    for node in recording.brokers.iter().map(|broker| broker.name.clone()) {
                        let (partition, follower) = (partition.clone(), node.clone());
                        let other = [
                            Condition::FollowerLags { partition, follower },
                            Condition::UnawareOfSuccessor { node },
                        ];
                        assert_eq!(is_true(&other), other[1] == *unaware, "{other:?}");
                    }
                    checked += 1;
                }
            }
        }
    }
    assert!(checked > 0, "no leader waited for its predecessor");
}

#[derive(Default)]
struct Checked {
    /// The kinds of the conditions that were checked.
    kinds: SortedSet<String>,
    /// The phases that the recording contradicts.
    untrue: Vec<String>,
}

/// The node, error and time of a failed registration. The timeline omits retries.
type Rejection = (String, String, u64);

fn record(case: &Case<'_>) -> (Run, Vec<Rejection>) {
    let mut rejections = Vec::new();
    let mut on_event = |node: &str, event: &NodeEvent, history: &History| {
        if let NodeEvent::Broker(BrokerEvent::RegistrationFailed { error, .. }) = event {
            let error = kafka_wire::error::name(*error).to_string();
            rejections.push((node.to_owned(), error, history.now.as_micros()));
        }
    };
    let run = case.run_with(&mut RunObserver {
        builds_recording: true,
        on_event: Some(&mut on_event),
        ..RunObserver::default()
    });
    (run, rejections)
}

fn verify(case: &Case<'_>, found: &mut Checked) {
    let (run, rejections) = record(case);
    for (subject, phases) in &run.impact.phases {
        for phase in phases {
            if phase.is_of_whole_run {
                assert!(phase.chain.iter().all(|link| totals_show(link, &run)), "{phase:#?}");
                continue;
            }
            for at in sample_times(&phase.period, &subject.period(&run)) {
                if let Some(index) = untrue_link(&run, &rejections, &phase.chain, at) {
                    found.untrue.push(format!(
                        "{} seed {} at {at} µs, link {index}: {phase:?}",
                        run.title(),
                        run.seed
                    ));
                }
                for link in &phase.chain {
                    let json = serde_json::to_value(link).expect("a condition is JSON");
                    found.kinds.insert(json["kind"].to_string());
                }
            }
        }
    }
}

/// A bound that a phase shares with its outage is not the time of a sample.
fn sample_times(phase: &Period, outage: &Period) -> Vec<u64> {
    let from = Some(phase.from).filter(|from| *from != outage.from);
    let to = phase.to.filter(|to| Some(*to) != outage.to);
    from.into_iter().chain(to).map(Micros::micros).collect()
}

/// The index of the first link that the recording contradicts. A step may share its time with a
/// sample, so the chain may describe the state before or after it.
fn untrue_link(
    run: &Run,
    rejections: &[Rejection],
    chain: &[Condition],
    sampled_at: u64,
) -> Option<usize> {
    let recording = run_data::recording(run).expect("recording was enabled");
    let [before, after] = [sampled_at - 1, sampled_at].map(|at| {
        let state = State { run, recording, rejections, at, sampled_at };
        // A link without a partition is about that of the link before it.
        let mut partition = None;
        chain.iter().enumerate().position(|(index, link)| {
            let own = match link {
                Condition::NoGroupCoordinator { .. }
                | Condition::NoTransactionCoordinator { .. } => {
                    partition = None;
                    chain[index..].iter().find_map(Condition::partition)
                }
                _ => link.partition(),
            };
            partition = own.or(partition);
            !state.shows(link, chain.get(index + 1), partition)
        })
    });
    before.and(after)
}

fn totals_show(condition: &Condition, run: &Run) -> bool {
    let impact = &run.impact;
    let has_loss = |topic: &str| impact.lost.iter().any(|loss| loss.topic == topic);
    match condition {
        Condition::NoCopyLeft { topic } | Condition::DeletedEarly { topic } => has_loss(topic),
        Condition::Unreplicated { .. } => !impact.never_stored.is_empty(),
        Condition::ResumedFromCommit { group } => {
            run.readers.iter().any(|reader| reader.name == *group && reader.redelivered > 0)
        }
        Condition::Resent { client } => {
            run.clients.iter().any(|summary| summary.id == *client && summary.duplicated > 0)
        }
        Condition::Reprocessed { .. } | Condition::Configured { .. } => impact.duplicated > 0,
        Condition::Standalone { .. } | Condition::VoterListsDiffer { .. } => {
            impact.separate_ensembles.len() > 1
        }
        other => panic!("this test does not know {other:?}"),
    }
}

fn is_lost_by(run: &Run, causes: &[&str]) -> bool {
    run.impact.lost.iter().any(|loss| causes.contains(&&*loss.cause))
}

struct State<'r> {
    run: &'r Run,
    rejections: &'r [Rejection],
    recording: &'r Recording,
    at: u64,
    /// Later than `at` if this is the state before the steps at the time of the sample.
    sampled_at: u64,
}

impl State<'_> {
    /// `next` is the following link, and `partition` is the one that the chain is about.
    fn shows(
        &self,
        condition: &Condition,
        next: Option<&Condition>,
        partition: Option<&str>,
    ) -> bool {
        let Self { run, recording, at, .. } = *self;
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
            Condition::FollowerAbsent { follower, .. } if follower.state == Absence::CatchingUp => {
                self.is_absent(follower) && self.leads(&follower.node, stored) != Some(true)
            }
            Condition::FollowerAbsent { follower: node, .. }
            | Condition::AwaitsResponse { broker: node, .. } => self.is_absent(node),
            Condition::UnderMinIsr { in_sync, setting, .. } => {
                // The leader may not know yet that the controller has removed another replica.
                let stored = state.map(|state| state.isr.len());
                setting.value.parse().is_ok_and(|minimum: usize| *in_sync < minimum)
                    && stored.is_some_and(|stored| stored + 1 >= *in_sync)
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
            Condition::SessionAlive { node, .. } => {
                self.is_registered(node) || self.client_state(node).is_some()
            }
            Condition::NoController { controller: Some(node) } => self.is_absent(node),
            Condition::NoController { controller: None } => {
                recording.controller.at(at).is_none_or(Option::is_none)
            }
            // The recording does not count a voter whose disk was replaced.
            Condition::NoQuorum { connected, voters, .. } => ensembles().any(|it| {
                // A leader keeps its role while its voters' disks are stalled.
                (it.leader.is_none() || recording.servers.iter().any(|it| self.has_stall(&it.name)))
                    && it.voters <= *voters
                    && *connected <= it.up
            }),
            Condition::NoQuorumLeader { .. } => ensembles().any(|it| it.leader.is_none()),
            Condition::MemberAbsent { member: node, .. }
            | Condition::OpenTransaction { producer: Some(node), .. } => self.is_absent(node),
            Condition::LeaderNotTimedOut { leader, .. } => {
                // A server that resumes follows until its first input, which the recording omits.
                let has_resumed = recording.servers.iter().any(|it| {
                    use ServerState::{Following, Looking, Paused};
                    let states = Vec::from_iter(it.state.intervals(u64::MAX));
                    states.array_windows().any(|[before, during, after]| {
                        after.0 == at
                            && [before.2, during.2, after.2] == [&Following, &Paused, &Looking]
                    })
                });
                self.is_absent(leader)
                    && (has_resumed || self.has_server_in(ServerState::Following, None))
            }
            Condition::Synchronizing { nodes, .. } => {
                nodes.iter().all(|node| self.has_server_in(ServerState::Synchronizing, Some(node)))
            }
            Condition::Electing { .. } => self.has_server_in(ServerState::Looking, None),
            Condition::OutdatedLeader { leader: former, .. } => leader != Some(former),
            Condition::UnawareOfSuccessor { node } => self.leads(node, stored) == Some(true),
            Condition::AwaitsIsrWrite { leader, .. } => self.leads(leader, stored) == Some(true),
            Condition::AwaitsUncleanElection { .. } => leader.is_none(),
            Condition::PausesBeforeConnecting { client } => self.client_state(client).is_some(),
            Condition::ReadsFromFollower { follower, .. } => leader != Some(follower),
            Condition::FollowerLags { follower, .. } if self.is_stopped(follower) => false,
            Condition::FollowerLags { follower, .. }
                if next == Some(&Condition::UnawareOfSuccessor { node: follower.clone() }) =>
            {
                leader != Some(follower)
            }
            Condition::FollowerBacksOff { follower, .. }
            | Condition::FollowerLags { follower, .. }
            | Condition::Throttled { follower, .. } => self.leads(follower, stored) != Some(true),
            Condition::FormerMember { client, .. }
            | Condition::AwaitsHeartbeat { client, .. }
            | Condition::PollTimedOut { client, .. }
            | Condition::Processing { client, .. }
            | Condition::RecordsExpire { client, .. }
            | Condition::StartedAtEnd { client, .. }
            | Condition::Rejected { client, .. } => {
                self.client_state(client) == Some(ClientState::Running)
            }
            Condition::NoMember { group } => {
                run.readers.iter().any(|reader| reader.is_group && reader.name == *group)
            }
            Condition::Exited { node, error } => {
                let mut failures = run.impact.node_failures.iter();
                failures.any(|it| it.node == *node && it.at.micros() <= at && it.has_error(error))
            }
            Condition::CorruptRecords { follower, .. } => self.has_logged(follower, "corrupt"),
            Condition::Killed { node, .. } => self.has_logged(node, "is killed"),
            Condition::CannotConnect { node, address, .. } => {
                self.has_logged(node, &format!("cannot connect to {address}"))
            }
            Condition::RegistrationFailed { node, error } => {
                self.rejections.iter().any(|it| (&it.0, &it.1) == (node, error) && it.2 <= at)
            }
            Condition::RollWaits { step, status } => self.has_logged(step, status),
            Condition::RecoveringLogs { node } => {
                self.is_absent(&AbsentNode { node: node.clone(), state: Absence::Starting })
            }
            Condition::SessionExpired { node, .. } => {
                let mut sessions = run.impact.expired_sessions.iter();
                sessions.any(|it| it.node == *node && it.at.micros() == self.sampled_at)
            }
            Condition::LeaderLacksRecords { partition, first_offset, last_offset, .. } => {
                let named = recording.partitions.iter().filter(|it| it.name == *partition);
                let mut losses = named.flat_map(|partition| &partition.losses);
                losses.any(|loss| loss.from <= *last_offset && *first_offset < loss.to)
            }
            Condition::Unreplicated { .. } => is_lost_by(run, &["acks=1"]),
            Condition::ElectedUncleanly { .. } => is_lost_by(run, &["unclean-election"]),
            Condition::DiskLostRecords { .. } => {
                is_lost_by(run, &["disk-loss", "last-replica-disk-loss"])
            }
            // The recording has no timers, settings, metadata of clients, groups, transactions,
            // disk usage or later broker ids. `explanations` has an example of each.
            Condition::RequestNotTimedOut { .. }
            | Condition::Configured { .. }
            | Condition::NoKnownBroker { .. }
            | Condition::Rebalancing { .. }
            | Condition::OpenTransaction { .. }
            | Condition::DiskFull { .. }
            | Condition::SaturatedNetwork { .. }
            | Condition::ElectionBlocked { .. }
            | Condition::VoterListsDiffer { .. }
            | Condition::ReliesOnLock { .. }
            | Condition::RecordsDeleted { .. }
            | Condition::OffsetsExpired { .. }
            | Condition::OffsetsDeleted { .. }
            | Condition::LagTolerated { .. }
            | Condition::NoServer { .. }
            | Condition::UnknownBrokerId { .. } => true,
            other => panic!("this test does not know {other:?}"),
        }
    }

    fn is_absent(&self, AbsentNode { node, state }: &AbsentNode) -> bool {
        let Self { recording, at, .. } = *self;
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
            Absence::Down => {
                is(BrokerState::Down, ServerState::Down)
                    || matches!(
                        self.client_state(node),
                        Some(ClientState::Down | ClientState::Ended)
                    )
            }
            Absence::Paused => {
                is(BrokerState::Paused, ServerState::Paused)
                    || self.client_state(node) == Some(ClientState::Paused)
            }
            Absence::Stopping => is(BrokerState::Stopping, ServerState::Down),
            Absence::CatchingUp => is(BrokerState::Serving, ServerState::Down),
            Absence::MovedFor(_) => recording.steps.iter().any(|step| {
                step.at <= at
                    && step.nodes.contains(node)
                    && step.action.to_string().contains("address")
            }),
            Absence::Starting => is(BrokerState::Starting, ServerState::Starting),
            Absence::Unregistered => !self.is_registered(node),
            Absence::StalledDisk => self.has_stall(node),
            Absence::CutOffFrom(other) if other == "ZooKeeper" => {
                let ensembles = recording.ensembles.iter().filter(|it| !it.is_kraft);
                ensembles.flat_map(|it| &it.servers).all(|index| {
                    let server = &recording.servers[*index];
                    let state = Absence::CutOffFrom(server.name.clone());
                    let is_cut = self.is_absent(&AbsentNode { node: node.clone(), state });
                    is_cut || server.state.at(at) != Some(&ServerState::Leading)
                })
            }
            Absence::CutOffFrom(other) => {
                let hosts = [self.host_of(node), self.host_of(other)];
                recording.cuts.iter().any(|cut| {
                    (cut.at..=cut.until).contains(&at)
                        && [[cut.from, cut.to], [cut.to, cut.from]].iter().any(|[a, b]| {
                            hosts[0] == Some(*a) && hosts[1].is_none_or(|host| host == *b)
                        })
                })
            }
            other => panic!("this test does not know {other:?}"),
        }
    }

    fn is_stopped(&self, node: &str) -> bool {
        let states = [Absence::Down, Absence::Paused].into_iter();
        states
            .map(|state| AbsentNode { node: node.to_owned(), state })
            .any(|it| self.is_absent(&it))
    }

    fn has_stall(&self, node: &String) -> bool {
        self.recording.steps.iter().any(|step| {
            step.nodes.contains(node)
                && (step.at..=step.until).contains(&self.at)
                && step.action.to_string().contains("stall")
        })
    }

    fn client_state(&self, name: &str) -> Option<ClientState> {
        let client = self.recording.clients.iter().find(|client| client.name == name)?;
        Some(client.state.at(self.at).copied().unwrap_or(ClientState::Down))
    }

    fn has_server_in(&self, state: ServerState, name: Option<&String>) -> bool {
        let mut servers = self.recording.servers.iter();
        servers.any(|it| {
            name.is_none_or(|name| it.name == *name) && it.state.at(self.at) == Some(&state)
        })
    }

    /// Whether a broker believes that it leads the partition; `None` if it has no role.
    fn leads(&self, node: &str, stored: Option<(&Partition, &PartitionState)>) -> Option<bool> {
        let mut replicas = stored?.0.replicas.iter();
        let replica = replicas.find(|it| self.recording.brokers[it.broker].name == node)?;
        replica.role.at(self.at)?.map(|(is_leader, _)| is_leader)
    }

    fn has_logged(&self, node: &str, text: &str) -> bool {
        run_data::timeline(self.run).iter().any(|entry| {
            entry.at <= self.at && entry.node == node && entry.message.to_string().contains(text)
        })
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

    /// `None` for an admin tool, which is not recorded.
    fn host_of(&self, node: &str) -> Option<u32> {
        let Recording { brokers, servers, clients, .. } = self.recording;
        let mut hosts = brokers
            .iter()
            .map(|it| (&it.name, it.host))
            .chain(servers.iter().map(|it| (&it.name, it.host)))
            .chain(clients.iter().map(|it| (&it.name, it.host)));
        hosts.find(|(name, _)| *name == node).map(|(_, host)| host)
    }
}
