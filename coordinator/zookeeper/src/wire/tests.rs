//! Wire format tests. Every message must round-trip, some are compared with bytes derived
//! from the format, and corrupt messages must be rejected.

use std::sync::Arc;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::client::*;
use super::election_message::{ElectionMessageStream, InitialMessage, Notification, ServerState};
use super::quorum_packet::{
    LeaderRequest, LearnerInfo, PROTOCOL_VERSION, QuorumPacket, QuorumPacketStream, encode_snapshot,
};
use crate::data_tree::DataTree;
use crate::id::{Epoch, ServerId, SessionId, Zxid};
use crate::jute::Malformed;
use crate::txn::{Acl, Identity, Txn, TxnHeader, TxnLogEntry};

const SESSION: SessionId = SessionId(-2);
const PASSWORD: Bytes = Bytes::from_static(&[7; PASSWORD_LENGTH]);
const DATA: Option<Bytes> = Some(Bytes::from_static(b"data"));

fn path() -> Arc<str> {
    "/a/é".into()
}

fn acl() -> Arc<[Acl]> {
    let bob = Acl { perms: -1, scheme: "digest".into(), id: "bob:x".into() };
    Acl::open_acl_unsafe().iter().cloned().chain([bob]).collect()
}

fn stat() -> Stat {
    Stat {
        czxid: Zxid(1),
        mzxid: Zxid(u64::MAX),
        ctime: -3,
        mtime: 4,
        version: 5,
        cversion: -6,
        aversion: 7,
        ephemeral_owner: SESSION,
        data_length: 9,
        num_children: 10,
        pzxid: Zxid(11),
    }
}

fn requests() -> Vec<Request> {
    let path = path();
    let version = -1;
    let watch = true;
    let parts = vec![
        Request::Create { path: path.clone(), data: DATA, acl: acl(), flags: 3 },
        Request::Create2 { path: path.clone(), data: None, acl: [].into(), flags: 0 },
        Request::CreateContainer { path: path.clone(), data: DATA, acl: acl(), flags: 4 },
        Request::CreateTtl { path: path.clone(), data: DATA, acl: acl(), flags: 5, ttl_ms: 9 },
        Request::Delete { path: path.clone(), version: 7 },
        Request::SetData { path: path.clone(), data: DATA, version },
        Request::Check { path: path.clone(), version },
    ];
    let data = vec![path.clone()];
    let exist = Vec::new();
    let child = vec![path.clone(), "/".into()];
    let mut requests = vec![
        Request::Exists { path: path.clone(), watch },
        Request::GetData { path: path.clone(), watch: false },
        Request::GetAcl { path: path.clone() },
        Request::SetAcl { path: path.clone(), acl: acl(), version },
        Request::GetChildren { path: path.clone(), watch },
        Request::GetChildren2 { path: path.clone(), watch },
        Request::AddWatch { path: path.clone(), mode: 1 },
        Request::CheckWatches { path: path.clone(), watcher_type: 2 },
        Request::RemoveWatches { path: path.clone(), watcher_type: 3 },
        Request::GetEphemerals { prefix: path.clone() },
        Request::GetAllChildrenNumber { path: path.clone() },
        Request::MultiRead(vec![Request::GetData { path: path.clone(), watch }]),
        Request::SetWatches2 { relative_zxid: Zxid(9), paths: Box::default() },
        Request::WhoAmI,
        Request::Sync { path },
        Request::Multi(Vec::new()),
        Request::Multi(parts.clone()),
        Request::Ping,
        Request::CloseSession,
        Request::Auth { kind: 0, scheme: "digest".into(), auth: DATA },
        Request::SetWatches { relative_zxid: Zxid(9), data, exist, child },
        Request::Unknown { opcode: 16 },
    ];
    requests.extend(parts.into_iter().filter(|part| part.opcode() != opcode::CHECK));
    requests
}

