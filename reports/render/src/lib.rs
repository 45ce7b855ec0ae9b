//! Formats a [`report::run::Run`] as terminal text, Markdown, JUnit XML or HTML. [`text`] formats a
//! single run; [`sweep`] formats many.

pub mod compare;
pub mod diagnosis_rows;
pub mod explain;
pub mod headline;
pub mod html;
pub mod impact;
pub mod impact_rows;
pub mod kafka_variants;
pub mod markdown;
#[warn(missing_docs)]
pub mod monitoring;
pub mod rows;
pub mod search;
pub mod sweep;
pub mod table;
pub mod text;
