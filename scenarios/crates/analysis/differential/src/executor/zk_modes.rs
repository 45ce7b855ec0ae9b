//! Queries real ZooKeeper servers for their mode with the `srvr` command, because their files do
//! not identify the leader.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use history::ZkServerMode;
use zookeeper::id::Epoch;

const INTERVAL: Duration = Duration::from_millis(200);

pub struct ZkModes {
    responses: Receiver<(String, ZkServerMode)>,
    /// Each thread ends when its sender is dropped.
    _stops: Vec<Sender<()>>,
}

impl ZkModes {
    /// Starts one polling thread per server, because a paused server does not respond.
    pub fn start(servers: impl Iterator<Item = (String, SocketAddr)>) -> Self {
        let (sender, responses) = channel();
        let start = |(name, address): (String, SocketAddr)| {
            let (stop, stopped) = channel();
            let sender = sender.clone();
            thread::spawn(move || {
                loop {
                    if let Some(mode) = query_mode(address) {
                        let _ = sender.send((name.clone(), mode));
                    }
                    if stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout) {
                        return;
                    }
                }
            });
            stop
        };
        Self { _stops: servers.map(start).collect(), responses }
    }

    /// The responses since the last call, each with the name of its server.
    pub fn poll(&self) -> Vec<(String, ZkServerMode)> {
        self.responses.try_iter().collect()
    }
}

fn query_mode(address: SocketAddr) -> Option<ZkServerMode> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.write_all(b"srvr").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let field = |name| response.lines().find_map(|line| line.strip_prefix(name));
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
