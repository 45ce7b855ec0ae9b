//! Faults at the calls of guests. Each planted bug has a window of a few milliseconds at most, and
//! each service also has a correct version.

use std::collections::BTreeSet;
use std::io;

use rehearsal::build::*;
use rehearsal::guest::kafka::{Consumer, KafkaError, Producer};
use rehearsal::guest::net::{TcpListener, TcpStream};
use rehearsal::guest::{Shared, always, fs, now, reached};
use rehearsal::results::PointOutcome;
use rehearsal::{Scenario, ScenarioError, ScenarioFailure};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use crate::guests::without_cluster;
use crate::holds::{assert_has, path_after};

const RUNS_MAX: u32 = 50;

/// Returns the failure, which must come within [`RUNS_MAX`] runs.
#[track_caller]
fn found_by_search(builder: Builder) -> ScenarioFailure {
    let failure = builder.build().expect("a valid scenario").search().expect_err("there is a bug");
    assert!(failure.is_broken(), "{failure}");
    let text = failure.to_string();
    let passed = text.lines().last().and_then(|line| line.split(' ').next()?.parse::<u32>().ok());
    assert!(passed.is_some_and(|runs| runs < RUNS_MAX), "{text}");
    failure
}

#[track_caller]
fn assert_survives(builder: Builder, seeds: u64) {
    let scenario = builder.build().expect("a valid scenario");
    assert!(scenario.search().expect("the service is correct").points.len() > 5);
    scenario.chaos().seeds(1..=seeds).assert_holds();
}

// -- A service that bills orders

#[derive(Clone, Copy, Debug, PartialEq)]
enum Billing {
    Correct,
    CommitsFirst,
    DoesNotAwaitTheSend,
}

const ORDERS: usize = 30;
const BILLED: Shared<BTreeSet<Vec<u8>>> = Shared::new("billed");
const MEMBER: [(&str, &str); 5] = [
    ("group.id", "billing"),
    ("auto.offset.reset", "earliest"),
    ("enable.auto.commit", "false"),
    ("session.timeout.ms", "6000"),
    ("max.poll.interval.ms", "10000"),
];

fn with_orders() -> Builder {
    let [orders, invoices] = ["orders", "invoices"].map(|name| topic(name).replication_factor(3));
    let kafka = cluster().controllers(1).brokers(3).topic(orders).topic(invoices);
    let shop = produce("orders").rate(1).batches(ORDERS as u64).delivery_timeout(secs(120));
    Scenario::builder("billing")
        .duration(secs(120))
        .cluster(kafka.kafka_config("offsets.topic.num.partitions", "1"))
        .client(client("shop").does(shop))
        .final_check(|| BILLED.with(|billed| assert_eq!(billed.len(), ORDERS)))
}

fn billing_into_database(version: Billing) -> Builder {
    async fn billing(version: Billing) -> Result<(), KafkaError> {
        let orders = Consumer::subscribe("orders", &MEMBER)?;
        loop {
            let records = orders.poll(secs(1)).await?;
            if version == Billing::CommitsFirst {
                orders.commit().await.ok();
            }
            for record in records {
                BILLED.with(|billed| billed.insert(record.offset.to_string().into()));
            }
            orders.commit().await.ok();
        }
    }
    with_orders().guest_server("billing", move || billing(version))
}

fn billing_into_topic(version: Billing) -> Builder {
    async fn billing(version: Billing) -> Result<(), KafkaError> {
        let orders = Consumer::subscribe("orders", &MEMBER)?;
        let invoices = std::rc::Rc::new(Producer::new("invoices", &[("acks", "all")])?);
        loop {
            let records = orders.poll(secs(1)).await?;
            if version == Billing::CommitsFirst {
                orders.commit().await.ok();
            }
            for record in records {
                let invoices = invoices.clone();
                let send = tokio::task::spawn_local(async move {
                    let invoice = record.offset.to_string();
                    while invoices.send(None, invoice.as_bytes()).await.is_err() {}
                });
                if version != Billing::DoesNotAwaitTheSend {
                    send.await.expect("the task does not panic");
                }
            }
            orders.commit().await.ok();
        }
    }
    async fn auditor() -> Result<(), KafkaError> {
        let invoices = Consumer::subscribe("invoices", &[("auto.offset.reset", "earliest")])?;
        while now() < secs(115) {
            let records = invoices.poll(secs(1)).await?;
            BILLED.with(|billed| billed.extend(records.into_iter().map(|record| record.value)));
        }
        Ok(())
    }
    with_orders().guest_server("billing", move || billing(version)).guest_client("auditor", auditor)
}

