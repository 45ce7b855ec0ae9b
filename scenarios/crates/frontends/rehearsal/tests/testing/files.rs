//! `rehearsal::tests!` generates a test for each scenario file in a directory.

rehearsal::tests!("tests/testing/scenarios", seeds(1..=2));
