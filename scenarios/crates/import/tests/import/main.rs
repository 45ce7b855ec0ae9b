//! The importer of cluster files: small files for each rule, and arbitrary text.

mod cases;
mod fuzz;
mod properties;
