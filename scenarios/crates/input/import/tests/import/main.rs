//! Importer tests: small example files for each rule, and fuzz tests.

mod cases;
mod fuzz;
mod properties;
