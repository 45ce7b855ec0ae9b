//! How often the known issues occur in sweeps of generated clusters. A bug that looks like one of
//! them shows as a rate far above the recorded one.

use scenario::known_behaviour::KnownBehaviour;

/// Runs in 10,000, on the platform with the most: measured with 2,500 seeds each on 2.5 and 3.9
/// with ZooKeeper, and 3.9 and 4.4 with KRaft. Measure them again when the generator changes.
const RATES: &[(KnownBehaviour, u64)] = &[
    (KnownBehaviour::NoConnectionTimeout, 412),
    (KnownBehaviour::AcksZeroMissesNewLeader, 80),
    (KnownBehaviour::EpochEnteredBeforeHistory, 24),
    (KnownBehaviour::JoinWaitsForDeadCoordinator, 24),
    (KnownBehaviour::RepeatedIsrWrite, 16),
    (KnownBehaviour::FollowerMissesTombstone, 12),
    (KnownBehaviour::HangingTransaction, 12),
    (KnownBehaviour::MinIsrChangeErasesElr, 12),
];

/// The rate of all other issues.
const RATE_OF_OTHERS: u64 = 10;

/// In how many of `runs` a known issue may occur: four times its recorded rate, and enough more
/// that a short sweep does not exceed it by chance.
pub fn runs_max(issue: KnownBehaviour, runs: u64) -> u64 {
    let recorded = RATES.iter().find(|(known, _)| *known == issue);
    let rate = recorded.map_or(RATE_OF_OTHERS, |(_, rate)| *rate);
    4 * rate * runs / 10_000 + 4
}
