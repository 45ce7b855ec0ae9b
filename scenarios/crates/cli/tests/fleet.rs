//! A sweep that several processes share through NATS JetStream loses and repeats nothing, even if
//! one of them is killed. Needs `nats-server`.
#![cfg(feature = "fleet")]

use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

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

#[test]
fn a_killed_worker_loses_and_repeats_nothing() {
    let folder = tempfile::tempdir().expect("a folder for the server's files");
    let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    let port = free.expect("a free port").port();
    let mut server = Command::new("nats-server");
    server.args(["--jetstream", "--addr", "127.0.0.1", "--port", &port.to_string()]);
    let server = server.arg("--store_dir").arg(folder.path()).stderr(Stdio::null()).spawn();
    let _server = Process(server.expect("`apt install nats-server`"));
    let started_at = Instant::now();
    while TcpStream::connect(("127.0.0.1", port)).is_err() {
        assert!(started_at.elapsed() < Duration::from_secs(30), "nats-server does not start");
        std::thread::yield_now();
    }
    let url = format!("nats://127.0.0.1:{port}");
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