#[test]
fn an_early_commit_is_found_and_named() {
    let failure = found_by_search(billing_into_database(Billing::CommitsFirst));
    let text = format!("{failure:#}");
    let calls = ["billing poll orders: offset ", "billing commit orders: through offset ", file!()];
    assert_has(&text, &["Last calls of billing before step `step-1`", "Report:", "Replay:"]);
    assert_has(&text, &calls);
    assert!(text.contains("which lasted until ") && !text.contains("the run ended"), "{text}");
}

#[test]
fn random_faults_find_an_early_commit() -> Result<(), ScenarioError> {
    async fn commits_first() -> Result<(), KafkaError> {
        let orders = Consumer::subscribe("orders", &MEMBER)?;
        loop {
            let records = orders.poll(secs(2)).await?;
            orders.commit().await.ok();
            for record in records {
                sleep(millis(5)).await;
                BILLED.with(|billed| billed.insert(record.offset.to_string().into()));
            }
        }
    }
    let scenario =
        with_orders().duration(secs(70)).guest_server("billing", commits_first).build()?;
    assert!(scenario.chaos().seeds(1..=5).holds().is_err_and(|failure| failure.is_broken()));
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn lost_invoices_are_found() {
    for bug in [Billing::CommitsFirst, Billing::DoesNotAwaitTheSend] {
        drop(found_by_search(billing_into_topic(bug)));
    }
}

#[test]
#[ignore = "full suite"]
fn correct_billing_survives() {
    assert_survives(billing_into_database(Billing::Correct), 10);
    assert_survives(billing_into_topic(Billing::Correct), 10);
}

// -- A log with a primary and a backup

#[derive(Clone, Copy, Debug, PartialEq)]
enum Log {
    Correct,
    AppendsRetries,
    DoesNotSync,
    AcknowledgesBeforeBackup,
    RenamesWithoutSync,
    CompactsInPlace,
    RepairsInPlace,
    IgnoresWriteErrors,
    IgnoresSyncErrors,
}

const ACKNOWLEDGED: Shared<u8> = Shared::new("acknowledged");

/// Replaces the file `log`.
async fn rewrite(entries: &[u8], is_in_place: bool, syncs: bool) -> io::Result<()> {
    let mut file = fs::File::create(if is_in_place { "log" } else { "new" }).await?;
    file.write_all(entries).await?;
    file.flush().await?;
    if syncs {
        file.sync_all().await?;
    }
    if !is_in_place {
        fs::rename("new", "log").await?;
    }
    fs::File::open("/").await?.sync_all().await
}

/// Stores the entries 1, 2, 3 and so on, one for each connection.
async fn log_server(version: Log, backup: Option<&str>) -> io::Result<()> {
    let mut entries = fs::read("log").await.unwrap_or_default();
    // A power loss may leave zeros at the end.
    entries.retain(|entry| *entry != 0);
    let acknowledged = ACKNOWLEDGED.with(|last| usize::from(*last));
    always(entries.len() >= acknowledged, "acknowledged entries are durable on both servers");
    rewrite(&entries, version == Log::RepairsInPlace, true).await?;

    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let Ok(Ok(entry)) = timeout(millis(200), stream.read_u8()).await else { continue };
        if usize::from(entry) > entries.len() || version == Log::AppendsRetries {
            let mut file = fs::File::options().append(true).open("log").await?;
            file.write_u8(entry).await?;
            let written = file.flush().await;
            if version != Log::IgnoresWriteErrors {
                written?;
            }
            if version != Log::DoesNotSync {
                let synced = file.sync_all().await;
                if version != Log::IgnoresSyncErrors {
                    synced?;
                }
            }
            entries.push(entry);
        }
        always(entries.iter().copied().eq(1..=entries.len() as u8), "each entry is stored once");

        if version == Log::AcknowledgesBeforeBackup && backup.is_some() {
            stream.write_u8(entry).await.ok();
        }
        if let Some(backup) = backup
            && !append(backup, entry).await
        {
            continue;
        }
        stream.write_u8(entry).await.ok();
        if entry % 10 == 0 {
            let is_in_place = version == Log::CompactsInPlace;
            rewrite(&entries, is_in_place, version != Log::RenamesWithoutSync).await?;
        }
    }
}

