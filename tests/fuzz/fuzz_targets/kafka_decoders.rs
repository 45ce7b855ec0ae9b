//! Fuzzes the decoders for Kafka requests, responses, record batches and metadata records. The
//! first input byte selects the decoder.

#![no_main]

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{Api, decode_request, decode_response, record_batch};
use kraft::metadata::MetadataRecord;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let [kind, api, version, rest @ ..] = data else { return };
    let bytes = Bytes::copy_from_slice(rest);
    match kind % 5 {
        0 => drop(decode_request(bytes, &ApiVersionRanges::for_release(table::V2_5))),
        1 => drop(decode_request(bytes, &ApiVersionRanges::for_kraft_broker(KafkaRelease::LATEST))),
        2 => {
            if let Some(api) = Api::of(i16::from(*api)) {
                drop(decode_response(bytes, api, i16::from(*version)));
            }
        }
        3 => {
            for (_, batch) in record_batch::split_batches(&bytes).unwrap_or_default() {
                drop(record_batch::read_records(&batch));
            }
        }
        _ => drop(MetadataRecord::decode(&bytes)),
    }
});
