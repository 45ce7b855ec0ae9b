//! Fuzzes the decoders for ZooKeeper's client protocol, its quorum and election protocols, and its
//! transaction log entries. The first input byte selects the decoder.

#![no_main]

use bytes::Bytes;
use zookeeper::txn::TxnLogEntry;
use zookeeper::wire::client::{ConnectRequest, ConnectResponse, Request, Response};
use zookeeper::wire::election_message::ElectionMessageStream;
use zookeeper::wire::quorum_packet::QuorumPacketStream;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let [kind, opcode, rest @ ..] = data else { return };
    let opcode = i32::from(opcode.cast_signed());
    let bytes = Bytes::copy_from_slice(rest);
    match kind % 7 {
        0 => drop(ConnectRequest::decode(bytes)),
        1 => drop(ConnectResponse::decode(bytes)),
        2 => drop(Request::decode(opcode, bytes)),
        3 => drop(Response::decode(opcode, bytes)),
        4 => drop(TxnLogEntry::decode(bytes)),
        5 => {
            let mut packets = QuorumPacketStream::new();
            packets.push(&bytes);
            while let Ok(Some(_)) = packets.take() {}
        }
        _ => {
            let mut votes = ElectionMessageStream::new();
            votes.push(&bytes);
            drop(votes.take_initial_message());
            while let Ok(Some(_)) = votes.take() {}
        }
    }
});
