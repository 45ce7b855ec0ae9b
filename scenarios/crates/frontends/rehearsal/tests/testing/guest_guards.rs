//! Guests that would pass without testing anything, or stop the test binary, unless they were
//! detected.

use std::cell::Cell;
use std::future::pending;
use std::io;
use std::process::Command;

use rehearsal::build::*;
use rehearsal::guest::kafka::{Consumer, KafkaError};
use rehearsal::guest::net::{TcpListener, TcpStream};
use rehearsal::guest::{Shared, always, now, signal};
use rehearsal::{Scenario, ScenarioError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{self, LocalSet};
use tokio::time::{sleep, timeout};

use crate::guests::{failure_of, without_cluster};
use crate::holds::assert_has;

const REAL_FILE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/written-by-a-guest");

#[test]
fn the_real_machine_is_refused_with_a_remedy() {
    let calls: [(fn(), &str); 10] = [
        (|| drop(std::fs::hard_link("Cargo.toml", REAL_FILE)), "`rehearsal::guest::fs`"),
        (|| drop(std::fs::write(REAL_FILE, "1")), "`rehearsal::guest::fs`"),
        (|| drop(std::fs::create_dir(REAL_FILE)), "`rehearsal::guest::fs`"),
        (|| drop(std::fs::remove_file(REAL_FILE)), "`rehearsal::guest::fs`"),
        (|| drop(std::fs::remove_dir(REAL_FILE)), "`rehearsal::guest::fs`"),
        (|| drop(std::net::TcpListener::bind("127.0.0.1:0")), "`rehearsal::guest::net`"),
        (|| drop(std::net::ToSocketAddrs::to_socket_addrs("localhost:1")), "real network"),
        (|| std::thread::sleep(secs(3_600)), "`tokio::time::sleep`"),
        (|| drop(std::thread::Builder::new().spawn(|| ())), "`application`"),
        (|| drop(Command::new("true").status()), "`application`"),
    ];
    for (call, remedy) in calls {
        let in_task = without_cluster().guest_server("a", move || async move { call() });
        let blocking = without_cluster().guest_server("a", move || task::spawn_blocking(call));
        let restarted = without_cluster().step(kill("a").at(secs(1)).lasting(secs(1)));
        let restarted = restarted.guest_server("a", move || async move {
            if now() > secs(1) {
                call();
            }
        });
        for builder in [in_task, blocking, restarted] {
            assert_has(&brief_failure_of(builder), &["FAIL guests seed 1", " a ", remedy]);
        }
    }
    assert!(!std::fs::exists(REAL_FILE).expect("the directory is readable"));
}

#[test]
fn a_real_file_that_was_open_before_the_run_is_refused() -> io::Result<()> {
    use std::io::{IoSlice, Write};
    use std::os::unix::fs::FileExt;
    use std::{fs::File, sync::Arc};

    let file = Arc::new(tempfile::tempfile()?);
    let calls: [fn(&File) -> io::Result<()>; 5] = [
        |mut file| io::copy(&mut File::open("Cargo.toml")?, &mut file).map(drop),
        |mut file| file.write_all(b"1"),
        |mut file| file.write_vectored(&[IoSlice::new(b"1")]).map(drop),
        |file| file.write_all_at(b"1", 0),
        |file| file.set_len(1),
    ];
    for call in calls {
        let file = Arc::clone(&file);
        let builder = without_cluster().guest_server("a", move || {
            let file = Arc::clone(&file);
            async move { drop(call(&file)) }
        });
        assert_has(&brief_failure_of(builder), &["FAIL guests seed 1", "`rehearsal::guest::fs`"]);
    }
    assert_eq!(file.metadata()?.len(), 0);
    Ok(())
}

#[test]
#[expect(unsafe_code, reason = "the guest stands in for C code")]
fn a_real_file_that_c_code_opens_is_refused() {
    const PATH: &std::ffi::CStr = c"/dev/null";
    // SAFETY: the arguments are C strings.
    let calls: [fn() -> bool; 3] = [
        || unsafe { libc::fopen(PATH.as_ptr(), c"r+".as_ptr()).is_null() },
        || unsafe { libc::open(PATH.as_ptr(), libc::O_WRONLY) < 0 },
        || unsafe { libc::openat(libc::AT_FDCWD, PATH.as_ptr(), libc::O_RDWR) < 0 },
    ];
    for call in calls {
        let builder = without_cluster().guest_server("a", move || async move { assert!(call()) });
        assert_has(&brief_failure_of(builder), &["`/dev/null` on the real disk"]);
    }
}

#[track_caller]
fn brief_failure_of(builder: Builder) -> String {
    let failure = builder.build().expect("a valid scenario").holds().expect_err("a guest fails");
    Vec::from_iter(failure.to_string().split_whitespace()).join(" ")
}

#[test]
fn tokio_drivers_for_the_real_machine_are_refused_with_a_remedy() {
    let base = without_cluster;
    let bind = || async { tokio::net::TcpListener::bind("127.0.0.1:0").await.map(drop) };
    let nested = || async {
        tokio::runtime::Builder::new_current_thread().build().map(|it| it.block_on(async {}))
    };
    let madsim = || async { madsim::net::TcpListener::bind("0.0.0.0:80").await.map(drop) };
    for (builder, remedy) in [
        (base().guest_server("a", bind), "`rehearsal::guest::net`"),
        (base().guest_server("a", || tokio::fs::write(REAL_FILE, "1")), "`rehearsal::guest::fs`"),
        (base().guest_server("a", tokio::signal::ctrl_c), "`rehearsal::guest::signal`"),
        (base().guest_server("a", nested), "without `#[tokio::main]`"),
        (base().guest_server("a", madsim), "the real tokio"),
        (base().guest_server("a", || async { madsim::time::sleep(secs(1)).await }), "real tokio"),
        (base().guest_server("a", || async { drop(madsim::task::spawn(async {})) }), "real tokio"),
    ] {
        assert_has(&brief_failure_of(builder), &["FAIL guests seed 1", remedy]);
    }
}

#[test]
fn a_loop_that_never_waits_fails() {
    async fn yields() {
        sleep(secs(3)).await;
        loop {
            task::yield_now().await;
        }
    }
    async fn ignores_the_end() -> io::Result<()> {
        let listener = TcpListener::bind("0.0.0.0:1").await?;
        drop(TcpStream::connect("a:1").await?);
        let (mut stream, _) = listener.accept().await?;
        while stream.read(&mut [0]).await? < 2 {}
        Ok(())
    }
    let yields = without_cluster().guest_server("a", yields);
    assert_has(&brief_failure_of(yields), &["seed 1", "at 3.000 s", "a spins"]);
    let reads = without_cluster().guest_server("a", ignores_the_end);
    assert_has(&brief_failure_of(reads), &["a spins"]);
}

/// Runs a test of this executable that ends the process, and returns its output.
fn output_of_child(test: &str) -> String {
    let executable = std::env::current_exe().expect("the executable has a path");
    let arguments = ["--exact", &format!("guest_guards::{test}"), "--include-ignored"];
    let output = Command::new(executable).args(arguments).env("IS_CHILD", "1").output();
    let output = output.expect("the executable starts");
    assert_eq!(output.status.code(), Some(101));
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn exiting_the_process_fails_the_test_binary() -> Result<(), ScenarioError> {
    if std::env::var_os("IS_CHILD").is_none() {
        let output = output_of_child("exiting_the_process_fails_the_test_binary");
        assert_has(&output, &["seed 7", "At 2.000 s, service called `process::exit(0)`"]);
        return Ok(());
    }
    async fn service() {
        signal::ctrl_c().await.ok();
        std::process::exit(0);
    }
    let builder = without_cluster().guest_server("service", service);
    builder.step(stop("service").at(secs(2))).build()?.seed(7).assert_holds();
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn a_blocked_thread_fails_the_test_binary() -> Result<(), ScenarioError> {
    if std::env::var_os("IS_CHILD").is_none() {
        let output = output_of_child("a_blocked_thread_fails_the_test_binary");
        assert_has(&output, &["seed 1", "service stopped the simulated clock"]);
        return Ok(());
    }
    let service = || async {
        let (_sender, receiver) = std::sync::mpsc::channel::<()>();
        receiver.recv()
    };
    without_cluster().guest_server("service", service).build()?.assert_holds();
    Ok(())
}

#[test]
fn a_thread_local_does_not_survive_a_kill() -> Result<(), ScenarioError> {
    thread_local!(static STARTS: Cell<u32> = const { Cell::new(0) });
    const SEEN: Shared<Vec<u32>> = Shared::new("seen");
    without_cluster()
        .guest_server("a", || async { SEEN.with(|seen| seen.push(STARTS.replace(1))) })
        .step(kill("a").every(secs(5)).times(3).lasting(secs(1)))
        .final_check(|| SEEN.with(|seen| assert_eq!(*seen, [0; 4])))
        .build()?
        .assert_holds();
    Ok(())
}

#[test]
fn two_handles_of_one_type_have_their_own_values() {
    let [ordered, billed] = ["ordered", "billed"].map(Shared::<Vec<u8>>::new);
    let builder = without_cluster()
        .guest_client("shop", move || async move { ordered.with(|all| all.extend([1, 2])) })
        .guest_server("billing", move || async move { billed.with(|all| all.push(1)) })
        .final_check(move || ordered.with(|all| billed.with(|billed| assert_eq!(billed, all))));
    assert_has(&failure_of(builder), &["left: [1] right: [1, 2]", "billing uses `billed`"]);

    let clash = without_cluster().guest_server("a", move || async move {
        billed.with(|_| ());
        Shared::<u8>::new("billed").with(|_| ());
    });
    assert_has(&brief_failure_of(clash), &["another `Shared` is named `billed`"]);
}

#[test]
fn a_consumer_of_a_misspelt_topic_is_inconclusive() -> Result<(), ScenarioError> {
    async fn billing(topic: &str) -> Result<(), KafkaError> {
        let orders = Consumer::subscribe(topic, &[("group.id", "billing")])?;
        while orders.poll(secs(1)).await?.is_empty() {}
        Ok(())
    }
    let kafka = cluster().controllers(1).brokers(3).topic(topic("orders"));
    let base = Scenario::builder("topic").duration(secs(10)).cluster(kafka);
    let misspelt = base.clone().guest_server("billing", || billing("ordres"));
    assert_has(&brief_failure_of(misspelt), &["INCONCLUSIVE", "billing consumed `ordres`"]);
    base.guest_server("billing", || billing("orders")).build()?.assert_holds();
    Ok(())
}

#[test]
fn a_producer_for_a_misspelt_topic_is_inconclusive() -> Result<(), ScenarioError> {
    async fn billing(topic: &str) -> Result<(), KafkaError> {
        let invoices = rehearsal::guest::kafka::Producer::new(topic, &[])?;
        invoices.send(None, b"1").await.map(drop)
    }
    let kafka = cluster().controllers(1).brokers(3).topic(topic("invoices"));
    let base = Scenario::builder("topic").duration(secs(10)).cluster(kafka);
    let misspelt = base.clone().guest_server("billing", || billing("invoicse"));
    assert_has(&brief_failure_of(misspelt), &["INCONCLUSIVE", "billing produced to `invoicse`"]);
    base.guest_server("billing", || billing("invoices")).build()?.assert_holds();
    Ok(())
}

#[test]
fn a_peer_that_does_not_read_blocks_the_writer() -> Result<(), ScenarioError> {
    const SIZE: usize = 4 << 20;
    async fn server() -> io::Result<()> {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:7000").await?.accept().await?;
        sleep(secs(10)).await;
        assert_eq!(stream.read_to_end(&mut Vec::new()).await?, SIZE);
        Ok(())
    }
    async fn client() -> io::Result<()> {
        sleep(secs(1)).await;
        let mut stream = TcpStream::connect("server:7000").await?;
        let data = vec![0; SIZE];
        let mut rest = &data[..];
        assert!(timeout(secs(5), stream.write_all_buf(&mut rest)).await.is_err());
        assert!((256 << 10..1 << 20).contains(&(SIZE - rest.len())), "{} are left", rest.len());
        stream.write_all(rest).await
    }
    let builder = without_cluster().guest_client("server", server).guest_client("client", client);
    builder.build()?.seeds(1..=3).assert_holds();
    Ok(())
}

#[test]
fn a_destructor_fails_the_run_unless_its_process_was_killed() -> Result<(), ScenarioError> {
    struct Buffer(fn());
    impl Drop for Buffer {
        fn drop(&mut self) {
            self.0();
        }
    }
    let checks: [fn(); 2] = [|| always(false, "is flushed"), || panic!("is flushed")];
    for check in checks {
        let running = without_cluster().guest_server("a", move || async move {
            let _buffer = Buffer(check);
            pending::<()>().await;
        });
        for builder in [running.clone(), running.clone().step(stop("a").at(secs(1)))] {
            assert_has(&brief_failure_of(builder), &["a destructor of a ", "is flushed"]);
        }
        running.step(kill("a").at(secs(1))).build()?.assert_holds();
    }
    Ok(())
}

#[test]
fn a_panic_that_nobody_awaits_fails_the_run() {
    let in_local_set = without_cluster().guest_server("a", || async {
        let tasks = LocalSet::new();
        tasks.spawn_local(async { panic!("unnoticed") });
        tasks.await;
    });
    let blocking = without_cluster().guest_server("a", || async {
        task::spawn_blocking(|| panic!("unnoticed"));
    });
    for builder in [in_local_set, blocking] {
        assert_has(&brief_failure_of(builder), &["a panicked: unnoticed"]);
    }
}

#[test]
fn a_writer_that_waits_for_a_reader_notices_its_power_loss() -> Result<(), ScenarioError> {
    async fn server() -> io::Result<()> {
        rehearsal::guest::fs::write("started", "").await?;
        let _accepted = TcpListener::bind("0.0.0.0:7000").await?.accept().await?;
        pending().await
    }
    async fn client() -> io::Result<()> {
        sleep(secs(1)).await;
        let written = TcpStream::connect("server:7000").await?.write_all(&vec![0; 4 << 20]).await;
        assert!(written.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionReset));
        Ok(())
    }
    let builder = without_cluster().guest_server("server", server).guest_client("client", client);
    builder.step(power_loss("server").at(secs(5)).lasting(secs(2))).build()?.assert_holds();
    Ok(())
}

#[test]
fn waiting_for_many_idle_sockets_is_not_spinning() -> Result<(), ScenarioError> {
    async fn client() -> io::Result<()> {
        let mut listeners = Vec::new();
        for _ in 0..200 {
            listeners.push(TcpListener::bind("0.0.0.0:0").await?);
        }
        let any = std::future::poll_fn(|cx| {
            let is_ready = listeners.iter().any(|listener| listener.poll_accept(cx).is_ready());
            if is_ready { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
        });
        assert!(timeout(secs(1), any).await.is_err());
        Ok(())
    }
    without_cluster().guest_client("a", client).build()?.seeds(1..=3).assert_holds();
    Ok(())
}

#[test]
fn a_graceful_stop_with_open_connections_repeats() -> Result<(), ScenarioError> {
    async fn server() -> io::Result<()> {
        let listener = TcpListener::bind("0.0.0.0:7000").await?;
        for _ in 0..6 {
            let accepted = listener.accept().await?;
            tokio::spawn(async move { (pending::<()>().await, accepted) });
        }
        signal::ctrl_c().await
    }
    async fn client() -> io::Result<()> {
        sleep(secs(1)).await;
        let mut streams = Vec::new();
        for _ in 0..6 {
            streams.push(TcpStream::connect("server:7000").await?);
        }
        streams[0].read(&mut [0]).await.map(drop)
    }
    let builder = without_cluster().guest_server("server", server).guest_client("client", client);
    let scenario = builder.step(stop("server").at(secs(5))).build()?;
    let fingerprints = [(); 4].map(|()| scenario.assert_holds()[0].fingerprint.clone());
    assert!(fingerprints.iter().all(|fingerprint| *fingerprint == fingerprints[0]));
    Ok(())
}
