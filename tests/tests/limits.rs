//! Parsers must not panic or allocate unbounded memory for any input from the network or from disk.
//! All of them are tested with random and partly valid bytes under a memory limit for the whole
//! process. An allocation above the limit fails and aborts the process.

use std::alloc::System;

use bytes::Bytes;
use cap::Cap;
use import::{Source, import_sources};
use machine::FrameDecoder;
use machine::testing::MachineHarness;
use proptest::prelude::*;
use zookeeper::config::QuorumPeerConfig;
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum_peer::QuorumPeer;
use zookeeper::release::table;
use zookeeper::txn::TxnLogEntry;
use zookeeper::wire::client::{ConnectRequest, ConnectResponse, Request, RequestHeader, Response};
use zookeeper::wire::election_message::ElectionMessageStream;
use zookeeper::wire::quorum_packet::QuorumPacketStream;

/// The process-wide memory limit. Allocating a buffer for a declared length of 2 GiB would exceed
/// it, as would a vector with that many elements.
const LIMIT: usize = 256 * 1024 * 1024;

#[global_allocator]
static MEMORY: Cap<System> = Cap::new(System, LIMIT);

/// Random bytes with large lengths and small numbers at positions where structure is expected.
fn hostile() -> impl Strategy<Value = Vec<u8>> {
    let word = prop_oneof![
        any::<[u8; 4]>(),
        Just([0x7f, 0xff, 0xff, 0xff]),
        Just([0xff; 4]),
        Just([0x40, 0, 0, 0]),
        Just([0, 0, 0, 14]),
        (0u8..20).prop_map(|small| [0, 0, 0, small]),
    ];
    prop::collection::vec(word, 0..40).prop_map(|words| words.concat())
}

proptest! {
    #[test]
    fn the_client_protocol_is_safe(bytes in hostile(), opcode in -12i32..110) {
        let bytes = Bytes::from(bytes);
        // The result does not matter here, only that the parsers return.
        drop(ConnectRequest::decode(bytes.clone()));
        drop(ConnectResponse::decode(bytes.clone()));
        drop(RequestHeader::split(bytes.clone()));
        drop(Request::decode(opcode, bytes.clone()));
        drop(Response::decode(opcode, bytes.clone()));
        let mut frames = FrameDecoder::new(0xf_ffff);
        frames.push(&bytes);
        while let Ok(Some(_)) = frames.next_frame() {}
    }

    #[test]
    fn the_server_protocols_are_safe(bytes in hostile()) {
        let bytes = Bytes::from(bytes);
        drop(TxnLogEntry::decode(bytes.clone()));
        let mut packets = QuorumPacketStream::new();
        packets.push(&bytes);
        while let Ok(Some(_)) = packets.take() {}
        let mut votes = ElectionMessageStream::new();
        votes.push(&bytes);
        drop(votes.take_initial_message());
        while let Ok(Some(_)) = votes.take() {}
    }

    #[test]
    fn the_client_port_handles_arbitrary_bytes(pieces in prop::collection::vec(hostile(), 1..5)) {
        let mut harness = MachineHarness::new(QuorumPeer::new(standalone()));
        harness.boot().advance(machine::Duration::from_secs(1));
        for piece in pieces {
            let conn = harness.accept("client", "10.0.0.1");
            if !piece.is_empty() {
                harness.receive(conn, piece);
            }
        }
    }

    #[test]
    fn a_server_handles_arbitrary_data_files(
        log in hostile(), snapshot in hostile(), epoch in hostile()
    ) {
        let mut harness = MachineHarness::new(QuorumPeer::new(standalone()));
        let with_head = |head: &[u8], body: Vec<u8>| [head, &body].concat();
        let log = with_head(b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0", log);
        let snapshot = with_head(b"ZKSN\0\0\0\x02\xff\xff\xff\xff\xff\xff\xff\xff", snapshot);
        harness.disk().write_file("/data/version-2/log.1", log);
        harness.disk().write_file("/data/version-2/snapshot.1", snapshot);
        harness.disk().write_file("/data/version-2/acceptedEpoch", epoch);
        harness.boot().advance(machine::Duration::from_secs(1));
    }

    #[test]
    fn config_and_scenario_parsers_handle_arbitrary_text(text in "\\PC{0,200}", bytes in hostile()) {
        for text in [text, String::from_utf8_lossy(&bytes).into_owned()] {
            drop(scenario::parse(&text, "scenario.toml"));
            let named = |name: &str| Source { name: name.to_owned(), text: text.clone() };
            drop(import_sources(&[named("docker-compose.yml")]));
            drop(import_sources(&[named("zoo.cfg")]));
        }
    }
}

#[test]
fn the_memory_limit_is_in_effect() {
    assert!(MEMORY.limit() == LIMIT && MEMORY.allocated() < LIMIT / 4, "{}", MEMORY.allocated());
}

fn standalone() -> QuorumPeerConfig {
    let settings = [("dataDir", "/data"), ("clientPort", "2181")];
    let settings: Vec<_> =
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let release = table::V3_6_3;
    let mechanisms = Mechanisms::default();
    QuorumPeerConfig::from_properties(&settings, None, release, mechanisms)
        .expect("the configuration is valid")
        .0
}
