//! A test harness that runs a server against scripted peers and clients.

use bytes::Bytes;
use machine::SortedMap;
use machine::testing::MachineHarness;
use machine::{CloseReason, Conn, Duration};
use zookeeper::id::{Epoch, ServerId, SessionId, Zxid};
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum_peer::QuorumPeer;
use zookeeper::txn::Acl;
use zookeeper::wire::client::{ConnectRequest, PASSWORD_LENGTH, Request};
use zookeeper::wire::election_message::{InitialMessage, Notification, ServerState};
use zookeeper::wire::quorum_packet::{LearnerInfo, PROTOCOL_VERSION, QuorumPacket};

use crate::{config, streams};

pub const NO_PASSWORD: Bytes = Bytes::from_static(&[0; PASSWORD_LENGTH]);

/// A server started on an empty disk.
pub struct ServerHarness {
    pub harness: MachineHarness<QuorumPeer>,
    me: u64,
    round: u64,
    election_conns: SortedMap<u64, Conn>,
}

impl ServerHarness {
    /// Creates server `me` in an ensemble of `servers` servers; standalone if there is only one.
    pub fn new(me: u64, servers: u64, mechanisms: Mechanisms) -> Self {
        let peer = QuorumPeer::new(config::server(me, servers, mechanisms));
        let harness = MachineHarness::new(peer).render_with(streams::renderer());
        let mut server = Self { harness, me, round: 0, election_conns: SortedMap::new() };
        server.harness.boot();
        server.settle();
        server
    }

    /// Makes disk syncs complete only when the test requests it.
    pub fn with_manual_sync(mut self) -> Self {
        self.harness = self.harness.with_manual_sync();
        self
    }

    /// Runs the server until nothing more is due at the current time.
    pub fn settle(&mut self) {
        self.wait(0);
    }

    pub fn wait(&mut self, ms: u64) {
        self.harness.advance(Duration::from_millis(ms));
    }

    /// The transcript since the last call, without wake-ups and syncs that had no effect.
    pub fn text(&mut self) -> String {
        let text = self.harness.take_transcript();
        let lines: Vec<&str> = text.lines().chain([""]).collect();
        let kept = lines.windows(2).filter(|pair| {
            let internal = pair[0].contains("Woke") || pair[0].contains("Synced {");
            !(pair[0].starts_with('>') && internal && !pair[1].starts_with("  "))
        });
        kept.map(|pair| format!("{}\n", pair[0])).collect()
    }

    /// The other two servers vote for `leader`, whose last transaction is `zxid`.
    pub fn elect(&mut self, leader: u64, zxid: Zxid) {
        self.round += 1;
        let me = self.me;
        for peer in (1..=3).filter(|peer| *peer != me) {
            let conn = self.election_conn(peer);
            let vote = Notification {
                state: ServerState::Looking,
                leader: ServerId(leader),
                zxid,
                round: self.round,
                peer_epoch: Some(zxid.epoch()),
            };
            self.harness.receive(conn, vote.encode());
        }
        self.wait(200);
    }

    fn election_conn(&mut self, peer: u64) -> Conn {
        if let Some(conn) = self.election_conns.get(&peer) {
            return *conn;
        }
        let conn = if peer > self.me {
            let conn = self.harness.accept("election", &format!("zk{peer}"));
            let greeting = InitialMessage { server: ServerId(peer), address: None };
            self.harness.receive(conn, greeting.encode());
            conn
        } else {
            let address = format!("zk{peer}:3888");
            let call = self.harness.connects().iter().rfind(|(_, to)| *to == address);
            let conn = call.expect("the server with the larger id connects").0;
            self.harness.connected(conn);
            conn
        };
        self.election_conns.insert(peer, conn);
        conn
    }

    /// The leader accepts the connection of this follower.
    pub fn accept_by_leader(&mut self) -> Conn {
        let (conn, address) =
            self.harness.connects().last().expect("the follower connects to its leader").clone();
        assert!(address.ends_with(":2888"), "{address} is not a quorum port");
        self.harness.connected(conn);
        conn
    }

    /// A follower connects to this leader and sends FOLLOWERINFO.
    pub fn connect_follower(&mut self, id: u64, accepted_epoch: u32) -> Conn {
        let conn = self.harness.accept("quorum", &format!("zk{id}"));
        let info = LearnerInfo {
            server_id: ServerId(id),
            accepted_epoch: Epoch(accepted_epoch),
            protocol_version: PROTOCOL_VERSION,
        };
        self.receive(conn, QuorumPacket::FollowerInfo(info));
        conn
    }

    /// Delivers a packet from another server.
    pub fn receive(&mut self, conn: Conn, packet: QuorumPacket) {
        self.harness.receive(conn, packet.encode());
        self.settle();
    }

    /// The other side closes a connection.
    pub fn reset(&mut self, conn: Conn) {
        self.harness.closed(conn, CloseReason::Reset);
        self.settle();
    }

    /// A client connects and opens a session with a 6 s timeout.
    pub fn connect_client(&mut self) -> Conn {
        self.connect_client_with(SessionId::NONE, NO_PASSWORD, Zxid::ZERO)
    }

    /// A client connects and requests this session.
    pub fn connect_client_with(
        &mut self,
        session: SessionId,
        password: Bytes,
        last_zxid_seen: Zxid,
    ) -> Conn {
        let conn = self.harness.accept("client", "kafka1");
        self.harness.receive(conn, connect_request(session, password, last_zxid_seen).frame());
        self.settle();
        conn
    }

    /// Delivers several client requests together.
    pub fn request(&mut self, conn: Conn, requests: &[(i32, Request)]) {
        let frames: Vec<_> = requests.iter().map(|(xid, request)| request.frame(*xid)).collect();
        self.harness.receive(conn, frames.concat());
        self.settle();
    }
}

pub fn connect_request(
    session: SessionId,
    password: Bytes,
    last_zxid_seen: Zxid,
) -> ConnectRequest {
    let protocol_version = 0;
    let timeout_ms = 6_000;
    let read_only = Some(false);
    ConnectRequest { protocol_version, last_zxid_seen, timeout_ms, session, password, read_only }
}

/// A create with these flags: 1 is ephemeral, 2 sequential.
pub fn create(path: &str, flags: i32) -> Request {
    Request::Create { path: path.into(), data: None, acl: Acl::open_acl_unsafe(), flags }
}

pub fn zxid(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}