/// Responses with the opcodes of their requests.
fn responses() -> Vec<(i32, Response)> {
    let path = path();
    let stat = stat();
    let children = vec!["b".into(), "c".into()];
    let results = vec![
        MultiResult::Create { path: path.clone() },
        MultiResult::Create2 { path: path.clone(), stat },
        MultiResult::Delete,
        MultiResult::SetData { stat },
        MultiResult::Check,
        MultiResult::Error { code: -101 },
    ];
    vec![
        (opcode::CREATE, Response::Create { path: path.clone() }),
        (opcode::CREATE2, Response::Create2 { path: path.clone(), stat }),
        (opcode::EXISTS, Response::Stat(stat)),
        (opcode::SET_DATA, Response::Stat(stat)),
        (opcode::GET_DATA, Response::Data { data: DATA, stat }),
        (opcode::GET_DATA, Response::Data { data: None, stat }),
        (opcode::GET_CHILDREN, Response::Children { children: children.clone() }),
        (opcode::GET_CHILDREN2, Response::Children2 { children, stat }),
        (opcode::GET_ACL, Response::Acl { acl: acl(), stat }),
        (opcode::SYNC, Response::Sync { path }),
        (opcode::MULTI, Response::Multi(results)),
        (opcode::DELETE, Response::Empty),
    ]
}

fn entries() -> Vec<TxnLogEntry> {
    let path = path();
    let parts = vec![
        Txn::Create {
            path: path.clone(),
            data: None,
            acl: acl(),
            ephemeral: true.into(),
            parent_cversion: -1,
        },
        Txn::Delete { path: path.clone() },
        Txn::SetData { path: path.clone(), data: DATA, version: 7 },
        Txn::SetAcl { path: path.clone(), acl: acl(), version: 7 },
        Txn::Check { path, version: 7 },
        Txn::Error { code: -101 },
    ];
    let others = [
        Txn::Multi(parts.clone()),
        Txn::Multi(Vec::new()),
        Txn::CreateSession { timeout_ms: 6_000 },
        Txn::CloseSession,
    ];
    let header = TxnHeader { session: SESSION, cxid: -3, zxid: Zxid(u64::MAX), time_ms: -4 };
    parts.into_iter().chain(others).map(|txn| TxnLogEntry::new(header, txn)).collect()
}

fn packets() -> Vec<QuorumPacket> {
    let zxid = Zxid(0x7_0000_0001);
    let session = SESSION;
    let timeout_ms = 6_000;
    let server_id = ServerId(2);
    let accepted_epoch = Epoch(5);
    let info = LearnerInfo { server_id, accepted_epoch, protocol_version: PROTOCOL_VERSION };
    let cxid = 3;
    let opcode = 1;
    let body = Bytes::from_static(b"body");
    let touch_table = Some(vec![(session, timeout_ms), (SessionId(1), -1)]);
    let mut packets = vec![
        QuorumPacket::LeaderRequest(LeaderRequest::Request {
            session,
            cxid,
            opcode,
            body,
            identities: [Identity { scheme: "digest".into(), id: "bob:x".into() }].into(),
        }),
        QuorumPacket::LeaderRequest(LeaderRequest::Revalidate { session, timeout_ms }),
        QuorumPacket::Revalidated { session, valid: true },
        QuorumPacket::Ack { zxid },
        QuorumPacket::Commit { zxid },
        QuorumPacket::Ping { zxid, touch_table: None },
        QuorumPacket::Ping { zxid, touch_table },
        QuorumPacket::Snap { zxid: Zxid(7) },
        QuorumPacket::Snapshot(Box::new(tree(Zxid(7)))),
        QuorumPacket::Sync,
        QuorumPacket::UpToDate,
        QuorumPacket::NewLeader { zxid },
        QuorumPacket::Diff { zxid },
        QuorumPacket::Trunc { zxid },
        QuorumPacket::FollowerInfo(info),
        QuorumPacket::ObserverInfo(info),
        QuorumPacket::LeaderInfo { epoch: Epoch(6), protocol: PROTOCOL_VERSION },
        QuorumPacket::AckEpoch { current_epoch: Some(Epoch(5)), last_zxid: zxid },
        QuorumPacket::AckEpoch { current_epoch: None, last_zxid: zxid },
    ];
    let entries = entries().into_iter().map(Arc::new);
    packets.extend(entries.clone().map(QuorumPacket::Proposal));
    packets.extend(entries.map(QuorumPacket::Inform));
    packets
}

fn tree(last_zxid: Zxid) -> DataTree {
    let mut tree = DataTree::new();
    tree.advance_last_zxid(last_zxid);
    tree
}

fn connect_request(read_only: Option<bool>) -> ConnectRequest {
    let protocol_version = 0;
    let last_zxid_seen = Zxid(0x1_0000_0002);
    let timeout_ms = 18_000;
    let session = SESSION;
    let password = PASSWORD;
    ConnectRequest { protocol_version, last_zxid_seen, timeout_ms, session, password, read_only }
}

