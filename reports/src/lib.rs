//! Reports about runs, for people and programs. This crate contains plain data and does not depend
//! on Kafka or ZooKeeper.
//!
//! All reports are based on [`run::Run`]. [`text`] formats a single run, [`summary`] many of them.

pub mod application;
pub mod compare;
pub mod diagnosis;
pub mod explain;
pub mod headline;
pub mod html;
pub mod inspect;
pub mod known;
pub mod not_simulated;
pub mod operation;
pub mod origin;
pub mod platforms;
pub mod run;
pub mod search;
pub mod story;
pub mod style;
pub mod summary;
pub mod survey;
pub mod sweep;
pub mod table;
pub mod text;
pub mod timeline;
pub mod traffic;
pub mod why;
