//! Uses the library as tests in other crates do.

#![expect(clippy::disallowed_methods, reason = "tests read files that they or the product wrote")]

mod builder;
#[cfg(feature = "guests")]
mod documented;
#[rustfmt::skip]
mod exported;
mod exporter;
mod files;
#[cfg(feature = "guests")]
mod guest_clients;
#[cfg(feature = "guests")]
mod guest_guards;
#[cfg(feature = "guests")]
mod guest_io;
#[cfg(feature = "guests")]
mod guest_search;
#[cfg(feature = "guests")]
mod guests;
mod holds;
mod interactive;
mod on_clusters;
mod typed;

// The documented examples of each release, which must pass after the changelog's upgrade steps.
#[cfg(feature = "guests")]
#[path = "upgraded/0c08d7ab.rs"]
#[rustfmt::skip]
mod compatibility_0c08d7ab;
#[path = "../../../../../../tests/compatibility/92a7b0e8/examples.rs"]
#[rustfmt::skip]
#[expect(unused_must_use, reason = "`Sim::kill` has since come to return a `Result`")]
mod compatibility_92a7b0e8;

#[test]
fn compatibility_examples_differ_only_by_the_upgrade_steps() {
    let upgraded = include_str!("../../../../../../tests/compatibility/0c08d7ab/examples.rs")
        .replace(
            "{kafka::Consumer, shared, time::sleep};\n",
            "{Shared, kafka::Consumer, time::sleep};\n\
             const BILLED: Shared<BTreeSet<i64>> = Shared::new(\"billed\");\n",
        )
        .replace("shared(|billed: &mut BTreeSet<i64>|", "BILLED.with(|billed|");
    assert_eq!(include_str!("upgraded/0c08d7ab.rs"), upgraded);
}
