//! `rehearsal::tests!` generates a test for each scenario file in a folder.

rehearsal::tests!("tests/testing/scenarios", seeds(1..=2));
