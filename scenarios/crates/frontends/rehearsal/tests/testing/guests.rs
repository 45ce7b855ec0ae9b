//! Guests as nodes: their processes, their failures and their determinism.

use std::collections::HashSet;
use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, SystemTime};

use rehearsal::build::*;
use rehearsal::guest::{self, Shared, always, fs, now, reached, signal, task, time};
use rehearsal::{FailureKind, Scenario, ScenarioError, Verdict};

use crate::holds::assert_has;

pub fn without_cluster() -> Builder {
    Scenario::builder("guests").duration(secs(20))
}

/// The message of the failure, on one line.
#[track_caller]
pub fn failure_of(builder: Builder) -> String {
    let failure = builder.build().expect("a valid scenario").holds().expect_err("a guest fails");
    Vec::from_iter(format!("{failure:#}").split_whitespace()).join(" ")
}

#[test]
fn all_tasks_are_killed_and_paused_with_their_node() -> Result<(), ScenarioError> {
    const BEATS: Shared<Vec<(u32, u128)>> = Shared::new("beats");
    async fn beat() {
        for number in 1..=u32::MAX {
            BEATS.with(|beats| beats.push((number, now().as_millis())));
            time::sleep(secs(2)).await;
        }
    }
    without_cluster()
        .duration(secs(12))
        .guest_server("a", || async { drop(task::spawn(beat())) })
        .step(kill("a").at(millis(2500)).lasting(secs(2)))
        .step(pause("a").at(millis(6200)).lasting(secs(3)))
        .final_check(|| {
            let beats = BEATS.with(std::mem::take);
            assert_eq!(beats, [(1, 0), (2, 2000), (1, 4500), (2, 9200), (3, 11200)]);
        })
        .build()?
        .assert_holds();
    Ok(())
}

#[test]
fn only_a_graceful_stop_runs_destructors_with_any_effect() -> Result<(), ScenarioError> {
    const FLUSHES: Shared<u32> = Shared::new("flushes");
    struct Flush;
    impl Drop for Flush {
        fn drop(&mut self) {
            FLUSHES.with(|flushes| *flushes += 1);
        }
    }
    async fn server() -> std::io::Result<()> {
        let _flush = Flush;
        fs::write("lock", "").await?;
        signal::ctrl_c().await?;
        time::sleep(secs(2)).await;
        Ok(())
    }
    for (step, flushes) in [(stop("a"), 1), (kill("a"), 0), (power_loss("a"), 0)] {
        without_cluster()
            .guest_server("a", server)
            .step(step.at(secs(1)).lasting(secs(1)))
            .expect(finally("a is up"))
            .final_check(move || FLUSHES.with(|count| assert_eq!(*count, flushes)))
            .build()?
            .assert_holds();
    }
    Ok(())
}

#[test]
fn every_kind_of_failure_is_a_violation_with_a_seed() {
    let base = without_cluster;
    let in_task = || async { drop(task::spawn(async { panic!("in a task") })) };
    for (builder, expected) in [
        (base().guest_server("a", in_task), "a panicked: in a task (scenarios/"),
        (base().guest_server("a", || async { assert_eq!(guest::name(), "b") }), "a panicked: "),
        (base().guest_server("a", || async { Err("no invoice") }), "an error: no invoice"),
        (base().guest_server("a", || async { always(false, "paid") }), "a violated `paid`"),
        (base().guest_client("a", pending::<()>), "a did not finish"),
        (
            base().guest_client("a", || async {
                loop {
                    drop(fs::File::open("lock").await);
                    time::sleep(secs(1)).await;
                }
            }),
            "a open /lock: failed: No such file",
        ),
        (base().guest_server("a", || async {}).final_check(|| always(false, "paid")), "`paid`"),
        (base().guest_server("a", || async {}).final_check(|| Err("odd")), "check failed: odd"),
    ] {
        let replay = "REHEARSAL_SEED=1 cargo test guests::every";
        assert_has(&failure_of(builder), &["FAIL guests seed 1", expected, replay]);
    }
}

