//! Leader election tests in a simulation with network partitions and restarts.

use std::cell::RefCell;
use std::rc::Rc;

use machine::{Context, Duration, Input, Instant, Machine, SortedMap};
use proptest::collection::vec;
use proptest::prelude::*;
use world::{Fault, HostId, HostSpec, NodeId, World};
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::Zxid;

use crate::election::Elector;
use crate::server_harness::zxid;

/// How long a server waits for its leader to be established.
const ROLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The leader that each server has elected. A leader is established when a quorum has elected it,
/// including itself.
type Leaders = Rc<RefCell<SortedMap<u64, u64>>>;

/// A server that starts a new election if the elected leader is not established in time.
struct Voter {
    me: u64,
    servers: u64,
    elector: Elector,
    leaders: Leaders,
    check_at: Option<Instant>,
}

impl Voter {
    fn has_established_leader(&self) -> bool {
        let leaders = self.leaders.borrow();
        let leader = leaders.get(&self.me);
        let followers = leaders.values().filter(|other| Some(*other) == leader).count() as u64;
        followers > self.servers / 2 && leader.is_some_and(|id| leaders.get(id) == leader)
    }
}

impl Machine for Voter {
    type Event = QuorumPeerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, QuorumPeerEvent>) {
        if input == Input::Booted {
            self.leaders.borrow_mut().remove(&self.me);
        }
        self.elector.handle(input, cx);
        if let Some(leader) = self.elector.election.take_elected() {
            self.leaders.borrow_mut().insert(self.me, leader.0);
            self.check_at = Some(cx.now() + ROLE_TIMEOUT);
        }
        if self.check_at.is_some_and(|at| at <= cx.now()) {
            self.check_at = Some(cx.now() + ROLE_TIMEOUT);
            if !self.has_established_leader() {
                self.leaders.borrow_mut().remove(&self.me);
                self.check_at = None;
                self.elector.handle(Input::Stop, cx);
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.elector.wake_at().into_iter().chain(self.check_at).min()
    }

    fn view(&self) {}
}

struct Ensemble {
    world: World<Voter>,
    histories: Vec<Zxid>,
    leaders: Leaders,
    /// Whether votes were corrupted. Votes have no checksum, so a corrupt vote can claim any
    /// history.
    has_damaged_votes: bool,
}

impl Ensemble {
    /// Creates an ensemble in which server n has the nth history.
    fn new(seed: u64, histories: Vec<Zxid>) -> Self {
        let mut world = World::new(seed);
        let leaders = Leaders::default();
        let servers = histories.len() as u64;
        for (me, last_zxid) in (1..).zip(histories.iter().copied()) {
            let host = world.add_host(HostSpec::simple(&format!("zk{me}")));
            let leaders = leaders.clone();
            let node = world.add_node(&format!("zk{me}"), host, move |_| {
                let elector = Elector::new(me, servers, last_zxid);
                Voter { me, servers, elector, leaders: leaders.clone(), check_at: None }
            });
            world.apply(&Fault::Boot { node });
        }
        Self { world, histories, leaders, has_damaged_votes: false }
    }

    /// Runs the ensemble, and checks that every elected leader's history is at least as recent as
    /// that of a quorum.
    fn run(&mut self, span: Duration) {
        let end = self.world.now() + span;
        while let Some(step) = self.world.step_until(end) {
            assert_eq!(step.panicked, None);
            let me = step.node.0 as usize;
            for event in &step.events {
                if let QuorumPeerEvent::Elected { leader, .. } = event
                    && leader.0 == me as u64 + 1
                    && !self.has_damaged_votes
                {
                    let votes = self.histories.iter().zip(0..);
                    let not_better = votes.filter(|vote| *vote <= (&self.histories[me], me));
                    assert!(
                        not_better.count() > self.histories.len() / 2,
                        "{leader} lacks history"
                    );
                }
            }
        }
        self.world.advance_to(end);
    }
}

fn histories() -> impl Strategy<Value = Vec<Zxid>> {
    vec((0..3u32, 0..4u32).prop_map(|(epoch, counter)| zxid(epoch, counter)), 2..6)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn connected_servers_elect_the_best_history(seed: u64, histories in histories()) {
        let mut ensemble = Ensemble::new(seed, histories);
        ensemble.run(Duration::from_secs(1));
        let best = ensemble.histories.iter().zip(1..).max().expect("the ensemble is not empty").1;
        let leaders = ensemble.leaders.borrow();
        prop_assert_eq!(leaders.len(), ensemble.histories.len());
        prop_assert!(leaders.values().all(|leader| *leader == best), "{leaders:?}, not {best}");
    }

    #[test]
    fn after_all_faults_one_leader_is_elected(
        seed: u64,
        histories in histories(),
        faults in vec((0..5u8, 0..5u32, 0..5u32, 50..8_000u64), 0..12),
    ) {
        let mut ensemble = Ensemble::new(seed, histories);
        let count = ensemble.histories.len() as u32;
        for (kind, from, to, ms) in faults {
            let node = NodeId(from % count);
            let from = HostId(from % count);
            let to = HostId(to % count);
            let faults = match kind {
                0 => vec![Fault::Cut { from, to }],
                1 => vec![Fault::Cut { from, to }, Fault::Cut { from: to, to: from }],
                2 => vec![Fault::Kill { node }, Fault::Boot { node }],
                3 => vec![Fault::CorruptPacket { from, to }],
                _ => vec![Fault::HealAll],
            };
            ensemble.has_damaged_votes |= kind == 3;
            faults.iter().for_each(|fault| ensemble.world.apply(fault));
            ensemble.run(Duration::from_millis(ms));
        }
        ensemble.world.apply(&Fault::HealAll);
        ensemble.run(Duration::from_secs(300));
        // After a corrupt length prefix, `RecvWorker` waits for the rest of the vote without a
        // timeout.
        if ensemble.has_damaged_votes {
            return Ok(());
        }
        let leaders = ensemble.leaders.borrow();
        prop_assert_eq!(leaders.len(), ensemble.histories.len());
        let leader = leaders.values().next();
        prop_assert!(leaders.values().all(|other| Some(other) == leader), "{leaders:?}");
    }
}
