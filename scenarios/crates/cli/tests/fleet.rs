//! A sweep that several processes share through NATS JetStream loses and repeats nothing, even if
//! one of them is killed. Needs `nats-server`.
#![cfg(feature = "fleet")]

use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;

const SEEDS: &str = "1..60";

/// Kills a process when it goes out of scope.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The size of all files in a folder, in bytes.
fn size_of(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => size_of(&entry.path()),
        _ => entry.metadata().map_or(0, |file| file.len()),
    };
    entries.map(size).sum()
}

fn rehearsal() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rehearsal"));
    command.args(["sweep", "--seeds", SEEDS, "--jobs", "1"]).stderr(Stdio::null());
    command
}

/// Starts a server that stores its streams in `folder`. Returns it with its URL.
fn start_server(folder: &Path) -> (Process, String) {
    let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    let port = free.expect("a free port").port();
    let mut server = Command::new("nats-server");
    server.args(["--jetstream", "--addr", "127.0.0.1", "--port", &port.to_string()]);
    let server = server.arg("--store_dir").arg(folder).stderr(Stdio::null()).spawn();
    let server = Process(server.expect("`apt install nats-server`"));
    let started_at = Instant::now();
    while TcpStream::connect(("127.0.0.1", port)).is_err() {
        assert!(started_at.elapsed() < Duration::from_secs(30), "nats-server does not start");
        std::thread::yield_now();
    }
    (server, format!("nats://127.0.0.1:{port}"))
}

#[test]
fn a_killed_worker_loses_and_repeats_nothing() {
    let folder = tempfile::tempdir().expect("a folder for the server's files");
    let (_server, url) = start_server(folder.path());
    let worker = || rehearsal().args(["--fleet", &url]).stdout(Stdio::piped()).spawn();
    let mut killed = Process(worker().expect("it starts"));
    let survivor = worker().expect("it starts");
    // Until there are some results.
    while size_of(folder.path()) < 12_000 {
        std::thread::yield_now();
    }
    killed.0.kill().expect("it is still at work");
    let shared = survivor.wait_with_output().expect("it ends");
    let alone = rehearsal().output().expect("it ends");
    let answer = |bytes: &[u8]| {
        let text = String::from_utf8_lossy(bytes).into_owned();
        // The last line says how long it took.
        text.rsplit_once("\n\n").map(|(answer, _)| answer.to_owned()).unwrap_or_default()
    };
    assert!(answer(&shared.stdout).contains("60 runs"), "{}", answer(&shared.stdout));
    assert_eq!(answer(&shared.stdout), answer(&alone.stdout));
}

/// Rewrites the first stored result as if its worker had seen two different runs of the seed.
async fn mark_as_not_deterministic(url: &str, difference: &str) -> Result<(), async_nats::Error> {
    let context = async_nats::jetstream::new(async_nats::connect(url).await?);
    let names: Vec<String> = context.stream_names().try_collect().await?;
    let name = names.into_iter().find(|name| name.ends_with("-results")).ok_or("no results")?;
    let stream = context.get_stream(&name).await?;
    let mut result: serde_json::Value =
        serde_json::from_slice(&stream.get_raw_message(1).await?.payload)?;
    result[1] = difference.into();
    stream.delete_message(1).await?;
    context.publish(name, serde_json::to_vec(&result)?.into()).await?.await?;
    Ok(())
}

#[test]
fn nondeterminism_that_another_worker_found_fails_the_sweep() -> Result<(), async_nats::Error> {
    let folder = tempfile::tempdir()?;
    let (_server, url) = start_server(folder.path());
    let mut sweep = Command::new(env!("CARGO_BIN_EXE_rehearsal"));
    sweep.args(["sweep", "--seeds", "1..2", "--fleet", &url]);
    assert_eq!(sweep.output()?.status.code(), Some(0));

    let difference = "the runs differ at event 7";
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(mark_as_not_deterministic(&url, difference))?;
    let output = sweep.output()?;
    assert_eq!(output.status.code(), Some(4));
    assert!(String::from_utf8(output.stderr)?.contains(difference));
    Ok(())
}

#[test]
fn an_error_does_not_show_the_password_of_the_server() {
    let server = "nats://me:hunter2@127.0.0.1:1";
    let output = rehearsal().args(["--fleet", server]).stderr(Stdio::piped()).output();
    let error = String::from_utf8(output.expect("the command starts").stderr).expect("it is text");
    assert!(error.contains("nats://me:******@127.0.0.1:1"), "{error}");
}
