//! The messages between a leader and its followers: typed `QuorumPacket`s of ZooKeeper, and the
//! snapshot that can follow one of them.
//!
//! Packets follow each other on the stream without a length prefix: each ends where its jute record
//! ends. Which packets are sent when is decided in [`crate::zab`].

use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::data_tree::DataTree;
use crate::data_tree::snapshot::{self, TreeDeserializer};
use crate::id::{Epoch, ServerId, SessionId, Zxid};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError, take_whole};
use crate::txn::{Identity, TxnLogEntry};

/// The protocol version of 3.4 and later, with epochs. Both sides send it.
pub const PROTOCOL_VERSION: i32 = 0x1_0000;
/// Ends a snapshot on the wire.
const SIGNATURE: &str = "BenWasHere";
/// The maximum number of identities per client.
pub const MAX_IDENTITIES: i32 = 256;

/// The types of the packets, as `Leader` defines them.
mod packet_type {
    pub const REQUEST: i32 = 1;
    pub const PROPOSAL: i32 = 2;
    pub const ACK: i32 = 3;
    pub const COMMIT: i32 = 4;
    pub const PING: i32 = 5;
    pub const REVALIDATE: i32 = 6;
    pub const SYNC: i32 = 7;
    pub const INFORM: i32 = 8;
    pub const COMMITANDACTIVATE: i32 = 9;
    pub const NEWLEADER: i32 = 10;
    pub const FOLLOWERINFO: i32 = 11;
    pub const UPTODATE: i32 = 12;
    pub const DIFF: i32 = 13;
    pub const TRUNC: i32 = 14;
    pub const SNAP: i32 = 15;
    pub const OBSERVERINFO: i32 = 16;
    pub const LEADERINFO: i32 = 17;
    pub const ACKEPOCH: i32 = 18;
    pub const INFORMANDACTIVATE: i32 = 19;
}

/// A client request that only the leader can handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderRequest {
    /// A write, a sync, or the opening or closing of a session. The body is the client's own,
    /// without the header.
    Request {
        session: SessionId,
        cxid: i32,
        opcode: i32,
        body: Bytes,
        /// The client's identities, for ACL checks.
        identities: Arc<[Identity]>,
    },
    /// Checks whether a session is still open after its client has moved from another server.
    Revalidate { session: SessionId, timeout_ms: i32 },
}

/// One packet between a leader and a learner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumPacket {
    /// Follower to leader, on behalf of a client.
    LeaderRequest(LeaderRequest),
    /// Leader to follower: log this transaction.
    Proposal(Arc<TxnLogEntry>),
    /// Follower to leader: this transaction is on the follower's disk. With counter 0, it
    /// acknowledges NEWLEADER: the follower has the leader's history.
    Ack { zxid: Zxid },
    /// Leader to follower: a quorum has acknowledged this transaction.
    Commit { zxid: Zxid },
    /// Leader to follower, with the leader's last proposal. The follower returns it with the
    /// sessions that were active since the last ping, and their timeouts in ms.
    Ping { zxid: Zxid, touch_table: Option<Vec<(SessionId, i32)>> },
    /// Leader to follower: the response to [`LeaderRequest::Revalidate`].
    Revalidated { session: SessionId, valid: bool },
    /// Leader to follower: the follower's oldest sync is complete.
    Sync,
    /// Leader to observer: this transaction is committed.
    Inform(Arc<TxnLogEntry>),
    /// Leader to follower: the leader's whole history has been sent. The zxid is the epoch with
    /// counter 0.
    NewLeader { zxid: Zxid },
    /// Follower to leader: the follower's id, and the last epoch it accepted.
    FollowerInfo(LearnerInfo),
    /// Leader to follower: a quorum has the leader's history, so the follower may serve clients.
    UpToDate,
    /// Leader to follower: the missing transactions follow as proposals, up to this one.
    Diff { zxid: Zxid },
    /// Leader to follower: remove everything after this transaction from the log.
    Trunc { zxid: Zxid },
    /// Leader to follower: the leader's whole tree follows, as of this transaction.
    Snap { zxid: Zxid },
    /// The tree that follows SNAP.
    Snapshot(Box<DataTree>),
    /// Observer to leader: the observer's id, and the last epoch it accepted.
    ObserverInfo(LearnerInfo),
    /// Leader to follower: the new epoch, and [`PROTOCOL_VERSION`].
    LeaderInfo { epoch: Epoch, protocol: i32 },
    /// Follower to leader: the follower accepts the epoch. Contains its last logged zxid and the
    /// epoch of the last leader whose history it has. `current_epoch` is `None` if the follower had
    /// already accepted this epoch, so that the leader does not count this acknowledgement.
    AckEpoch { current_epoch: Option<Epoch>, last_zxid: Zxid },
}

