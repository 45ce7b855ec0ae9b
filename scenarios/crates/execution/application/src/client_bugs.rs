//! Detects librdkafka bugs that stall a correct application. Each bug is recognised by the request
//! that the client fails to send. Both bugs and their workarounds were verified with librdkafka
//! 2.16.0 on real Kafka 4.1.2.

use kafka_wire::{Request, Response, error};

pub struct ClientBug {
    pub description: &'static str,
    pub mitigation: &'static str,
}

const OFFSET_FETCH: ClientBug = ClientBug {
    description: "librdkafka does not retry OffsetFetch after NOT_COORDINATOR, and stops consuming \
         (librdkafka #5586)",
    mitigation: "when poll returns that error, reassign the partitions or exit",
};
const SEND_OFFSETS: ClientBug = ClientBug {
    description: "librdkafka blocks in send_offsets_to_transaction waiting for a coordinator \
         that has left the cluster, until any of its connections closes (librdkafka #5511)",
    mitigation: "connections.max.idle.ms=10000 for the producer",
};

/// Tracks the requests and responses of one process.
#[derive(Default)]
pub struct ClientBugDetector {
    is_librdkafka: bool,
    owes_offset_fetch: bool,
    owes_txn_offset_commit: bool,
    /// The number of brokers in the last Metadata response.
    brokers: usize,
    has_seen_broker_leave: bool,
}

impl ClientBugDetector {
    pub fn on_request(&mut self, request: &Request) {
        match request {
            Request::ApiVersions(body) => {
                let names = ["rdkafka", "confluent-kafka"];
                self.is_librdkafka |=
                    names.iter().any(|name| body.client_software_name.contains(name));
            }
            Request::OffsetFetch(_) | Request::Fetch(_) => self.owes_offset_fetch = false,
            Request::TxnOffsetCommit(_) | Request::EndTxn(_) => self.owes_txn_offset_commit = false,
            _ => {}
        }
    }

    pub fn on_response(&mut self, response: &Response) {
        match response {
            Response::OffsetFetch(body) => {
                let code = body.groups.first().map_or(body.error_code, |group| group.error_code);
                self.owes_offset_fetch = code == error::NOT_COORDINATOR;
            }
            Response::AddOffsetsToTxn(body) => {
                self.owes_txn_offset_commit = body.error_code == error::NONE;
            }
            Response::Metadata(body) => {
                self.has_seen_broker_leave |= body.brokers.len() < self.brokers;
                self.brokers = body.brokers.len();
            }
            _ => {}
        }
    }

    /// The bug that explains why the process makes no progress, if any. Only meaningful for a
    /// stalled process.
    pub fn cause_of_stall(&self) -> Option<&'static ClientBug> {
        if !self.is_librdkafka {
            None
        } else if self.owes_offset_fetch {
            Some(&OFFSET_FETCH)
        } else if self.owes_txn_offset_commit && self.has_seen_broker_leave {
            Some(&SEND_OFFSETS)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use kafka_wire::messages as m;

    use super::*;

    #[test]
    fn only_librdkafka_is_exempted_and_only_until_it_retries() {
        for (library, is_exempted) in [("confluent-kafka-python", true), ("kgo", false)] {
            let mut detector = ClientBugDetector::default();
            let hello = m::ApiVersionsRequest::default().with_client_software_name(library.into());
            detector.on_request(&hello.into());
            let rejection =
                m::OffsetFetchResponse::default().with_error_code(error::NOT_COORDINATOR);
            detector.on_response(&rejection.into());
            assert_eq!(detector.cause_of_stall().is_some(), is_exempted);
            detector.on_request(&m::OffsetFetchRequest::default().into());
            detector.on_response(&m::AddOffsetsToTxnResponse::default().into());
            assert!(detector.cause_of_stall().is_none(), "no broker has left");
        }
    }
}