/// The body of a frame.
fn body(frame: Bytes) -> Bytes {
    let mut frames = machine::FrameDecoder::new(MAX_REQUEST_FRAME);
    frames.push(&frame);
    let body = frames.next_frame().expect("not too long").expect("complete");
    assert_eq!(frames.buffered_len(), 0);
    body
}

#[test]
fn client_messages_round_trip() {
    for request in requests() {
        let (header, body) = RequestHeader::split(body(request.frame(9))).expect("a header");
        assert_eq!(header, RequestHeader { xid: 9, opcode: request.opcode() });
        assert_eq!(Request::decode(header.opcode, body), Ok(request));
    }
    let header = ReplyHeader { xid: 9, zxid: Zxid(8), err: error_code::OK };
    for (opcode, response) in responses() {
        let (found, body) = ReplyHeader::split(body(response.frame(&header))).expect("a header");
        assert_eq!(found, header);
        assert_eq!(Response::decode(opcode, body), Ok(response));
    }
    for read_only in [None, Some(true)] {
        let request = connect_request(read_only);
        assert_eq!(ConnectRequest::decode(body(request.frame())), Ok(request));
        let response = ConnectResponse { session: SESSION, ..ConnectResponse::expired(read_only) };
        assert_eq!(ConnectResponse::decode(body(response.frame())), Ok(response));
    }
    let event = WatcherEvent { event_type: 1, state: WatcherEvent::SYNC_CONNECTED, path: path() };
    let (header, body) = ReplyHeader::split(body(event.frame())).expect("a header");
    assert_eq!((header.xid, header.err), (xid::NOTIFICATION, error_code::OK));
    assert_eq!(WatcherEvent::decode(body), Ok(event));
}

#[test]
fn log_entries_round_trip() {
    for entry in entries() {
        assert_eq!(TxnLogEntry::decode(entry.bytes.clone()), Ok(entry));
    }
}

/// Compares with hexadecimal digits that may contain spaces.
fn assert_bytes(bytes: &[u8], expected: &str) {
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(hex, expected.split_whitespace().collect::<String>());
}

#[test]
fn client_messages_byte_for_byte() {
    let zeros = Bytes::from_static(&[0; PASSWORD_LENGTH]);
    let session = SessionId::NONE;
    let password = zeros;
    let connect = ConnectRequest { session, password, ..connect_request(Some(false)) };
    let expected = "0000002d 00000000 0000000100000002 00004650 0000000000000000
        00000010 00000000000000000000000000000000 00";
    assert_bytes(&connect.frame(), expected);

    let data = Some(Bytes::from_static(b"hi"));
    let acl = Acl::open_acl_unsafe();
    let create = Request::Create { path: "/a".into(), data, acl, flags: 3 };
    let expected = "00000033 00000007 00000001 00000002 2f61 00000002 6869
        00000001 0000001f 00000005 776f726c64 00000006 616e796f6e65 00000003";
    assert_bytes(&create.frame(7), expected);

    let codes = [error_code::OK, error_code::BAD_VERSION, error_code::RUNTIME_INCONSISTENCY];
    let failed = Response::Multi(codes.map(|code| MultiResult::Error { code }).into());
    let header = ReplyHeader { xid: 1, zxid: Zxid(2), err: error_code::OK };
    let expected = "00000040 00000001 0000000000000002 00000000 ffffffff 00 00000000 00000000
        ffffffff 00 ffffff99 ffffff99 ffffffff 00 fffffffe fffffffe ffffffff 01 ffffffff";
    assert_bytes(&failed.frame(&header), expected);
}