async fn append(server: &str, entry: u8) -> bool {
    let request = async {
        let mut stream = TcpStream::connect((server, 7000)).await?;
        stream.write_u8(entry).await?;
        stream.read_u8().await
    };
    matches!(timeout(millis(500), request).await, Ok(Ok(_)))
}

fn log(version: Log) -> Builder {
    async fn writer() {
        while now() < secs(18) {
            sleep(millis(200)).await;
            let entry = ACKNOWLEDGED.with(|last| *last + 1);
            if append("primary", entry).await {
                ACKNOWLEDGED.with(|last| *last = entry);
            }
        }
    }
    without_cluster()
        .guest_server("primary", move || log_server(version, Some("backup")))
        .guest_server("backup", move || log_server(version, None))
        .guest_client("writer", writer)
}

#[test]
fn each_bug_of_the_log_is_found() {
    use Log::*;
    let bugs = [AppendsRetries, DoesNotSync, AcknowledgesBeforeBackup, RenamesWithoutSync];
    for bug in bugs.into_iter().chain([CompactsInPlace]) {
        drop(found_by_search(log(bug)));
    }
}

#[test]
#[ignore = "full suite"]
fn a_bug_in_the_recovery_or_in_error_handling_is_found() -> Result<(), ScenarioError> {
    for bug in [Log::RepairsInPlace, Log::IgnoresWriteErrors, Log::IgnoresSyncErrors] {
        let failure = log(bug).build()?.search().map(drop).expect_err("there is a bug");
        assert!(failure.to_string().contains("acknowledged entries"), "{bug:?}: {failure}");
    }
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn the_correct_log_survives() {
    assert_survives(log(Log::Correct), 50);
}

/// Each has one unsynced change at a time, which a random power loss keeps on half of the seeds.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Counter {
    Correct,
    AcknowledgesBeforeSync,
    RenamesWithoutSync,
    DoesNotSyncTheDirectory,
    SyncsAnotherDirectory,
    IgnoresAFailedSync,
    IgnoresAFailedWrite,
    TrustsTheLastRecord,
}

impl Counter {
    fn ignore(self, bug: Self, error: io::Error) -> io::Result<()> {
        if self == bug { Ok(()) } else { Err(error) }
    }
}

async fn counter(version: Counter) -> io::Result<()> {
    fs::create_dir_all("other").await?;
    let stored = fs::read("count").await.unwrap_or_default();
    let count = stored.first().copied().unwrap_or(0);
    always(count >= ACKNOWLEDGED.with(|last| *last), "the count is durable");
    if version == Counter::TrustsTheLastRecord {
        let journal = fs::read("journal").await.unwrap_or_default();
        always(journal.chunks(64).all(|record| record == [1; 64]), "records are whole");
    }
    for count in count + 1..8 {
        sleep(secs(1)).await;
        let mut journal = fs::File::options().create(true).append(true).open("journal").await?;
        journal.write_all(&[1; 64]).await?;
        journal.flush().await?;
        journal.sync_all().await?;

        let mut file = fs::File::create("new").await?;
        file.write_u8(count).await?;
        file.flush().await.or_else(|error| version.ignore(Counter::IgnoresAFailedWrite, error))?;
        if version == Counter::AcknowledgesBeforeSync {
            ACKNOWLEDGED.with(|last| *last = count);
        }
        if version != Counter::RenamesWithoutSync {
            let synced = file.sync_all().await;
            synced.or_else(|error| version.ignore(Counter::IgnoresAFailedSync, error))?;
        }
        fs::rename("new", "count").await?;
        if version != Counter::DoesNotSyncTheDirectory {
            let directory = if version == Counter::SyncsAnotherDirectory { "other" } else { "/" };
            fs::File::open(directory).await?.sync_all().await?;
        }
        ACKNOWLEDGED.with(|last| *last = count);
    }
    Ok(())
}

