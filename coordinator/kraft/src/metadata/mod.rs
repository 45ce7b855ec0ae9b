//! The contents of the metadata log (KIP-631): its records, and the cluster image built from them.
//! Controllers, brokers and invariants all replay the log with this code.

mod metadata_image;
mod records;

pub use metadata_image::{
    BROKER_RESOURCE, ELR_FEATURE, MetadataDelta, MetadataImage, TOPIC_RESOURCE, TopicImage,
};
pub use records::*;
