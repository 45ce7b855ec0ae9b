//! KRaft tests that run without a broker.

mod recorded_metadata;
