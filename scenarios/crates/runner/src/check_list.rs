//! Every check that a report can name: the invariants, and those by which the runner judges a
//! scenario. `docs/reference/checks.md` is generated from this list.

pub use invariants::CheckDescription;
pub use invariants::SkipReason;
use report::known::KnownBehaviourInfo;
pub use scenario::known_behaviour::KnownBehaviour;

/// The check of `[expect]`'s conditions.
pub const EXPECT: CheckDescription = CheckDescription {
    name: "expect",
    rule: "The expectations of the scenario are met.",
    explanation: "These are `eventually`, `always`, `never` and `finally` in the `[expect]` table, \
        and what a step expects of an admin tool.",
    exemptions: &[],
    suspended_by: &[],
};

/// The check of `[expect]`'s `outage`.
pub const OUTAGE: CheckDescription = CheckDescription {
    name: "outage",
    rule: "Clients are interrupted only as the scenario expects.",
    explanation: "In a scenario with an `[expect]` table, each interruption must be listed in \
        `outage`, and each listed one must happen. `rehearsal accept` writes these entries. A \
        client that never succeeds fails every scenario.",
    exemptions: &[],
    suspended_by: &[],
};

/// The check of `[expect]`'s `recovers`.
pub const RECOVERY: CheckDescription = CheckDescription {
    name: "recovery",
    rule: "After the last fault everything works again.",
    explanation: "The quorum has a leader, all brokers take part, all partitions have a leader and \
        a full ISR, and no client is interrupted. What cannot recover by design is named in the \
        report: for example, a partition whose last in-sync replica is lost for good.",
    exemptions: &[],
    suspended_by: &[],
};

/// The check of `[expect]`'s `no-data-loss`.
pub const DATA_LOSS: CheckDescription = CheckDescription {
    name: "data-loss",
    rule: "No acknowledged record and no committed metadata is lost.",
    explanation: "It applies with `no-data-loss = true` in the `[expect]` table, or with `--deny \
        data-loss`. It also fails for losses that Kafka's design allows, and for records of which \
        no replica has a copy at the end. Kafka's internal topics do not count.",
    exemptions: &[],
    suspended_by: &[],
};

/// The check of a test's own programs.
pub const GUEST: CheckDescription = CheckDescription {
    name: "guest",
    rule: "The programs of a test succeed.",
    explanation: "A guest is a test's own async code in the simulation. It fails the run if it \
        returns an error or panics.",
    exemptions: &[],
    suspended_by: &[],
};

/// The check of the simulated nodes themselves.
pub const PANIC: CheckDescription = CheckDescription {
    name: "panic",
    rule: "No assertion of a simulated server or client fails.",
    explanation: "Raft, ZAB, the controllers, partitions, logs and coordinators assert what they \
        rely on and what they leave behind, and arithmetic must not overflow. No fault and no \
        message of a peer may break that, so a failure is a bug of the simulator. It ends the run, \
        and names the file and the line. A node with an injected defect asserts less, so that the \
        other checks can show what they catch.",
    exemptions: &[],
    suspended_by: &[],
};

/// The invariants, in the order in which they are evaluated.
pub fn invariants() -> impl Iterator<Item = &'static CheckDescription> {
    invariants::ALL_CHECKS.iter().map(|check| &check.description)
}

/// All checks.
pub fn all() -> impl Iterator<Item = &'static CheckDescription> {
    [&EXPECT, &OUTAGE, &RECOVERY, &DATA_LOSS, &GUEST, &PANIC]
        .into_iter()
        .chain(application::verdict::CHECKS)
        .chain(invariants())
}

/// The check with this name.
pub fn find(name: &str) -> Option<&'static CheckDescription> {
    all().find(|check| check.name == name)
}

/// What reports say about a known behaviour.
pub fn describe_known(behaviour: KnownBehaviour) -> KnownBehaviourInfo {
    let description = behaviour.description();
    let mut info = KnownBehaviourInfo::default();
    info.name = description.name.to_owned();
    info.what_happens = description.what_happens.to_owned();
    info.affects = description.affects.to_owned();
    info.source = description.source.to_owned();
    info.avoided_by = description.avoided_by.to_owned();
    info.seen_on = description.evidence.seen_on().iter().map(|it| (*it).to_owned()).collect();
    info.evidence = description.evidence.to_string();
    if !info.seen_on.is_empty() {
        info.evidence += " with a scenario written for this issue, not with your run";
    }
    info
}
