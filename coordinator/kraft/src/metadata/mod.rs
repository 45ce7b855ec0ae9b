//! The content of the metadata log (KIP-631): its records, and the image of the cluster that
//! results from them. Controllers, brokers and checks all replay the log with this code.

mod metadata_image;
mod records;

pub use metadata_image::{
    BROKER_RESOURCE, ELR_FEATURE, MetadataDelta, MetadataImage, TOPIC_RESOURCE, TopicImage,
};
pub use records::*;
