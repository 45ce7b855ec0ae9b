//! A server of the register. Reads and writes both go through the Raft log.

use std::collections::HashMap;
use std::time::Duration;

use protobuf::Message as _;
use raft::prelude::{Config, Entry, Message, RawNode};
use raft::storage::MemStorage;
use rehearsal::guest::net::{TcpListener, TcpStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::storage::Log;
use crate::{Options, Result, SERVERS};

const TICK: Duration = Duration::from_millis(100);

/// The first byte of a connection. A client follows it with a unique number, which is also the
/// value of a write. The response is the register's value.
pub const READ: u8 = b'r';
pub const WRITE: u8 = b'w';
const PEER: u8 = b'p';

enum Input {
    Raft(Box<Message>),
    Request { kind: u8, number: u64, reply: oneshot::Sender<u64> },
}

struct Server {
    node: RawNode<MemStorage>,
    log: Log,
    peers: HashMap<u64, mpsc::Sender<Message>>,
    replies: HashMap<u64, oneshot::Sender<u64>>,
    value: u64,
}

pub async fn connect(id: u64, kind: u8) -> Result<TcpStream> {
    let mut stream = TcpStream::connect((format!("raft-{id}"), 7000)).await?;
    stream.write_u8(kind).await?;
    Ok(stream)
}

pub async fn serve(id: u64, options: Options) -> Result<()> {
    let mut server = Server::recover(id, options).await?;
    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    let (inputs, mut inbox) = mpsc::channel(64);
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                server.node.tick();
            }
            accepted = listener.accept() => {
                tokio::spawn(receive(accepted?.0, inputs.clone()));
            }
            Some(input) = inbox.recv() => server.handle(input),
        }
        while server.node.has_ready() {
            server.handle_ready().await?;
        }
    }
}

impl Server {
    async fn recover(id: u64, options: Options) -> Result<Self> {
        let mut config = Config { id, election_tick: 10, heartbeat_tick: 3, ..Config::default() };
        if options.pins_election_timeout {
            // `raft` draws the timeout from `rand::thread_rng`, which the seed does not control.
            config.min_election_tick = 7 + 3 * id as usize;
            config.max_election_tick = config.min_election_tick + 1;
            // Otherwise, an outdated server that always times out first blocks every election.
            config.pre_vote = true;
        }
        let log = Log::recover(options.syncs).await?;
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = RawNode::new(&config, log.memory.clone(), &logger)?;
        tracing::info!(term = node.raft.term, entries = node.raft.raft_log.last_index(), "starts");

        let mut peers = HashMap::new();
        for peer in SERVERS {
            let (sender, mut outbox) = mpsc::channel(16);
            tokio::spawn(async move { while send_to(peer, &mut outbox).await.is_err() {} });
            peers.insert(peer, sender);
        }
        Ok(Self { node, log, peers, replies: HashMap::new(), value: 0 })
    }

    fn handle(&mut self, input: Input) {
        match input {
            Input::Raft(message) => drop(self.node.step(*message)),
            Input::Request { kind, number, reply } => {
                if self.node.propose(vec![kind], number.to_be_bytes().into()).is_ok() {
                    self.replies.insert(number, reply);
                }
            }
        }
    }

    async fn handle_ready(&mut self) -> Result<()> {
        let mut ready = self.node.ready();
        self.send(ready.take_messages());
        self.apply(ready.take_committed_entries());
        if ready.must_sync() {
            self.log.save(self.node.raft.hard_state(), ready.entries()).await?;
        }
        self.send(ready.take_persisted_messages());

        let mut light = self.node.advance(ready);
        self.send(light.take_messages());
        self.apply(light.take_committed_entries());
        self.node.advance_apply();
        Ok(())
    }

    fn send(&self, messages: Vec<Message>) {
        for message in messages {
            // Raft tolerates lost messages.
            self.peers[&message.to].try_send(message).ok();
        }
    }

    fn apply(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            // The first entry of each leader is empty.
            let Ok(number) = entry.data[..].try_into().map(u64::from_be_bytes) else { continue };
            if entry.context[..] == [WRITE] {
                self.value = number;
            }
            if let Some(reply) = self.replies.remove(&number) {
                reply.send(self.value).ok();
            }
        }
    }
}

/// Sends messages over one connection, until it fails.
async fn send_to(peer: u64, outbox: &mut mpsc::Receiver<Message>) -> Result<()> {
    let mut next = outbox.recv().await;
    let mut stream = timeout(TICK * 10, connect(peer, PEER)).await??;
    while let Some(message) = next {
        let bytes = message.write_to_bytes()?;
        stream.write_all(&[&(bytes.len() as u32).to_be_bytes()[..], &bytes].concat()).await?;
        next = outbox.recv().await;
    }
    Ok(())
}

async fn receive(mut stream: TcpStream, inputs: mpsc::Sender<Input>) -> Result<()> {
    let kind = stream.read_u8().await?;
    if kind != PEER {
        let (reply, value) = oneshot::channel();
        inputs.send(Input::Request { kind, number: stream.read_u64().await?, reply }).await?;
        return Ok(stream.write_u64(value.await?).await?);
    }
    loop {
        let mut bytes = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut bytes).await?;
        inputs.send(Input::Raft(Box::new(Message::parse_from_bytes(&bytes)?))).await?;
    }
}
