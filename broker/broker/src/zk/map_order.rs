//! The iteration orders of maps in Scala 2.12 and Java, which determine the order of fields in
//! znodes.

/// The order of Scala's immutable maps. Up to four keys keep their insertion order. More keys are
/// in a `HashTrieMap`, ordered by groups of five bits of the improved hash.
pub(super) fn sort_as_scala_immutable_map<K>(keys: &mut [K], hash: impl Fn(&K) -> u32) {
    if keys.len() > 4 {
        keys.sort_by_key(|key| {
            let hash = improve_hash(hash(key));
            // The groups of five bits, lowest first.
            (0..7).fold(0u64, |path, group| path << 5 | u64::from(hash >> (5 * group) & 0x1f))
        });
    }
}

/// `HashMap.improve`
fn improve_hash(hash: u32) -> u32 {
    let hash = hash.wrapping_add(!(hash << 9));
    let hash = hash ^ hash >> 14;
    let hash = hash.wrapping_add(hash << 4);
    hash ^ hash >> 10
}

/// The order of Scala's `mutable.HashMap`, which iterates from the end of its table.
pub(super) fn sort_as_scala_mutable_map<K>(keys: &mut [K], hash: impl Fn(&K) -> u32) {
    let mut table = 16;
    // The table grows when it is three quarters full.
    while keys.len() * 4 > table * 3 {
        table *= 2;
    }
    let seed = (table as u32 - 1).count_ones();
    let index = |key: &K| {
        let swapped =
            hash(key).wrapping_mul(BYTESWAP32_FACTOR).swap_bytes().wrapping_mul(BYTESWAP32_FACTOR);
        swapped.rotate_right(seed % 32) >> (32 - seed)
    };
    keys.sort_by_key(|key| std::cmp::Reverse(index(key)));
}

/// The factor of `scala.util.hashing.byteswap32`.
const BYTESWAP32_FACTOR: u32 = 0x9e37_75cd;

/// The order of Java's `Properties` (since Java 9 a `ConcurrentHashMap`, whose initial capacity is
/// 16).
pub(super) fn sort_as_java_properties<K>(keys: &mut [K], hash: impl Fn(&K) -> u32) {
    let mut table = 16;
    while keys.len() * 4 >= table * 3 {
        table *= 2;
    }
    let mask = table as u32 - 1;
    keys.sort_by_key(|key| {
        let hash = hash(key);
        (hash ^ hash >> 16) & mask
    });
}

/// `String.hashCode`
pub(super) fn string_hash_code(text: &str) -> u32 {
    text.encode_utf16().fold(0, |hash, unit| hash.wrapping_mul(31).wrapping_add(u32::from(unit)))
}

/// `TopicPartition.hashCode`
pub(super) fn topic_partition_hash_code(topic: u32, partition: i32) -> u32 {
    31u32.wrapping_add(partition as u32).wrapping_mul(31).wrapping_add(topic)
}
