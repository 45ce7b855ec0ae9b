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
async fn api_versions(net: &Net, broker: &str) -> io::Result<u32> {
    // Length, API key 18 (`ApiVersions`), version 0, correlation id 7, no client id.
    const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 255, 255];
    let mut stream = net.connect(broker).await?;
    stream.write_all(&REQUEST).await?;
    let length = stream.read_u32().await?;
    let mut response = vec![0; usize::try_from(length).expect("the length fits in usize")];
    stream.read_exact(&mut response).await?;
    Ok(length)
}

/// Connects to the first broker every second and logs when the result changes.
async fn watch(net: Net) {
    let mut was_up = None;
    loop {
        let timeout = Duration::from_secs(3);
        let response = time::timeout(timeout, api_versions(&net, "kafka-1:9092")).await;
        let is_up = response.is_ok_and(|response| response.is_ok());
        if was_up != Some(is_up) {
            net.log(if is_up { "kafka-1 responds" } else { "kafka-1 does not respond" });
            was_up = Some(is_up);
        }
        time::sleep(Duration::from_secs(1)).await;
    }
}

/// A scenario with a broker restart and a network partition.
fn intermittent_broker() -> Builder {
    Scenario::builder("comes-and-goes")
        .duration(secs(60))
        .guest("watcher")
        .cluster(cluster().zookeepers(1).brokers(1))
        .step(kill("kafka-1").at(secs(10)..=secs(12)).lasting(secs(20)))
        .step(partition("watcher", "kafka-1").at(secs(40)).lasting(secs(5)))
}

/// The log lines of the guests, with their times.
fn log_of(run: &Run) -> String {
    let lines = run.timeline();
    let guest_lines = lines.lines().filter(|line| {
        (line.contains(" watcher ") || line.contains(" shop ")) && !line.contains('!')
    });
    let columns = guest_lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    columns.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_guest_observes_broker_failures_and_partitions() -> Result<(), rehearsal::ScenarioError> {
    let scenario = intermittent_broker().build()?.guest("watcher", watch);
    let runs = scenario.clone().seeds(1..=2).assert_holds();
    insta::assert_snapshot!(log_of(&runs[0]), @"
    2.085 s watcher kafka-1 responds
    11.103 s watcher kafka-1 does not respond
    35.301 s watcher kafka-1 responds
    43.310 s watcher kafka-1 does not respond
    45.312 s watcher kafka-1 responds
    ");
    let again = scenario.seeds(1..=2).assert_holds();
    let fingerprints =
        |runs: &[Run]| runs.iter().map(|run| run.fingerprint.clone()).collect::<Vec<_>>();
    assert_eq!(fingerprints(&runs), fingerprints(&again), "the same seeds replay the same runs");
    assert_ne!(runs[0].fingerprint, runs[1].fingerprint, "different seeds give different runs");
    Ok(())
}

/// Counts how often it was started and logs a line every second.
fn shop(
    starts: Arc<AtomicU32>,
) -> impl Fn(Net) -> std::pin::Pin<Box<dyn Future<Output = ()> + Send>> {
    move |net| {
        let incarnation = starts.fetch_add(1, Ordering::Relaxed) + 1;
        Box::pin(async move {
            for beat in 1.. {
                net.log(format!("beat {beat} of process {incarnation}"));
                time::sleep(Duration::from_secs(1)).await;
            }
        })
    }
}

#[test]
fn a_guest_is_killed_and_paused_with_its_node() -> Result<(), rehearsal::ScenarioError> {
    let starts = Arc::new(AtomicU32::new(0));
    let built = Scenario::builder("kill-a-guest")
        .duration(secs(12))
        .guest("shop")
        .cluster(cluster().zookeepers(1))
        .step(kill("shop").at(millis(2500)).lasting(secs(2)))
        .step(pause("shop").at(millis(6200)).lasting(secs(3)));
    let scenario = built.build()?.guest("shop", shop(Arc::clone(&starts)));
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
    assert_eq!(starts.load(Ordering::Relaxed), 2);
    Ok(())
}

#[test]
fn a_guest_error_or_panic_fails_the_run() -> Result<(), rehearsal::ScenarioError> {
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
    let run = failure.run().expect("the scenario ran");
    assert_eq!(run.verdict, Verdict::Fail);
    let messages: Vec<_> =
        run.violations.iter().map(|violation| violation.message.as_str()).collect();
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
    let run = failure.run().expect("the scenario ran");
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
    let results = Arc::clone(&seen);
    let watcher = move |net: Net| {
        let results = Arc::clone(&results);
        async move {
            let response = api_versions(&net, &net.brokers()[0]).await;
            results
                .lock()
                .expect("the mutex is not poisoned")
                .push(response.map_err(|error| error.kind()));
        }
    };
    let scenario = intermittent_broker().build()?.guest("watcher", watcher);
    let mut sim = scenario.start(1)?;
    sim.step_until(|state| state.registered_brokers() == ["kafka-1"])?;
    assert!(
        seen.lock().expect("the mutex is not poisoned").is_empty(),
        "guests start after the brokers"
    );
    sim.run_for(Duration::from_secs(5));
    assert!(matches!(seen.lock().expect("the mutex is not poisoned")[..], [Ok(_)]));
    sim.kill("kafka-1");
    sim.kill("watcher");
    sim.start("watcher");
    sim.run_for(Duration::from_secs(1));
    let refused = Err(io::ErrorKind::ConnectionRefused);
    assert_eq!(seen.lock().expect("the mutex is not poisoned").last(), Some(&refused));
    Ok(())
}
