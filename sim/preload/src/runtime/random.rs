//! Seeded random numbers, generated with SplitMix64.

use super::memory::{Global, UserBytes};

static SEED: Global<u64> = Global::new(0);
static DRAWS: Global<i64> = Global::new(0);

pub fn set_seed(seed: i64) {
    SEED.set(seed.cast_unsigned());
}

/// A number that depends only on the seed and the key.
pub fn hash(key: [i64; 2]) -> u64 {
    key.into_iter().fold(SEED.get(), |state, part| {
        let mut bits = state.wrapping_add(part.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15));
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    })
}

pub fn next() -> u64 {
    DRAWS.update(|draws| draws + 1);
    hash([-1, DRAWS.get()])
}

/// Fills the buffer with random bytes and returns its length.
pub fn fill(buffer: UserBytes) -> i64 {
    for offset in (0..buffer.length()).step_by(8) {
        buffer.write(offset, &next().to_ne_bytes());
    }
    buffer.length() as i64
}
