//! The tests of KRaft without a broker.

mod recorded_metadata;
