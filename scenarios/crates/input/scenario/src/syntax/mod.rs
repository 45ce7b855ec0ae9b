//! The text of a scenario file: tokens, TOML tables, keys, times, and the diagnostics about them.

pub(crate) mod file_context;
pub(crate) mod formatter;
pub(crate) mod keys;
pub(crate) mod lexer;
pub(crate) mod limits;
pub(crate) mod synonyms;
pub(crate) mod table_reader;
pub(crate) mod table_writer;
pub mod time;