#[test]
fn a_missing_sync_is_found_on_every_seed() -> Result<(), ScenarioError> {
    use Counter::*;
    let with = |version| without_cluster().guest_server("counter", move || counter(version));
    for bug in [
        AcknowledgesBeforeSync,
        RenamesWithoutSync,
        DoesNotSyncTheDirectory,
        SyncsAnotherDirectory,
        IgnoresAFailedSync,
        IgnoresAFailedWrite,
        TrustsTheLastRecord,
    ] {
        for seed in 1..=6 {
            let result = with(bug).build()?.seeds(seed..=seed).search();
            assert!(result.is_err_and(|it| it.is_broken()), "{bug:?} survives seed {seed}");
        }
    }
    with(Correct).build()?.search().expect("the counter is correct");

    let text = format!("{:#}", with(IgnoresAFailedSync).build()?.search().expect_err("a bug"));
    with(Correct).build()?.replay(path_after("Scenario:", &text))?.assert_holds();
    Ok(())
}

#[test]
fn an_unsynced_marker_and_a_record_that_overtakes_its_data_are_found() -> Result<(), ScenarioError>
{
    async fn marks() -> io::Result<()> {
        let is_marked = fs::read("marker").await.is_ok();
        always(is_marked || ACKNOWLEDGED.with(|last| *last == 0), "the marker is durable");
        sleep(secs(1)).await;
        fs::File::create("marker").await?;
        ACKNOWLEDGED.with(|last| *last = 1);
        fs::read("marker").await.map(drop)
    }
    drop(found_by_search(without_cluster().guest_server("a", marks)));

    async fn commits() -> io::Result<()> {
        if fs::read("commit").await.is_ok_and(|record| record == b"done") {
            always(fs::read("data").await? == b"data", "committed data is durable");
            return Ok(());
        }
        let mut files = [fs::File::create("data").await?, fs::File::create("commit").await?];
        fs::File::open("/").await?.sync_all().await?;
        sleep(secs(1)).await;
        for (file, bytes) in files.iter_mut().zip([b"data", b"done"]) {
            file.write_all(bytes).await?;
            file.flush().await?;
        }
        files[0].sync_all().await?;
        files[1].sync_all().await
    }
    let result = without_cluster().guest_server("a", commits).build()?.seeds(1..=6).search();
    assert!(result.is_err_and(|it| it.to_string().contains("committed data is durable")));
    Ok(())
}

#[test]
fn a_marker_that_is_acknowledged_just_before_its_sync_is_found() {
    async fn marks(is_second: bool) -> io::Result<()> {
        let is_marked = fs::read("marker").await.is_ok();
        always(is_marked || ACKNOWLEDGED.with(|last| *last == 0), "the marker is durable");
        ACKNOWLEDGED.with(|last| *last = 0);
        sleep(secs(1)).await;
        let directory = fs::File::open("/").await?;
        if is_second {
            fs::File::options().create(true).write(true).open("marker").await?;
            fs::remove_file("marker").await?;
            directory.sync_all().await?;
        }
        fs::File::options().create(true).write(true).open("marker").await?;
        ACKNOWLEDGED.with(|last| *last = 1);
        directory.sync_all().await
    }
    for is_second in [false, true] {
        let scenario = without_cluster().guest_server("a", move || marks(is_second));
        let text = format!("{:#}", found_by_search(scenario));
        assert_has(&text, &["the marker is durable", "`step-2`, which lasted until the run ended"]);
        assert_eq!(text.matches("Last calls").count(), 1, "{text}");
    }
}

#[test]
fn the_first_write_to_a_new_file_is_torn_on_every_seed() -> Result<(), ScenarioError> {
    async fn writes(has_lock: bool) -> io::Result<()> {
        let stored = fs::read("record").await.unwrap_or_default();
        always(stored.is_empty() || stored == [1; 64], "the record is whole");
        if has_lock {
            // It is never synced, but has no data to lose.
            fs::File::create("lock").await?;
            fs::File::open("/").await?.sync_all().await?;
        }
        let mut file = fs::File::create("record").await?;
        file.write_all(&[1; 64]).await?;
        file.flush().await
    }
    for has_lock in [true, false] {
        let steps = [torn_tail("a").at(secs(1)), power_loss("a").at(secs(2)).lasting(secs(1))];
        let builder = without_cluster().guest_server("a", move || writes(has_lock)).steps(steps);
        for run in builder.build()?.seeds(1..=8).run_unchecked()? {
            assert!(run.guest_failure().is_some(), "seed {}, lock: {has_lock}", run.seed);
        }
    }
    Ok(())
}