#[test]
fn tokio_runs_unmodified() -> Result<(), ScenarioError> {
    async fn client() -> Result<(), task::JoinError> {
        let started = time::Instant::now();
        let mut tasks = task::JoinSet::new();
        for number in [3, 1, 2] {
            tasks.spawn(async move {
                time::sleep(secs(number)).await;
                task::spawn_blocking(move || number).await.expect("the closure does not panic")
            });
        }
        assert_eq!(tasks.join_all().await, [1, 2, 3]);
        task::LocalSet::new().run_until(async { task::spawn_local(async {}).await }).await?;
        assert!(time::timeout(Duration::MAX, time::sleep(secs(1))).await.is_ok());
        assert!(time::timeout_at(started + secs(5), pending::<()>()).await.is_err());
        assert_eq!(started.elapsed().as_millis(), 5_000);
        Ok(())
    }
    let builder = without_cluster().guest_client("a", client);
    builder.step(kill("a").at(secs(6)).lasting(secs(1))).build()?.seeds(1..=3).assert_holds();
    Ok(())
}

#[test]
fn the_order_of_tasks_varies_with_the_seed() -> Result<(), ScenarioError> {
    async fn client() -> std::io::Result<()> {
        let listener = guest::net::TcpListener::bind("0.0.0.0:1").await?;
        let mut tasks = task::JoinSet::new();
        for point in ["first task won", "second task won"] {
            let mut stream = guest::net::TcpStream::connect(listener.local_addr()?).await?;
            tasks.spawn(async move {
                time::sleep_until(time::Instant::now() + secs(1) - now()).await;
                tokio::io::AsyncWriteExt::write_u8(&mut stream, 0).await.map(|()| point)
            });
        }
        reached(tasks.join_all().await.remove(0)?);
        Ok(())
    }
    let builder = without_cluster().guest_client("a", client);
    let builder = builder.expect(sometimes("first task won")).expect(sometimes("second task won"));
    builder.build()?.seeds(1..=40).assert_holds();
    Ok(())
}

#[test]
fn what_was_not_tested_does_not_pass() -> Result<(), ScenarioError> {
    let idle = without_cluster().guest_server("a", || async { reached("start") });
    idle.clone().expect(sometimes("start")).build()?.assert_holds();
    assert_has(&failure_of(idle.clone().expect(sometimes("end"))), &["INCONCLUSIVE", "`end`"]);

    let skewed = idle.clone().step(clock_jump("a", secs(5)).at(secs(1)));
    assert_has(&failure_of(skewed), &["INCONCLUSIVE", "wall_clock"]);

    for fault in [fail_writes("a"), power_loss("a")] {
        let diskless = idle.clone().step(fault.at(secs(1)));
        assert_has(&failure_of(diskless), &["INCONCLUSIVE", "`guest::fs`"]);
    }
    assert_has(&failure_of(idle.clone().expect(recovers_within(secs(5)))), &["cannot tell"]);

    let without_code = Scenario::parse(&idle.build()?.to_toml())?;
    assert_eq!(without_code.run_unchecked()?[0].verdict, Verdict::Inconclusive);

    let brief = idle.guest_client("b", || time::sleep(millis(5))).build()?.chaos().seeds(1..=8);
    let failure = brief.holds().expect_err("no fault meets the client");
    assert!(matches!(failure.kind(), FailureKind::WorkloadNotFaulted), "{failure}");
    Ok(())
}

#[test]
fn a_clock_jump_moves_the_wall_clock() -> Result<(), ScenarioError> {
    async fn client() {
        time::sleep(secs(2)).await;
        let ahead = guest::wall_clock().await.duration_since(SystemTime::now());
        assert!(ahead.is_ok_and(|ahead| ahead.abs_diff(secs(5)) < millis(1)));
    }
    let jump = clock_jump("a", secs(5)).at(secs(1));
    without_cluster().guest_client("a", client).step(jump).build()?.assert_holds();
    Ok(())
}

/// Writes the result of every source of randomness that the seed must control.
async fn gambler() -> std::io::Result<()> {
    for _ in 0..20 {
        let branch = tokio::select! { () = async {} => 1, () = async {} => 2 };
        let order = HashSet::<u32>::from_iter(0..10);
        let (number, time) = (guest::rand::random::<u64>(), SystemTime::now());
        tracing::debug!(branch, "has chosen");
        fs::write("results", format!("{branch} {order:?} {number} {time:?}")).await?;
        time::sleep(secs(1)).await;
    }
    Ok(())
}

#[test]
fn the_seed_determines_a_run_whatever_is_logged() -> Result<(), ScenarioError> {
    let builder = without_cluster().guest_server("a", gambler).guest_server("b", gambler);
    let scenario = builder.build()?.chaos().seeds(1..=10);
    let fingerprints =
        || Vec::from_iter(scenario.assert_holds().iter().map(|run| run.fingerprint.clone()));
    let logged = tracing::subscriber::with_default(tracing_subscriber::registry(), fingerprints);
    assert_eq!(logged, fingerprints());
    // The simulation revision covers this snapshot.
    insta::assert_snapshot!("fingerprints_of_guests", logged.join("\n"));
    assert_eq!(HashSet::<String>::from_iter(logged).len(), 10);
    Ok(())
}

