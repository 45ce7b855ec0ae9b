//! The moving picture is true: the messages, counts and timeouts that are read off the wire and out
//! of the nodes agree with the history, which only knows their events.

use lessons::playground::{Fork, Playground};
use machine::Instant;
use report::recording;
use report::story::{ServerState, Story};
use report::traffic::{CountdownKind, Message, MessageKind, Purpose, Traffic};
use runner::{RunObserver, TrafficWindow};
use tests::seeds_or;

/// The leader of the quorum is cut off, and later that of the partition is killed.
fn stories() -> Vec<Story> {
    let mut stories = Vec::new();
    for (servers, release, leader) in [
        ("zookeeper", "2.5", "zk.leader"),
        ("controllers", "3.9", "controller"),
        ("controllers", "4.4", "controller"),
    ] {
        let source = format!(
            r#"name = "traffic"
            duration = "70s"
            cluster = {{ {servers} = 3, brokers = 3, kafka-version = "{release}", topics = [
              {{ name = "orders", replication-factor = 3 }},
            ] }}
            clients = [{{ id = "shop", produce = {{ topic = "orders", rate = "3/s", records = 2 }} }}]
            timeline.steps = [
              {{ at = "10s", do = "isolate", nodes = "{leader}", for = "20s" }},
              {{ at = "40s", do = "kill", nodes = "leader(orders-0)" }},
            ]"#
        );
        let playground = Playground::of_scenario(&source, "traffic").expect("it is valid");
        for seed in seeds_or(1..=2) {
            let run = |traffic| {
                let mut observer =
                    RunObserver { records_story: true, traffic, ..Default::default() };
                playground.run(&Fork::default(), seed, &mut observer).expect("it runs").0
            };
            let recorded = run(Some(TrafficWindow::complete(Instant::ZERO)));
            assert_eq!(recorded.fingerprint, run(None).fingerprint, "watching changes nothing");
            stories.push(recording::story(&recorded).expect("it was recorded").clone());
        }
    }
    stories
}

fn of_kind(traffic: &Traffic, kind: MessageKind) -> impl Iterator<Item = &Message> {
    traffic.messages.iter().filter(move |it| traffic.types[it.message_type].kind == kind)
}

fn node(traffic: &Traffic, name: &str) -> u32 {
    traffic.nodes.iter().position(|it| it == name).expect("it is a node") as u32
}

#[test]
fn the_traffic_agrees_with_the_history() {
    for story in stories() {
        let traffic = story.traffic.as_ref().expect("it was recorded");
        assert_eq!(traffic.until, story.end);
        records_are_acknowledged_by_messages(&story, traffic);
        leaders_have_counted_a_majority(&story, traffic);
        nothing_passes_a_cut(&story, traffic);
        a_session_ends_when_its_timer_does(&story, traffic);
    }
}

fn records_are_acknowledged_by_messages(story: &Story, traffic: &Traffic) {
    let shop = node(traffic, "shop");
    let written = of_kind(traffic, MessageKind::Written).filter(|it| it.to == shop);
    let arrivals: Vec<u64> = written.filter_map(|it| it.arrived).collect();
    for (count, at) in (1..).zip(&arrivals) {
        let acknowledged = story.clients[0].done.at(&story.samples, *at);
        assert!(acknowledged >= 2 * count, "{acknowledged} records at {at} µs");
        assert!(story.clients[0].done.at(&story.samples, at - 1) < acknowledged);
    }
    let sent: i64 = of_kind(traffic, MessageKind::Produce).filter_map(|it| it.number).sum();
    assert!(arrivals.len() > 100 && sent >= story.clients[0].done.last());
}

fn leaders_have_counted_a_majority(story: &Story, traffic: &Traffic) {
    let mut elections = 0;
    for server in &story.servers {
        let own = node(traffic, &server.name);
        let terms = server.state.intervals(story.end).filter(|it| *it.2 == ServerState::Leading);
        for (elected, ..) in terms {
            elections += 1;
            let epoch = server.epoch.at(elected).map(|epoch| i64::from(*epoch));
            let mut votes = of_kind(traffic, MessageKind::Yes).filter(|it| it.to == own);
            let mut tallies = traffic.tallies.iter().filter(|it| it.0 == own && it.1 <= elected);
            let last =
                tallies.rfind(|it| it.2.is_some()).and_then(|it| it.2).expect("it has stood");
            assert_eq!(last.candidate, server.id as i64);
            if story.is_kraft {
                // With the deciding vote it leads, and counts no more.
                assert_eq!((last.votes, last.is_pre_vote), (1, false));
                assert!(
                    votes
                        .any(|it| it.number == epoch && it.arrived.is_some_and(|at| at <= elected))
                );
            } else {
                assert!(last.votes >= 2, "{last:?}");
            }
        }
    }
    assert!(elections >= 2);
}

fn nothing_passes_a_cut(story: &Story, traffic: &Traffic) {
    let step = &story.steps[0];
    let isolated = node(traffic, &step.nodes[0]);
    let mut lost = 0;
    for message in &traffic.messages {
        let is_cut = [message.from, message.to].contains(&isolated)
            && (step.at..step.until).contains(&message.sent);
        assert_eq!(message.meets_cut, is_cut, "{message:?}");
        assert!(!is_cut || message.arrived.is_none_or(|at| at >= step.until), "{message:?}");
        lost +=
            usize::from(is_cut && traffic.types[message.message_type].purpose != Purpose::Other);
    }
    assert!(lost > 0);
}

fn a_session_ends_when_its_timer_does(story: &Story, traffic: &Traffic) {
    let name = &story.steps.last().expect("there are steps").nodes[0];
    let broker = story.brokers.iter().find(|it| it.name == *name).expect("it is a broker");
    let (ended, _, is_registered) = broker.registered.intervals(story.end).last().expect("it was");
    let mut timers = traffic.countdowns.iter();
    let timer =
        timers.rfind(|it| it.subject == node(traffic, name) && it.kind == CountdownKind::Session);
    let deadline = timer.expect("it has had a session").deadline;
    // Kafka 4 looks for expired sessions eight times in each timeout.
    assert!(
        !is_registered && (deadline - 20_000..deadline + 1_200_000).contains(&ended),
        "{ended} {deadline}"
    );
}