#[test]
fn a_rotated_log_survives_and_an_unsynced_truncation_is_found() -> Result<(), ScenarioError> {
    async fn write(path: &str) -> io::Result<()> {
        let mut file = fs::File::create(path).await?;
        file.write_u8(1).await?;
        file.flush().await?;
        file.sync_all().await?;
        fs::File::open("/").await?.sync_all().await
    }
    async fn rotates() -> io::Result<()> {
        if ACKNOWLEDGED.with(|last| *last == 1) {
            always(fs::read("log.1").await.is_ok(), "the old log is durable");
            return Ok(());
        }
        write("log").await?;
        fs::rename("log", "log.1").await?;
        write("log").await?;
        ACKNOWLEDGED.with(|last| *last = 1);
        Ok(())
    }
    let steps = [lose_renames("a").at(secs(0)), power_loss("a").at(secs(1)).lasting(secs(1))];
    without_cluster().guest_server("a", rotates).steps(steps).build()?.assert_holds();

    async fn empties() -> io::Result<()> {
        if ACKNOWLEDGED.with(|last| *last == 1) {
            always(fs::read("log").await?.is_empty(), "the log stays empty");
            return Ok(());
        }
        write("log").await?;
        fs::File::options().write(true).open("log").await?.set_len(0).await?;
        fs::File::open("/").await?.sync_all().await?;
        ACKNOWLEDGED.with(|last| *last = 1);
        fs::read("log").await.map(drop)
    }
    let result = without_cluster().guest_server("a", empties).build()?.search();
    assert!(result.is_err_and(|it| it.to_string().contains("the log stays empty")));
    Ok(())
}

#[test]
fn a_rename_inside_a_renamed_directory_survives() -> Result<(), ScenarioError> {
    async fn publishes() -> io::Result<()> {
        if ACKNOWLEDGED.with(|last| *last == 1) {
            always(fs::read("snapshot/data").await.is_ok(), "the snapshot is durable");
            return Ok(());
        }
        fs::create_dir_all("new").await?;
        fs::File::create("new/data.tmp").await?.sync_all().await?;
        fs::rename("new/data.tmp", "new/data").await?;
        fs::rename("new", "snapshot").await?;
        fs::File::open("snapshot").await?.sync_all().await?;
        fs::File::open("/").await?.sync_all().await?;
        ACKNOWLEDGED.with(|last| *last = 1);
        Ok(())
    }
    let steps = [lose_renames("a").at(secs(0)), power_loss("a").at(secs(1)).lasting(secs(1))];
    without_cluster().guest_server("a", publishes).steps(steps).build()?.assert_holds();
    Ok(())
}

#[test]
fn an_append_behind_a_torn_record_is_found() {
    async fn server(compacts: bool) -> io::Result<()> {
        let stored = fs::read("log").await.unwrap_or_default();
        let whole =
            stored.chunks(64).take_while(|record| *record == [[1; 63].as_slice(), &[2]].concat());
        let mut count = whole.count() as u8;
        always(count >= ACKNOWLEDGED.with(|last| *last), "acknowledged records are readable");
        let mut file = fs::File::options().create(true).append(true).open("log").await?;
        for appends in 1.. {
            sleep(millis(500)).await;
            if compacts && appends == 3 {
                let entries = [[1; 63].as_slice(), &[2]].concat().repeat(count.into());
                return rewrite(&entries, false, true).await;
            }
            file.write_all(&[[1; 63].as_slice(), &[2]].concat()).await?;
            file.flush().await?;
            file.sync_all().await?;
            count += 1;
            ACKNOWLEDGED.with(|last| *last = count);
        }
        Ok(())
    }
    for compacts in [false, true] {
        drop(found_by_search(without_cluster().guest_server("a", move || server(compacts))));
    }
}

#[test]
fn a_crash_after_a_read_does_not_upset_read_to_end() -> Result<(), ScenarioError> {
    async fn server() -> io::Result<()> {
        fs::write("file", "data").await?;
        fs::File::open("file").await?.read_to_end(&mut Vec::new()).await?;
        let listener = TcpListener::bind("0.0.0.0:7000").await?;
        loop {
            listener.accept().await?.0.read_to_end(&mut Vec::new()).await.ok();
        }
    }
    let client = || async {
        sleep(secs(1)).await;
        append("server", 1).await;
    };
    let builder = without_cluster().guest_server("server", server).guest_client("client", client);
    builder.build()?.search().expect("the server is correct");
    Ok(())
}

