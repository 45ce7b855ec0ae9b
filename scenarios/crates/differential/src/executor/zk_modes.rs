//! Asks real ZooKeeper servers for their mode, with the command `srvr`. Their files do not tell who
//! leads.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use history::ZkServerMode;
use zookeeper::id::Epoch;

const INTERVAL: Duration = Duration::from_millis(200);

pub struct ZkModes {
    answers: Receiver<(String, ZkServerMode)>,
    /// Each thread ends when its sender is dropped.
    _stops: Vec<Sender<()>>,
}

impl ZkModes {
    /// Each server has a thread, since one that is paused does not answer.
    pub fn start(servers: impl Iterator<Item = (String, SocketAddr)>) -> Self {
        let (sender, answers) = channel();
        let start = |(name, address): (String, SocketAddr)| {
            let (stop, stopped) = channel();
            let sender = sender.clone();
            thread::spawn(move || {
                loop {
                    if let Some(mode) = ask(address) {
                        let _ = sender.send((name.clone(), mode));
                    }
                    if stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout) {
                        return;
                    }
                }
            });
            stop
        };
        Self { _stops: servers.map(start).collect(), answers }
    }

    /// The answers since the last call, each with the name of its server.
    pub fn poll(&self) -> Vec<(String, ZkServerMode)> {
        self.answers.try_iter().collect()
    }
}

fn ask(address: SocketAddr) -> Option<ZkServerMode> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.write_all(b"srvr").ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let field = |name| answer.lines().find_map(|line| line.strip_prefix(name));
    Some(match field("Mode: ") {
        Some("standalone") => ZkServerMode::Standalone,
        Some("leader") => {
            let zxid = u64::from_str_radix(field("Zxid: 0x")?, 16).ok()?;
            ZkServerMode::Leader(Epoch((zxid >> 32) as u32))
        }
        Some(_) => ZkServerMode::Follower,
        None => ZkServerMode::NotServing,
    })
}
