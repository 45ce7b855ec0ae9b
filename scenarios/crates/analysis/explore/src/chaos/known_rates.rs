//! The rates at which known issues occur in sweeps of generated clusters. A new bug with the same
//! symptom as a known issue shows up as a rate far above the recorded one.

use scenario::known_issue::KnownIssue;

/// Occurrences per 10,000 runs, for the Kafka variant with the highest rate. Measured with 2,500
/// seeds each on 2.5 and 3.9 in ZooKeeper mode, and on 3.9 and 4.4 in KRaft mode. Measure them
/// again when the generator changes.
const RATES: &[(KnownIssue, u64)] = &[
    (KnownIssue::NoConnectionTimeout, 412),
    (KnownIssue::AcksZeroMissesNewLeader, 80),
    (KnownIssue::EpochEnteredBeforeHistory, 24),
    (KnownIssue::JoinWaitsForDeadCoordinator, 24),
    (KnownIssue::RepeatedIsrWrite, 16),
    (KnownIssue::FollowerMissesTombstone, 12),
    // Measured in KRaft mode, with 1,000 seeds on 3.9 and 1,500 on 4.4.
    (KnownIssue::MarkerSkipped, 187),
    (KnownIssue::TruncationHidesVoterChange, 80),
    (KnownIssue::UnregisteredBrokerLeads, 80),
    (KnownIssue::RecoveryDeletesLog, 20),
    (KnownIssue::RegistrationKeepsLeadership, 20),
    // Measured with the focused clusters: 6,655 seeds on 4.4, and 948 in ZooKeeper mode.
    (KnownIssue::ReassignmentKeepsOldList, 53),
    (KnownIssue::EpochRenameUndone, 42),
    (KnownIssue::MinIsrChangeErasesElr, 39),
    (KnownIssue::OnlyVoterCommitsBeforeFlush, 29),
    (KnownIssue::HangingTransaction, 24),
];

/// The rate assumed for any issue that is not in [`RATES`].
const RATE_OF_OTHERS: u64 = 10;

/// Out of `runs` runs, the maximum number in which a known issue may occur: four times its recorded
/// rate, plus a margin so that a short sweep does not exceed the limit by chance.
pub fn runs_max(issue: KnownIssue, runs: u64) -> u64 {
    let recorded = RATES.iter().find(|(known, _)| *known == issue);
    let rate = recorded.map_or(RATE_OF_OTHERS, |(_, rate)| *rate);
    4 * rate * runs / 10_000 + 4
}