#[test]
fn only_the_main_task_may_unwrap_a_disk_error() -> Result<(), ScenarioError> {
    async fn store() {
        sleep(secs(1)).await;
        fs::write("file", "data").await.expect("the disk works");
    }
    without_cluster().guest_server("a", store).build()?.search().expect("it exits and restarts");
    let spawns = || async { drop(tokio::task::spawn_local(store())) };
    let failure = found_by_search(without_cluster().guest_server("a", spawns));
    assert_has(&failure.to_string(), &["panicked: the disk works"]);
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn random_faults_find_a_compaction_in_place() -> Result<(), ScenarioError> {
    let power_losses = random_faults().kinds([ChaosFault::PowerLoss]);
    for faults in [random_faults(), power_losses] {
        let failure = log(Log::CompactsInPlace).build()?.chaos_with(faults)?.seeds(1..=200).holds();
        assert!(failure.is_err_and(|failure| failure.is_broken()));
    }
    Ok(())
}

#[test]
fn random_faults_find_an_unsynced_directory() -> Result<(), ScenarioError> {
    let server = without_cluster().guest_server("a", || counter(Counter::DoesNotSyncTheDirectory));
    assert!(server.build()?.chaos().seeds(1..=50).holds().is_err_and(|it| it.is_broken()));
    Ok(())
}

#[test]
fn a_failure_says_what_the_power_loss_discarded_and_replays() -> Result<(), ScenarioError> {
    let text = format!("{:#}", found_by_search(log(Log::DoesNotSync)));
    assert_has(&text, &["Last calls of ", "the power loss left /log with "]);
    let saved = path_after("Scenario:", &text);
    assert!(log(Log::DoesNotSync).build()?.replay(saved)?.holds().is_err_and(|it| it.is_broken()));
    log(Log::Correct).build()?.replay(saved)?.assert_holds();
    Ok(())
}

#[test]
fn a_saved_fault_that_no_longer_fires_does_not_pass() -> Result<(), Box<dyn std::error::Error>> {
    let writing = |path| without_cluster().guest_server("a", move || fs::write(path, "1"));
    let step = kill("a").on("a: after write /old").best_effort(true);
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, writing("old").step(step).build()?.to_toml())?;
    writing("old").build()?.replay(&file)?.assert_holds();
    let failure = writing("new").build()?.replay(&file)?.holds().expect_err("no fault fires");
    assert_has(&failure.to_string(), &["INCONCLUSIVE", "`a: after write /old`"]);
    Ok(())
}

// -- Windows without any duration

#[test]
fn a_crash_separates_a_write_from_the_code_after_it() {
    const STORED: Shared<u8> = Shared::new("stored");
    async fn server() -> io::Result<()> {
        let listener = TcpListener::bind("0.0.0.0:7000").await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            let Ok(Ok(entry)) = timeout(millis(200), stream.read_u8()).await else { continue };
            if stream.write_u8(entry).await.is_ok() {
                STORED.with(|stored| *stored = entry);
            }
        }
    }
    async fn client() {
        for entry in 1..=15 {
            sleep(millis(500)).await;
            if append("server", entry).await {
                always(STORED.with(|stored| *stored == entry), "is stored");
            }
        }
    }
    let builder = without_cluster().guest_server("server", server).guest_client("client", client);
    assert_has(&found_by_search(builder).to_string(), &["`is stored`"]);
}

#[test]
fn a_crash_separates_the_calls_of_a_loop() {
    async fn server() -> io::Result<()> {
        let exists = async |number| fs::try_exists(format!("segment-{number}")).await;
        always(exists(2).await? == exists(3).await?, "both or neither exist");
        for number in 1..=3 {
            fs::create_dir_all(format!("segment-{number}")).await?;
        }
        Ok(())
    }
    let failure = found_by_search(without_cluster().guest_server("a", server));
    assert_has(&format!("{failure:#}"), &["a mkdir /segment-2", "`both or neither exist`"]);
}

