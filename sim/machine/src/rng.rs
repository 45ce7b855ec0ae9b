//! Deterministic random numbers. Each combination of seed, node, process, component and purpose has
//! its own ChaCha stream, so removing a fault or a random choice does not affect the others. Only
//! integers are generated.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng};

/// Identifies a stream within one process of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RngKey {
    /// The component that uses the stream, or 0 for the machine itself.
    pub component: u64,
    /// What the random numbers are used for.
    pub purpose: &'static str,
}

/// A stream of random numbers.
#[derive(Clone, Debug)]
pub struct Rng(ChaCha8Rng);

impl Rng {
    /// Creates the stream for the given seed, node, incarnation and key. It is identical on every
    /// platform and in every build.
    pub fn for_key(seed: u64, node: &str, incarnation: u64, key: RngKey) -> Self {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_le_bytes());
        bytes[8..16].copy_from_slice(&name_hash(0, node).to_le_bytes());
        bytes[16..24].copy_from_slice(&incarnation.to_le_bytes());
        bytes[24..].copy_from_slice(&key.component.to_le_bytes());
        let mut stream = ChaCha8Rng::from_seed(bytes);
        stream.set_stream(name_hash(0, key.purpose));
        Self(stream)
    }

    /// A uniformly distributed number below `end`.
    ///
    /// # Panics
    /// If `end` is 0.
    #[inline]
    pub fn below(&mut self, end: u64) -> u64 {
        assert!(end > 0, "the range must not be empty");
        // Lemire's multiply-shift. Its bias is below 2^-32 for ranges below 2^32.
        ((u128::from(self.0.next_u64()) * u128::from(end)) >> 64) as u64
    }

    /// A uniformly distributed number from `low` to `high`, inclusive.
    ///
    /// # Panics
    /// If `low > high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        assert!(low <= high, "the range must not be empty");
        match (high - low).checked_add(1) {
            Some(width) => low + self.below(width),
            None => self.0.next_u64(),
        }
    }

    /// Returns `true` with probability `parts / whole`.
    pub fn random_ratio(&mut self, parts: u64, whole: u64) -> bool {
        self.below(whole) < parts
    }

    /// A uniformly distributed 64-bit number.
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Shuffles `items` (Fisher–Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u64 + 1) as usize);
        }
    }

    /// Picks a random element of `items`, or returns `None` if it is empty.
    pub fn choose<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        (!items.is_empty()).then(|| &items[self.below(items.len() as u64) as usize])
    }
}

/// A stable hash (FNV-1a) of `name`, seeded with `parent`. Used to derive stream keys.
#[inline]
pub(crate) fn name_hash(parent: u64, name: &str) -> u64 {
    let mut key = parent ^ 0xcbf2_9ce4_8422_2325;
    for byte in name.bytes() {
        key = (key ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
    }
    key
}
