//! Verifies the majorities that the web UI draws. The recorder never counts their members, so the
//! properties of a quorum are an independent oracle.

use lessons::playground::{Fork, Playground};
use machine::Instant;
use report::recording::{ClientStatus, Majority, MajorityKind, Recording, VoterSubset};
use report::run_data;
use runner::{RunObserver, TrafficWindow};
use tests::seeds_or;

fn record(scenario: &str, seed: u64) -> Recording {
    let source = format!("name = \"majorities\"\nduration = \"60s\"\n{scenario}");
    let playground = Playground::of_scenario(&source, "majorities").expect("the scenario is valid");
    let traffic = Some(TrafficWindow::complete(Instant::ZERO));
    let mut observer = RunObserver { builds_recording: true, traffic, ..Default::default() };
    let (run, _) = playground.run(&Fork::default(), seed, &mut observer).expect("it runs");
    run_data::recording(&run).expect("recording was enabled").clone()
}

fn is_majority(subset: &VoterSubset) -> bool {
    2 * subset.members.len() > subset.voters.len()
}

fn intersect(a: &Majority, b: &Majority) -> bool {
    a.subset.members.iter().any(|member| b.subset.members.contains(member))
}

#[test]
fn the_majorities_of_correct_servers_intersect() {
    let zookeeper = r#"cluster.zookeeper = 5
        clients = [{ id = "app", write = { path = "/app", every = "1s" } }]
        timeline.steps = [{ at = "8s", do = "isolate", nodes = "zk.leader" }]"#;
    let kraft = r#"cluster = { controllers = 5, brokers = 1 }
        timeline.steps = [{ at = "8s", do = "isolate", nodes = "controller.leader" }]"#;
    // With this seed, ZooKeeper's first election splits the votes, and the next one starts only
    // after `initLimit`.
    let split_vote = 1_799_090_913;
    for scenario in [zookeeper, kraft] {
        for seed in seeds_or(1..=1).chain([split_vote]) {
            let Recording { majorities, servers, steps, .. } = record(scenario, seed);
            for majority in &majorities {
                assert!(is_majority(&majority.subset), "{majority:?}");
                assert!(majorities.iter().all(|other| intersect(majority, other)));
            }

            let fault = &steps[0];
            let isolated = servers.iter().position(|server| server.name == fault.nodes[0]);
            let isolated = isolated.expect("a server is isolated");
            for kind in [MajorityKind::Election, MajorityKind::Commit] {
                let last = majorities.iter().rfind(|majority| majority.kind == kind);
                assert!(!last.expect("there is a leader").subset.members.contains(&isolated));
            }
            for (at, count) in [(fault.at - 1, 5), (fault.at, 1)] {
                let supporters = servers[isolated].supporters.at(at).cloned().flatten();
                assert_eq!(supporters.expect("the server leads").members.len(), count);
            }
        }
    }
}

#[test]
fn a_majority_is_counted_among_the_voters_of_its_time() {
    let scenario = r#"cluster = { controllers = 3, brokers = 1, voters = "dynamic" }
        timeline.steps = [
          { id = "out", at = "10s", do = "remove-voter", nodes = "any 1 of controller.followers" },
          { at = "20s", do = "add-voter", nodes = "victims(out)" },
        ]"#;
    let mut sizes = Vec::new();
    for majority in record(scenario, 1).majorities {
        assert!(is_majority(&majority.subset), "{majority:?}");
        sizes.push(majority.subset.voters.len());
    }
    sizes.dedup();
    assert!(sizes.ends_with(&[3, 2, 3]), "{sizes:?}");
}

#[test]
fn two_halves_are_disjoint() {
    let scenario = r#"cluster.zookeeper = 4
        cluster.zookeeper-mechanisms.injected-bugs = ["half-is-quorum"]
        timeline.steps = [
          { at = "0s", do = "partition", from = "zk-1, zk-2", to = "zk-3, zk-4" },
        ]"#;
    let majorities = record(scenario, 1).majorities;
    assert!(majorities.iter().any(|other| !intersect(&majorities[0], other)), "{majorities:?}");
    assert!(majorities.iter().all(|majority| !is_majority(&majority.subset)));
}

#[test]
fn a_paused_client_still_believes_that_it_holds_the_lock() {
    let scenario = r#"cluster.zookeeper = 1
        clients = [
          { id = "old", lock = { path = "/lock", queued = true }, session-timeout = "6s" },
          { id = "new", lock = { path = "/lock", queued = true }, start = "4s" },
        ]
        timeline.steps = [{ at = "5s", do = "pause", nodes = "old" }]"#;
    for (token, client) in (0..).zip(record(scenario, 1).clients) {
        let status = ClientStatus::HoldsLock { token: Some(token) };
        assert_eq!(client.status.at(25_000_000), Some(&Some(status)));
    }
}