#[test]
fn transactions_and_quorum_packets_byte_for_byte() {
    let entry = |zxid, txn| {
        let header = TxnHeader { session: SessionId(1), cxid: 2, zxid: Zxid(zxid), time_ms: 4 };
        TxnLogEntry::new(header, txn)
    };
    let data = Some(Bytes::from_static(&[0xff]));
    let acl = Acl::open_acl_unsafe();
    let create =
        Txn::Create { path: "/a".into(), data, acl, ephemeral: false.into(), parent_cversion: 1 };
    let create = entry(0x1_0000_0003, create);
    let expected = "0000000000000001 00000002 0000000100000003 0000000000000004 00000001
        00000002 2f61 00000001 ff 00000001 0000001f 00000005 776f726c64 00000006 616e796f6e65
        00 00000001";
    assert_bytes(&create.bytes, expected);
    let proposal = format!("00000002 0000000100000003 0000004b {expected} ffffffff");
    assert_bytes(&QuorumPacket::Proposal(create.into()).encode(), &proposal);

    let parts =
        vec![Txn::Delete { path: "/b".into() }, Txn::Check { path: "/c".into(), version: 7 }];
    let expected = "0000000000000001 00000002 0000000000000005 0000000000000004 0000000e 00000002
        00000002 00000006 00000002 2f62 0000000d 0000000a 00000002 2f63 00000007";
    assert_bytes(&entry(5, Txn::Multi(parts)).bytes, expected);

    let close = entry(6, Txn::CloseSession);
    let expected = "0000000000000001 00000002 0000000000000006 0000000000000004 fffffff5";
    assert_bytes(&close.bytes, expected);
    // Since 3.6, a list of paths follows.
    let longer = [&close.bytes[..], &[0, 0, 0, 0]].concat();
    assert_eq!(TxnLogEntry::decode(longer.into()).map(|entry| entry.txn), Ok(Txn::CloseSession));

    let server_id = ServerId(2);
    let accepted_epoch = Epoch(5);
    let info = LearnerInfo { server_id, accepted_epoch, protocol_version: PROTOCOL_VERSION };
    let expected = "0000000b 0000000500000000 0000000c 0000000000000002 00010000 ffffffff";
    assert_bytes(&QuorumPacket::FollowerInfo(info).encode(), expected);
    let ack_epoch = QuorumPacket::AckEpoch { current_epoch: None, last_zxid: Zxid(9) };
    let expected = "00000012 0000000000000009 00000004 ffffffff ffffffff";
    assert_bytes(&ack_epoch.encode(), expected);
    let expected = "0000000c ffffffffffffffff ffffffff ffffffff";
    assert_bytes(&QuorumPacket::UpToDate.encode(), expected);

    let znode = "00000000 ffffffffffffffff".to_owned() + &"00".repeat(60);
    let expected = format!(
        "00000000 00000000 00000000 {znode} 0000000a 2f7a6f6f6b6565706572 {znode}
        00000010 2f7a6f6f6b65657065722f71756f7461 {znode} 00000001 2f
        0000000a 42656e5761734865726500000000"
    );
    assert_bytes(&[&encode_snapshot(&DataTree::new())[..], &[0; 4]].concat(), &expected);
}

#[test]
fn election_messages_byte_for_byte() {
    let vote = Notification {
        state: ServerState::Looking,
        leader: ServerId(3),
        zxid: Zxid(0x1_0000_0001),
        round: 2,
        peer_epoch: Some(Epoch(1)),
    };
    let expected = "00000028 00000000 0000000000000003 0000000100000001 0000000000000002
        0000000000000001 00000001";
    assert_bytes(&vote.encode(), expected);
    let greeting = InitialMessage { server: ServerId(1), address: Some("h:1".into()) };
    assert_bytes(&greeting.encode(), "ffffffffffff0000 0000000000000001 00000003 683a31");
    let greeting = InitialMessage { server: ServerId(1), address: None };
    assert_bytes(&greeting.encode(), "0000000000000001");
}

#[test]
fn a_snapshot_without_its_signature_is_rejected() {
    let mut stream = QuorumPacketStream::new();
    stream.push(&QuorumPacket::Snap { zxid: Zxid(1) }.encode());
    let snapshot = encode_snapshot(&DataTree::new());
    stream.push(&snapshot.slice(..snapshot.len() - 14));
    assert_eq!(stream.take(), Ok(Some(QuorumPacket::Snap { zxid: Zxid(1) })));
    assert_eq!(stream.take(), Ok(None));
    stream.push(&Bytes::from_static(b"\0\0\0\x02no"));
    assert_eq!(stream.take(), Err(Malformed("signature of a snapshot")));
}

/// Splits a stream into chunks of these lengths, repeating them as needed.
fn pieces(mut stream: Bytes, lengths: &[usize]) -> Vec<Bytes> {
    let lengths = lengths.iter().cycle();
    let pieces = lengths.map_while(|length| {
        (!stream.is_empty()).then(|| stream.split_to((*length).min(stream.len())))
    });
    pieces.collect()
}