/// The identity of a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LearnerInfo {
    pub server_id: ServerId,
    pub accepted_epoch: Epoch,
    /// [`PROTOCOL_VERSION`].
    pub protocol_version: i32,
}

impl LearnerInfo {
    fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        out.long(self.server_id.0.cast_signed()).int(self.protocol_version)
    }

    /// Bytes after the protocol version are ignored: 3.5 adds the version of its configuration.
    fn read(zxid: Zxid, r: &mut InputArchive) -> Result<Self, ReadError> {
        let server_id = ServerId(r.long()?.cast_unsigned());
        Ok(Self { server_id, accepted_epoch: zxid.epoch(), protocol_version: r.int()? })
    }
}

impl QuorumPacket {
    /// Encodes the packet for the stream.
    pub fn encode(&self) -> Bytes {
        // The zxid of packets that do not concern a transaction is −1.
        const NONE: Zxid = Zxid(u64::MAX);
        let mut out = OutputArchive::new();
        let mut identities = None;
        let (kind, zxid, data) = match self {
            Self::LeaderRequest(LeaderRequest::Request {
                session,
                cxid,
                opcode,
                body,
                identities: of_client,
            }) => {
                identities = Some(of_client);
                let data = out.long(session.0).int(*cxid).int(*opcode).raw(body);
                (packet_type::REQUEST, NONE, Some(data))
            }
            Self::LeaderRequest(LeaderRequest::Revalidate { session, timeout_ms }) => {
                (packet_type::REVALIDATE, NONE, Some(out.long(session.0).int(*timeout_ms)))
            }
            Self::Revalidated { session, valid } => {
                (packet_type::REVALIDATE, NONE, Some(out.long(session.0).bool(*valid)))
            }
            Self::Proposal(entry) => {
                (packet_type::PROPOSAL, entry.header.zxid, Some(out.raw(&entry.bytes)))
            }
            Self::Inform(entry) => {
                (packet_type::INFORM, entry.header.zxid, Some(out.raw(&entry.bytes)))
            }
            Self::Ack { zxid } => (packet_type::ACK, *zxid, None),
            Self::Commit { zxid } => (packet_type::COMMIT, *zxid, None),
            Self::Ping { zxid, touch_table } => {
                let touched = touch_table.as_ref().map(|sessions| {
                    sessions.iter().fold(&mut out, |out, (session, timeout_ms)| {
                        out.long(session.0).int(*timeout_ms)
                    })
                });
                (packet_type::PING, *zxid, touched)
            }
            Self::Sync => (packet_type::SYNC, Zxid::ZERO, None),
            Self::NewLeader { zxid } => (packet_type::NEWLEADER, *zxid, None),
            Self::FollowerInfo(info) => {
                let zxid = Zxid::new(info.accepted_epoch, 0);
                (packet_type::FOLLOWERINFO, zxid, Some(info.write(&mut out)))
            }
            Self::ObserverInfo(info) => {
                let zxid = Zxid::new(info.accepted_epoch, 0);
                (packet_type::OBSERVERINFO, zxid, Some(info.write(&mut out)))
            }
            Self::UpToDate => (packet_type::UPTODATE, NONE, None),
            Self::Diff { zxid } => (packet_type::DIFF, *zxid, None),
            Self::Trunc { zxid } => (packet_type::TRUNC, *zxid, None),
            Self::Snap { zxid } => (packet_type::SNAP, *zxid, None),
            Self::Snapshot(tree) => return encode_snapshot(tree),
            Self::LeaderInfo { epoch, protocol } => {
                (packet_type::LEADERINFO, Zxid::new(*epoch, 0), Some(out.int(*protocol)))
            }
            Self::AckEpoch { current_epoch, last_zxid } => {
                // The epoch is a signed number in Java, but never reaches 2^31.
                let epoch = current_epoch.map_or(-1, |epoch| epoch.0.cast_signed());
                (packet_type::ACKEPOCH, *last_zxid, Some(out.int(epoch)))
            }
        };
        let data = data.map(|data| std::mem::take(data).finish());
        let mut packet = OutputArchive::new();
        packet.int(kind).zxid(zxid).buffer(data.as_deref());
        match identities {
            Some(all) => packet
                .vector(all, |out, identity| out.string(&identity.scheme).string(&identity.id)),
            None => packet.int(-1),
        };
        packet.finish()
    }