#[test]
fn a_server_may_exit_after_a_disk_error_but_not_acknowledge_first() -> Result<(), ScenarioFailure> {
    async fn server(acknowledges_errors: bool) -> Result<(), &'static str> {
        let stored = fs::try_exists("entry").await.is_ok_and(|exists| exists);
        always(stored || ACKNOWLEDGED.with(|last| *last == 0), "is durable");
        let store = async { fs::File::create("entry").await?.sync_all().await };
        let result = store.await;
        if result.is_ok() || acknowledges_errors {
            ACKNOWLEDGED.with(|last| *last = 1);
        }
        result.map_err(|_| "cannot store")
    }
    without_cluster().guest_server("a", || server(false)).build()?.search()?;
    let failure = found_by_search(without_cluster().guest_server("a", || server(true)));
    assert_has(&format!("{failure:#}"), &["`is durable`"]);
    Ok(())
}

#[test]
fn the_calls_of_a_takeover_get_a_second_fault() {
    async fn leader() -> io::Result<()> {
        let listener = TcpListener::bind("0.0.0.0:7000").await?;
        loop {
            listener.accept().await?.0.write_u8(0).await.ok();
        }
    }
    async fn standby() -> io::Result<()> {
        always(!fs::read("role").await.is_ok_and(|role| role.is_empty()), "has a role");
        let mut heard_at = now();
        while now() < heard_at + secs(2) {
            sleep(millis(500)).await;
            if append("leader", 0).await {
                heard_at = now();
            }
        }
        fs::write("role", "leader").await.ok();
        Ok(())
    }
    let builder = without_cluster().guest_server("leader", leader).guest_server("standby", standby);
    let failure = builder.build().expect("it is valid").search().map(drop).expect_err("a bug");
    assert_has(&failure.to_string(), &["`has a role`"]);
}

// -- What the search has not tested

#[test]
fn calls_that_no_fault_reached_are_listed() -> Result<(), ScenarioFailure> {
    let found = without_cluster()
        .guest_server("a", || async {
            fs::create_dir_all("early").await?;
            sleep(secs(15)).await;
            fs::read("late").await.ok();
            Ok::<_, io::Error>(())
        })
        .build()?
        .search()?;
    let missed = found.points.iter().filter(|point| point.outcome == PointOutcome::NotReached);
    assert!(missed.clone().count() > 0 && missed.clone().all(|it| it.title.contains("/late")));
    assert_has(&found.notes[0], &["these calls had none", "a: before read /late"]);
    Ok(())
}

#[test]
fn a_search_that_misses_a_call_that_stores_data_does_not_pass() -> Result<(), ScenarioError> {
    let server = || async {
        fs::create_dir_all("early").await?;
        sleep(secs(15)).await;
        fs::create_dir_all("late").await
    };
    let result = without_cluster().guest_server("a", server).build()?.search();
    let failure = result.expect_err("the second call was not tested");
    assert!(!failure.is_broken());
    assert_has(&failure.to_string(), &["INCONCLUSIVE", "before mkdir /late"]);
    Ok(())
}

#[test]
fn a_search_that_injects_nothing_does_not_pass() -> Result<(), ScenarioError> {
    let idle = without_cluster().guest_server("a", || sleep(secs(1)));
    let idle = idle.guest_server("b", || fs::write("a", "")).build()?;
    let failure = idle.search().expect_err("one server makes no call");
    assert_has(&failure.to_string(), &["INCONCLUSIVE  no fault hit a,", "Replay:"]);
    let unmet = without_cluster().guest_server("a", || fs::write("a", "")).expect(sometimes("b"));
    assert_has(&unmet.build()?.search().expect_err("no run gets there").to_string(), &["`b`"]);
    assert_has(&idle.chaos().search().expect_err("two modes").to_string(), &["remove `chaos()`"]);
    Ok(())
}

#[test]
fn a_step_waits_for_the_guests_own_point() -> Result<(), ScenarioError> {
    const IS_WRITTEN: Shared<bool> = Shared::new("is written");
    let builder = without_cluster().guest_server("a", || async {
        sleep(secs(1)).await;
        reached("stored");
        fs::write("next", "").await?;
        IS_WRITTEN.with(|is_written| *is_written = true);
        io::Result::Ok(())
    });
    let builder = builder.final_check(|| assert!(!IS_WRITTEN.with(|is_written| *is_written)));
    for point in ["stored", "a: before create or truncate /next"] {
        let runs = builder.clone().step(kill("a").on(point)).build()?.assert_holds();
        assert_eq!(runs[0].steps[0].at, secs(1));
    }
    let misspelt = without_cluster().guest_server("a", || async {}).step(kill("a").on("stroed"));
    assert!(misspelt.build()?.holds().is_err_and(|failure| !failure.is_broken()));
    Ok(())
}
