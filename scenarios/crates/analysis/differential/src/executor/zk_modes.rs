//! Queries real ZooKeeper servers for their mode with the `srvr` command, because their files do
//! not identify the leader.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use history::ZkServerMode;
use zookeeper::id::Zxid;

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
        let mut stops = Vec::new();
        for (name, address) in servers {
            let (stop, stopped) = channel();
            let sender = sender.clone();
            thread::spawn(move || {
                loop {
                    if let Some(mode) = query_mode(address) {
                        let _ = sender.send((name.clone(), mode));
                    }
                    // Sleeps until the next query, but wakes up as soon as the sender is dropped.
                    if stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout) {
                        return;
                    }
                }
            });
            stops.push(stop);
        }
        Self { _stops: stops, responses }
    }

    /// The responses since the last call, each with the name of its server.
    pub fn poll(&self) -> Vec<(String, ZkServerMode)> {
        self.responses.try_iter().collect()
    }
}

fn field<'a>(response: &'a str, name: &str) -> Option<&'a str> {
    response.lines().find_map(|line| line.strip_prefix(name))
}

fn query_mode(address: SocketAddr) -> Option<ZkServerMode> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.write_all(b"srvr").ok()?;
    let response = cluster::text::Reader::EXACT.read_from(stream).ok()?;

    Some(match field(&response, "Mode: ") {
        Some("standalone") => ZkServerMode::Standalone,
        Some("leader") => {
            let zxid = u64::from_str_radix(field(&response, "Zxid: 0x")?, 16).ok()?;
            ZkServerMode::Leader(Zxid(zxid).epoch())
        }
        Some(_) => ZkServerMode::Follower,
        None => ZkServerMode::NotServing,
    })
}