    fn decode(
        kind: i32,
        zxid: Zxid,
        data: Option<Bytes>,
        identities: Vec<Identity>,
    ) -> Result<Self, Malformed> {
        let has_data = data.is_some();
        let data = data.unwrap_or_default();
        let mut r = InputArchive::new(&data);
        Ok(match kind {
            packet_type::REQUEST => {
                let session = SessionId(r.long()?);
                let cxid = r.int()?;
                let opcode = r.int()?;
                let body = r.into_remaining();
                let identities = identities.into();
                let request = LeaderRequest::Request { session, cxid, opcode, body, identities };
                Self::LeaderRequest(request)
            }
            packet_type::PROPOSAL => Self::Proposal(Arc::new(TxnLogEntry::decode(data)?)),
            packet_type::INFORM => Self::Inform(Arc::new(TxnLogEntry::decode(data)?)),
            packet_type::ACK => Self::Ack { zxid },
            packet_type::COMMIT => Self::Commit { zxid },
            // Apache's servers commit a `reconfig` with these two, which name the next leader.
            packet_type::COMMITANDACTIVATE if r.remaining() == size_of::<i64>() => {
                Self::Commit { zxid }
            }
            packet_type::INFORMANDACTIVATE if has_data => {
                r.long()?;
                Self::Inform(Arc::new(TxnLogEntry::decode(r.into_remaining())?))
            }
            packet_type::PING => {
                let mut touched = Vec::new();
                while r.remaining() > 0 {
                    touched.push((SessionId(r.long()?), r.int()?));
                }
                Self::Ping { zxid, touch_table: has_data.then_some(touched) }
            }
            packet_type::REVALIDATE => {
                let session = SessionId(r.long()?);
                if r.remaining() == 1 {
                    return Ok(Self::Revalidated { session, valid: r.bool()? });
                }
                let timeout_ms = r.int()?;
                Self::LeaderRequest(LeaderRequest::Revalidate { session, timeout_ms })
            }
            packet_type::SYNC => Self::Sync,
            packet_type::NEWLEADER => Self::NewLeader { zxid },
            packet_type::FOLLOWERINFO => Self::FollowerInfo(LearnerInfo::read(zxid, &mut r)?),
            packet_type::OBSERVERINFO => Self::ObserverInfo(LearnerInfo::read(zxid, &mut r)?),
            packet_type::UPTODATE => Self::UpToDate,
            packet_type::DIFF => Self::Diff { zxid },
            packet_type::TRUNC => Self::Trunc { zxid },
            packet_type::SNAP => Self::Snap { zxid },
            packet_type::LEADERINFO => Self::LeaderInfo { epoch: zxid.epoch(), protocol: r.int()? },
            packet_type::ACKEPOCH => {
                let current_epoch = u32::try_from(r.int()?).ok().map(Epoch);
                Self::AckEpoch { current_epoch, last_zxid: zxid }
            }
            _ => return Err(Malformed("type of a quorum packet")),
        })
    }
}

/// Encodes a tree in the format that follows SNAP.
pub fn encode_snapshot(tree: &DataTree) -> Bytes {
    let mut out = OutputArchive::new();
    out.raw(&snapshot::encode(tree)).string(SIGNATURE);
    out.finish()
}

/// The receiving side of a connection between leader and learner.
#[derive(Clone, Debug, Default)]
pub struct QuorumPacketStream {
    pending: BytesMut,
    /// The snapshot being received after SNAP, and its zxid.
    snapshot: Option<(Zxid, Box<TreeDeserializer>)>,
}

impl QuorumPacketStream {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the next chunk of the stream.
    pub fn push(&mut self, piece: &Bytes) {
        self.pending.extend_from_slice(piece);
    }

    /// The next complete packet. After an error the stream cannot be read any further.
    pub fn take(&mut self) -> Result<Option<QuorumPacket>, Malformed> {
        if self.snapshot.is_some() {
            return self.take_snapshot();
        }
        let packet = take_whole(&mut self.pending, |r| {
            let kind = r.int()?;
            let zxid = r.zxid()?;
            let data = r.buffer()?;
            let identities = (0..r.count(MAX_IDENTITIES)?)
                .map(|_| Ok(Identity { scheme: r.string()?, id: r.string()? }));
            Ok((kind, zxid, data, identities.collect::<Result<_, ReadError>>()?))
        })?;
        let Some((kind, zxid, data, identities)) = packet else { return Ok(None) };
        let packet = QuorumPacket::decode(kind, zxid, data, identities)?;
        if matches!(packet, QuorumPacket::Snap { .. }) {
            self.snapshot = Some((zxid, Box::default()));
        }
        Ok(Some(packet))
    }

    fn take_snapshot(&mut self) -> Result<Option<QuorumPacket>, Malformed> {
        let Some((zxid, mut tree)) = self.snapshot.take() else { return Ok(None) };
        if tree.push(&self.pending.split())? {
            let mut rest = BytesMut::from(tree.remaining());
            if let Some(signature) = take_whole(&mut rest, |r| r.string())? {
                self.pending = rest;
                return match &*signature {
                    SIGNATURE => Ok(Some(QuorumPacket::Snapshot(Box::new(tree.finish(zxid)?)))),
                    _ => Err(Malformed("signature of a snapshot")),
                };
            }
        }
        self.snapshot = Some((zxid, tree));
        Ok(None)
    }
}
