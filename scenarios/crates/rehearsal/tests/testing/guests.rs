//! Guest programs in the simulated network.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rehearsal::build::*;
use rehearsal::guest::{Net, time};
use rehearsal::{Run, Scenario, Verdict};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Sends an `ApiVersions` request and reads the response.
async fn ask(net: &Net, broker: &str) -> io::Result<u32> {
    // Length, API key 18 (`ApiVersions`), version 0, correlation id 7, no client id.
    const QUESTION: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 255, 255];
    let mut stream = net.connect(broker).await?;
    stream.write_all(&QUESTION).await?;
    let length = stream.read_u32().await?;
    let mut answer = vec![0; usize::try_from(length).expect("a small answer")];
    stream.read_exact(&mut answer).await?;
    Ok(length)
}

/// Connects to the first broker every second and logs when the result changes.
async fn watch(net: Net) {
    let mut was_there = None;
    loop {
        let patience = Duration::from_secs(3);
        let answer = time::timeout(patience, ask(&net, "kafka-1:9092")).await;
        let is_there = answer.is_ok_and(|answer| answer.is_ok());
        if was_there != Some(is_there) {
            net.log(if is_there { "kafka-1 answers" } else { "kafka-1 does not answer" });
            was_there = Some(is_there);
        }
        time::sleep(Duration::from_secs(1)).await;
    }
}

/// A scenario in which a broker is restarted and a network link is cut.
fn comes_and_goes() -> Builder {
    Scenario::builder("comes-and-goes")
        .duration(secs(60))
        .guest("watcher")
        .cluster(cluster().zookeepers(1).brokers(1))
        .step(kill("kafka-1").at(secs(10)..=secs(12)).lasting(secs(20)))
        .step(cut("watcher", "kafka-1").at(secs(40)).lasting(secs(5)))
}

