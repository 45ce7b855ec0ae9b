//! Our messages against those of the crate `kafka-protocol`, in all versions that both have.
//!
//! Messages grow by random changes of their bytes. Whatever ours writes, the other one must read,
//! and write again to the same bytes.

use bytes::Bytes;
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable, Request};
use kafka_wire::codec::{Codec, Encoding, Reader};
use kafka_wire::fetch::FetchRequest;
use kafka_wire::produce::ProduceRequest;
use kafka_wire::{Api, ApiRequest, messages as ours};
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};

const ATTEMPTS: usize = 60;

fn through_ours<T: Codec>(bytes: &[u8], encoding: Encoding) -> Option<Vec<u8>> {
    let message = T::read(&mut Reader::new(Bytes::copy_from_slice(bytes), encoding))?;
    let mut written = Vec::new();
    message.write(&mut written, encoding);
    Some(written)
}

fn through_theirs<T: Decodable + Encodable>(bytes: &[u8], version: i16) -> Option<Vec<u8>> {
    let message = T::decode(&mut Bytes::copy_from_slice(bytes), version).ok()?;
    let mut written = Vec::new();
    message.encode(&mut written, version).ok()?;
    Some(written)
}

fn compare<Ours: Codec + Default, Theirs: Decodable + Encodable>(
    api: Api,
    version: i16,
    rng: &mut TestRng,
) {
    let encoding = Encoding { version, is_flexible: api.is_flexible(version) };
    let mut bytes = Vec::new();
    Ours::default().write(&mut bytes, encoding);
    for _ in 0..ATTEMPTS {
        let other = through_theirs::<Theirs>(&bytes, version);
        assert_eq!(other.as_ref(), Some(&bytes), "{api:?} in version {version}");
        // A small number makes an array or a string longer, and the filling is its content.
        let mut changed = bytes.clone();
        let at = rng.next_u32() as usize % (bytes.len() + 1);
        changed.truncate(at);
        changed.push(2);
        changed.extend(
            (0..200).map(|_| u8::from(encoding.is_flexible && !rng.next_u32().is_multiple_of(4))),
        );
        if let Some(grown) = through_ours::<Ours>(&changed, encoding)
            && grown.len() >= bytes.len()
        {
            bytes = grown;
        }
    }
}

fn compare_api<Ours, Theirs>()
where
    Ours: ApiRequest<Response: Default> + Codec + Default,
    Theirs: Request,
{
    assert_eq!(Ours::API.key(), Theirs::KEY);
    let rng = &mut TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    for version in Theirs::VERSIONS.min..=Theirs::VERSIONS.max {
        compare::<Ours, Theirs>(Ours::API, version, rng);
        compare::<Ours::Response, Theirs::Response>(Ours::API, version, rng);
    }
}

#[test]
fn produce_and_fetch_are_written_alike() {
    compare_api::<ProduceRequest, theirs::ProduceRequest>();
    compare_api::<FetchRequest, theirs::FetchRequest>();
}

#[test]
fn generated_messages_are_written_alike() {
    macro_rules! compare {
        ($($request:ident)*) => { $(compare_api::<ours::$request, theirs::$request>();)* };
    }
    compare! {
        ApiVersionsRequest MetadataRequest ListOffsetsRequest OffsetCommitRequest OffsetFetchRequest
        JoinGroupRequest CreateTopicsRequest AddPartitionsToTxnRequest DescribeConfigsRequest
        AlterPartitionRequest ConsumerGroupHeartbeatRequest DescribeTopicPartitionsRequest
    }
}
