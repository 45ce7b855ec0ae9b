//! Formats a [`report::run::Run`] as terminal text, Markdown, JUnit XML or HTML. [`text`] formats a
//! single run; `sweep` (feature `analyses`) formats many.

#[cfg(feature = "analyses")]
pub mod compare;
pub mod diagnosis_rows;
#[cfg(feature = "analyses")]
pub mod document;
#[cfg(feature = "analyses")]
pub mod explain;
pub mod headline;
pub mod html;
pub mod impact_rows;
pub mod incidents;
#[cfg(feature = "analyses")]
pub mod kafka_variants;
#[warn(missing_docs)]
#[cfg(feature = "analyses")]
pub mod monitoring;
pub mod rows;
#[cfg(feature = "analyses")]
pub mod search;
#[cfg(feature = "analyses")]
pub mod sweep;
pub mod table;
pub mod text;
