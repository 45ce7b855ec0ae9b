//! Tests for broker logs: the exact file format, and crashes at arbitrary points.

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