proptest! {
    #[test]
    fn packets_are_decoded_from_arbitrary_chunks(lengths in vec(1_usize..60, 1..8)) {
        let packets = packets();
        let sent: Vec<_> = packets.iter().map(QuorumPacket::encode).collect();
        let mut stream = QuorumPacketStream::new();
        let mut received = Vec::new();
        for piece in pieces(sent.concat().into(), &lengths) {
            stream.push(&piece);
            while let Some(packet) = stream.take()? {
                received.push(packet);
            }
        }
        prop_assert_eq!(received, packets);
    }

    #[test]
    fn votes_are_decoded_from_arbitrary_chunks(
        lengths in vec(1_usize..60, 1..8), has_address: bool
    ) {
        let address = has_address.then(|| "h:1".into());
        let greeting = InitialMessage { server: ServerId(3), address };
        let states = [ServerState::Looking, ServerState::Following, ServerState::Leading];
        let votes = states.map(|state| {
            let peer_epoch = (state != ServerState::Leading).then_some(Epoch(1));
            let leader = ServerId(u64::MAX);
            let zxid = Zxid(u64::MAX);
            Notification { state, leader, zxid, round: 7, peer_epoch }
        });
        let sent = [greeting.encode(), votes.map(|vote| vote.encode()).concat().into()].concat();
        let mut stream = ElectionMessageStream::new();
        let mut greeted = None;
        let mut received = Vec::new();
        for piece in pieces(sent.into(), &lengths) {
            stream.push(&piece);
            if greeted.is_none() {
                greeted = stream.take_initial_message()?;
            }
            while greeted.is_some() && let Some(vote) = stream.take()? {
                received.push(vote);
            }
        }
        prop_assert_eq!(greeted, Some(greeting));
        prop_assert_eq!(received, votes);
    }

    #[test]
    fn arbitrary_bytes_are_decoded_or_rejected(
        bytes in vec(prop_oneof![Just(0_u8), any::<u8>()], 0..200),
        opcode in -12..110,
    ) {
        decode_all(opcode, &bytes.into())?;
    }

    /// Nearly valid messages exercise more of the decoder than random bytes do.
    #[test]
    fn corrupt_messages_are_decoded_or_rejected(
        message: Index,
        at: Index,
        byte: u8,
        length: Index,
    ) {
        let requests = requests().into_iter().map(|request| (request.opcode(), request.body()));
        let packets = packets().into_iter().map(|packet| (0, packet.encode()));
        let messages: Vec<_> = requests.chain(packets).collect();
        let (opcode, message) = message.get(&messages);
        let mut bytes = [&message[..], &[0]].concat();
        *at.get_mut(&mut bytes) = byte;
        bytes.truncate(length.index(bytes.len()) + 1);
        decode_all(*opcode, &bytes.into())?;
    }
}

/// Passes the bytes to every decoder. The decoded value must not be much larger than the bytes.
fn decode_all(opcode: i32, bytes: &Bytes) -> Result<(), TestCaseError> {
    let _ = TxnLogEntry::decode(bytes.clone());
    let _ = Notification::decode(bytes);
    let _ = ConnectRequest::decode(bytes.clone());
    let _ = ConnectResponse::decode(bytes.clone());
    let _ = WatcherEvent::decode(bytes.clone());
    let max_len = 1 + bytes.len();
    match Request::decode(opcode, bytes.clone()) {
        Ok(Request::Multi(parts)) => prop_assert!(parts.len() * 9 <= max_len),
        Ok(Request::SetAcl { acl, .. }) => prop_assert!(acl.len() * 12 <= max_len),
        _ => {}
    }
    match Response::decode(opcode, bytes.clone()) {
        Ok(Response::Multi(results)) => prop_assert!(results.len() * 9 <= max_len),
        Ok(Response::Children { children }) => prop_assert!(children.len() * 4 <= max_len),
        _ => {}
    }
    for before in [Bytes::new(), QuorumPacket::Snap { zxid: Zxid::ZERO }.encode()] {
        let mut stream = QuorumPacketStream::new();
        stream.push(&before);
        stream.push(bytes);
        while let Ok(Some(_)) = stream.take() {}
    }
    let mut stream = ElectionMessageStream::new();
    stream.push(bytes);
    if let Ok(Some(_)) = stream.take_initial_message() {
        while let Ok(Some(_)) = stream.take() {}
    }
    Ok(())
}
