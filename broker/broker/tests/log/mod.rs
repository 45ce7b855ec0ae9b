//! The logs of a broker: the exact file format, and processes that end at any point.

mod background_tasks;
mod compaction;
mod crashes;
mod file_format;
mod harness;
mod leader_epochs;
mod producers;
mod reads;
mod recovery;
mod truncation;
mod validation;