/// The log lines of the guests, with their times.
fn log_of(run: &Run) -> String {
    let lines = run.timeline();
    let of_guests = lines.lines().filter(|line| {
        (line.contains(" watcher ") || line.contains(" shop ")) && !line.contains('!')
    });
    let columns = of_guests.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    columns.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_guest_sees_what_clients_see() -> Result<(), rehearsal::ScenarioError> {
    let scenario = comes_and_goes().build()?.guest("watcher", watch);
    let runs = scenario.clone().seeds(1..=2).assert_holds();
    insta::assert_snapshot!(log_of(&runs[0]), @"
    2.085 s watcher kafka-1 answers
    11.103 s watcher kafka-1 does not answer
    35.301 s watcher kafka-1 answers
    43.310 s watcher kafka-1 does not answer
    45.312 s watcher kafka-1 answers
    ");
    let again = scenario.seeds(1..=2).assert_holds();
    let prints = |runs: &[Run]| runs.iter().map(|run| run.fingerprint.clone()).collect::<Vec<_>>();
    assert_eq!(prints(&runs), prints(&again), "the same seeds, the same runs");
    assert_ne!(runs[0].fingerprint, runs[1].fingerprint, "another seed, another run");
    Ok(())
}

/// Counts how often it was started and logs a line every second.
fn shop(
    lives: Arc<AtomicU32>,
) -> impl Fn(Net) -> std::pin::Pin<Box<dyn Future<Output = ()> + Send>> {
    move |net| {
        let life = lives.fetch_add(1, Ordering::Relaxed) + 1;
        Box::pin(async move {
            for beat in 1.. {
                net.log(format!("beat {beat} of process {life}"));
                time::sleep(Duration::from_secs(1)).await;
            }
        })
    }
}

#[test]
fn a_guest_follows_its_node() -> Result<(), rehearsal::ScenarioError> {
    let lives = Arc::new(AtomicU32::new(0));
    let built = Scenario::builder("kill-a-guest")
        .duration(secs(12))
        .guest("shop")
        .cluster(cluster().zookeepers(1))
        .step(kill("shop").at(millis(2500)).lasting(secs(2)))
        .step(pause("shop").at(millis(6200)).lasting(secs(3)));
    let scenario = built.build()?.guest("shop", shop(Arc::clone(&lives)));
    let run = &scenario.seed(1).run()?[0];
    insta::assert_snapshot!(log_of(run), @"
    0.000 s shop beat 1 of process 1
    1.000 s shop beat 2 of process 1
    2.000 s shop beat 3 of process 1
    4.500 s shop beat 1 of process 2
    5.500 s shop beat 2 of process 2
    9.200 s shop beat 3 of process 2
    10.200 s shop beat 4 of process 2
    11.200 s shop beat 5 of process 2
    ");
    assert_eq!(lives.load(Ordering::Relaxed), 2);
    Ok(())
}

#[test]
fn a_guest_that_fails_or_panics_breaks_the_run() -> Result<(), rehearsal::ScenarioError> {
    let built = Scenario::builder("guests-fail").duration(secs(5)).cluster(cluster().zookeepers(1));
    let fails = |_: Net| async {
        time::sleep(Duration::from_secs(1)).await;
        Err::<(), _>("an order has no invoice")
    };
    let panics = |net: Net| async move {
        time::sleep(Duration::from_secs(2)).await;
        assert_eq!(net.brokers().len(), 3, "brokers");
    };
    let ends = |net: Net| async move { assert_eq!(net.zookeeper(), "zk-1:2181") };
    let scenario = built.build()?.guest("a", fails).guest("b", panics).guest("c", ends);
    let failure = scenario.holds().expect_err("two guests fail");
    let run = failure.run().expect("it has run");
    assert_eq!(run.verdict, Verdict::Fail);
    let messages: Vec<_> = run.violations.iter().map(|one| one.message.as_str()).collect();
    assert_eq!(messages[0], "a: an order has no invoice");
    assert!(messages[1].starts_with("b: panicked: assertion"), "{messages:?}");
    assert_eq!(messages.len(), 2);
    Ok(())
}

#[test]
fn a_missing_result_is_inconclusive() -> Result<(), rehearsal::ScenarioError> {
    let built = Scenario::builder("too-late").duration(secs(5)).cluster(cluster().zookeepers(1));
    let late = |_: Net| async {
        time::sleep(Duration::from_secs(6)).await;
        Ok::<(), io::Error>(())
    };
    let failure = built.build()?.guest("auditor", late).holds().expect_err("5 s are not enough");
    assert!(!failure.is_broken());
    let run = failure.run().expect("it has run");
    assert_eq!(run.verdict, Verdict::Inconclusive);
    assert!(
        run.inconclusive_reasons[0].message.contains("`auditor`"),
        "{:?}",
        run.inconclusive_reasons
    );
    Ok(())
}

#[test]
fn a_test_controls_a_run_with_guests() -> Result<(), Box<dyn std::error::Error>> {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let notes = Arc::clone(&seen);
    let watcher = move |net: Net| {
        let notes = Arc::clone(&notes);
        async move {
            let answer = ask(&net, &net.brokers()[0]).await;
            notes.lock().expect("guests take turns").push(answer.map_err(|error| error.kind()));
        }
    };
    let scenario = comes_and_goes().build()?.guest("watcher", watcher);
    let mut sim = scenario.start(1)?;
    sim.step_until(|state| state.registered_brokers() == [1])?;
    assert!(seen.lock().expect("nobody else").is_empty(), "guests come after the brokers");
    sim.run_for(Duration::from_secs(5));
    assert!(matches!(seen.lock().expect("nobody else")[..], [Ok(_)]));
    sim.kill("kafka-1");
    sim.kill("watcher");
    sim.restart("watcher");
    sim.run_for(Duration::from_secs(1));
    let refused = Err(io::ErrorKind::ConnectionRefused);
    assert_eq!(seen.lock().expect("nobody else").last(), Some(&refused));
    Ok(())
}
