//! A test harness that runs a client against a scripted server.

use bytes::Bytes;
use machine::testing::MachineHarness;
use machine::{CloseReason, Conn, FrameDecoder, Machine};
use zookeeper::error_code;
use zookeeper::id::{SessionId, Zxid};
use zookeeper::wire::client::{
    ConnectResponse, PASSWORD_LENGTH, ReplyHeader, Request, RequestHeader, Response, Stat,
    WatcherEvent, xid,
};

use crate::streams;

pub struct ClientHarness<M: Machine> {
    pub harness: MachineHarness<M>,
    /// The most recent connection.
    pub conn: Conn,
    answered: usize,
}

impl<M: Machine> ClientHarness<M> {
    /// Boots the client.
    pub fn new(machine: M) -> Self {
        let mut harness = MachineHarness::new(machine).render_with(streams::renderer());
        harness.boot();
        Self { harness, conn: Conn(0), answered: 0 }
    }

    /// Accepts the last connection and opens or resumes this session.
    pub fn accept(&mut self, session: i64) -> &mut Self {
        self.accept_with(session, 6_000)
    }

    /// Accepts the last connection and reports that the session has expired.
    pub fn accept_expired(&mut self) -> &mut Self {
        self.accept_with(0, 0)
    }

    fn accept_with(&mut self, session: i64, timeout_ms: i32) -> &mut Self {
        self.conn = self.harness.connects().last().expect("the client connects").0;
        self.answered = 0;
        self.harness.connected(self.conn);
        let response = ConnectResponse {
            protocol_version: 0,
            timeout_ms,
            session: SessionId(session),
            password: Bytes::from_static(&[7; PASSWORD_LENGTH]),
            read_only: Some(false),
        };
        self.harness.receive(self.conn, response.frame());
        self
    }

    /// Replies to the oldest request.
    pub fn reply(&mut self, zxid: u64, response: Response) -> &mut Self {
        let header = ReplyHeader { xid: self.next_xid(), zxid: Zxid(zxid), err: error_code::OK };
        self.harness.receive(self.conn, response.frame(&header));
        self
    }

    /// Replies to the oldest request with an error.
    pub fn reply_error(&mut self, zxid: u64, err: i32) -> &mut Self {
        let header = ReplyHeader { xid: self.next_xid(), zxid: Zxid(zxid), err };
        self.harness.receive(self.conn, header.frame());
        self
    }

    pub fn reply_to_ping(&mut self) -> &mut Self {
        let header = ReplyHeader { xid: xid::PING, zxid: Zxid(1), err: error_code::OK };
        self.harness.receive(self.conn, header.frame());
        self
    }

    /// Sends a watch event.
    pub fn event(&mut self, event_type: i32, path: &str) -> &mut Self {
        let state = WatcherEvent::SYNC_CONNECTED;
        let path = path.into();
        let event = WatcherEvent { event_type, state, path };
        self.harness.receive(self.conn, event.frame());
        self
    }

    /// Closes the connection, and gives the client time to open another one.
    pub fn reset(&mut self) -> &mut Self {
        self.harness.closed(self.conn, CloseReason::Reset);
        self.wait(2_500)
    }

    pub fn wait(&mut self, ms: u64) -> &mut Self {
        self.harness.advance(machine::Duration::from_millis(ms));
        self
    }

    pub fn comment(&mut self, text: &str) -> &mut Self {
        self.harness.comment(text);
        self
    }

    /// The transcript since the last call.
    pub fn text(&mut self) -> String {
        self.harness.take_transcript()
    }

    /// The requests on the last connection, without pings.
    pub fn requests(&self) -> Vec<(i32, Request)> {
        let mut frames = FrameDecoder::new(usize::MAX);
        for bytes in self.harness.sent(self.conn).iter().skip(1) {
            frames.push(bytes);
        }
        std::iter::from_fn(|| frames.next_frame().expect("any length is allowed"))
            .map(|body| RequestHeader::split(body).expect("a request has a header"))
            .filter(|(header, _)| header.xid != xid::PING)
            .map(|(RequestHeader { xid, opcode }, body)| {
                (xid, Request::decode(opcode, body).expect("a valid request"))
            })
            .collect()
    }

    fn next_xid(&mut self) -> i32 {
        self.answered += 1;
        self.requests().get(self.answered - 1).expect("a request waits for its reply").0
    }
}

pub fn stat(version: i32, mzxid: u64, owner: i64) -> Stat {
    let mzxid = Zxid(mzxid);
    let ephemeral_owner = SessionId(owner);
    Stat { version, mzxid, ephemeral_owner, ..Stat::default() }
}

pub fn data(bytes: &'static [u8], version: i32, mzxid: u64) -> Response {
    Response::Data { data: Some(Bytes::from_static(bytes)), stat: stat(version, mzxid, 0) }
}