#[test]
fn a_run_that_does_not_repeat_says_where_it_diverged() {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let leaky = without_cluster().guest_server("a", || async {
        time::sleep(secs(3)).await;
        fs::write("id", STARTS.fetch_add(1, Ordering::Relaxed).to_string()).await
    });
    assert_has(
        &failure_of(leaky),
        &["INCONCLUSIVE", "first 3.0000", "a write /id: \"0\"", "\"1\""],
    );
}

#[test]
fn a_missing_sync_is_found_shrunk_and_replayed() -> Result<(), ScenarioError> {
    const PROMISED: Shared<usize> = Shared::new("promised");
    async fn counter(syncs: bool) -> std::io::Result<()> {
        let mut count = fs::read("count").await.map_or(0, |bytes| bytes.len());
        tracing::info!(count, "recovered");
        always(PROMISED.with(|promised| *promised <= count), "the count is durable");
        loop {
            count += 1;
            fs::write("new", vec![1; count]).await?;
            if syncs {
                fs::File::open("new").await?.sync_all().await?;
            }
            fs::rename("new", "count").await?;
            fs::File::open("/").await?.sync_all().await?;
            PROMISED.with(|promised| *promised = count);
            time::sleep(secs(1)).await;
        }
    }
    let fixed = without_cluster().guest_server("a", || counter(true)).build()?;
    fixed.clone().chaos().seeds(1..=30).assert_holds();
    for kind in [ChaosFault::FullDisk, ChaosFault::LyingFsync] {
        let harsh = fixed.clone().chaos_with(random_faults().kinds([kind]))?.seeds(1..=10);
        assert!(harsh.holds().is_err_and(|failure| failure.is_broken()), "{kind:?}");
    }

    let buggy = without_cluster().guest_server("a", || counter(false)).build()?;
    assert!(buggy.clone().chaos().seeds(1..=30).holds().is_err_and(|failure| failure.is_broken()));
    let failure = buggy.search().map(drop).expect_err("the file is not synced");
    assert_eq!(failure.shrunk_steps(), Some(1), "{failure}");
    let text = format!("{failure:#}");
    assert_has(&text, &["\nCause\n", "a: recovered count=0"]);
    let saved = crate::holds::path_after("Scenario:", &text);
    assert!(buggy.replay(saved)?.holds().is_err_and(|failure| failure.is_broken()));
    fixed.replay(saved)?.assert_holds();
    let stricter = without_cluster().guest_server("a", || counter(true)).expect(finally("a is up"));
    assert!(stricter.build()?.replay(saved).is_err(), "the file lacks the expectation");
    Ok(())
}

#[test]
fn shrinking_never_postpones_a_fault() -> Result<(), ScenarioError> {
    let scenario = without_cluster()
        .guest_server("a", || async { always(now() < secs(9), "starts early") })
        .step(pause("a").at(secs(1)).lasting(secs(1)))
        .step(kill("a").at(millis(9_700)).lasting(secs(1)))
        .build()?;
    let text = format!("{:#}", scenario.holds().expect_err("the server starts again"));
    let shrunk = scenario.replay(crate::holds::path_after("Scenario:", &text))?;
    let killed_at = shrunk.run_unchecked()?[0].steps[0].at;
    assert!(secs(2) < killed_at && killed_at < millis(9_700), "{killed_at:?}");
    Ok(())
}

#[test]
fn a_test_drives_guests() -> Result<(), ScenarioError> {
    const TICKS: Shared<u32> = Shared::new("ticks");
    let ticker = || async {
        for _ in 0..10 {
            time::sleep(secs(1)).await;
            TICKS.with(|ticks| *ticks += 1);
        }
    };
    let scenario = without_cluster().guest_server("a", ticker).build()?;
    assert!(scenario.start(1).is_err());
    scenario.seeds(1..=2).drive(|sim| {
        sim.step_until(|_| TICKS.with(|ticks| *ticks == 3))?;
        assert_eq!(sim.now().as_millis(), 3_000);
        sim.kill("a")?;
        sim.run_for(secs(5))?;
        sim.start("a")?;
        sim.run_for(millis(1_500))?;
        assert_eq!(TICKS.with(|ticks| *ticks), 4);
        Ok(())
    });
    Ok(())
}
