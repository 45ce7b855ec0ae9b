//! Topic name validation (`org.apache.kafka.common.internals.Topic`) and partition selection for
//! internal topics.

/// The limit leaves room for the partition number in the log directory name.
pub const MAX_NAME_LENGTH: usize = 249;

/// Kafka's error message for an invalid topic name; `None` if the name is valid.
pub fn topic_name_error(topic: &str) -> Option<String> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if topic.is_empty() {
        Some("Topic name is illegal, it can't be empty".to_owned())
    } else if topic == "." || topic == ".." {
        Some("Topic name cannot be \".\" or \"..\"".to_owned())
    } else if topic.len() > MAX_NAME_LENGTH {
        let reason = format!("it can't be longer than {MAX_NAME_LENGTH} characters");
        Some(format!("Topic name is illegal, {reason}, topic name: {topic}"))
    } else if !topic.bytes().all(is_legal) {
        let reason = "it contains a character other than ASCII alphanumerics, '.', '_' and '-'";
        Some(format!("Topic name \"{topic}\" is illegal, {reason}"))
    } else {
        None
    }
}

/// Whether the topic's metric names could collide with those of another topic.
pub fn has_collision_chars(topic: &str) -> bool {
    topic.contains(['.', '_'])
}

/// Whether the metric names of two topics collide, because `.` is replaced by `_`.
pub fn has_collision(left: &str, right: &str) -> bool {
    left.replace('.', "_") == right.replace('.', "_")
}

/// The topic in which group coordinators store groups and their offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";

/// The topic in which transaction coordinators store the state of transactional ids.
pub const TRANSACTION_STATE: &str = "__transaction_state";

pub fn is_internal(topic: &str) -> bool {
    matches!(topic, CONSUMER_OFFSETS | TRANSACTION_STATE)
}

/// The partition of an internal topic that stores the state for this name, such as a group id
/// (`GroupMetadataManager.partitionFor`).
pub fn partition_for(name: &str, partitions: i32) -> i32 {
    java_hash(name).checked_abs().unwrap_or(0) % partitions.max(1)
}

/// `String.hashCode`
fn java_hash(text: &str) -> i32 {
    let add = |hash: i32, unit: u16| hash.wrapping_mul(31).wrapping_add(i32::from(unit));
    text.encode_utf16().fold(0, add)
}

#[cfg(test)]
mod tests {
    use super::partition_for;

    /// The expected values come from Java's `Math.abs(name.hashCode()) % 50`.
    #[test]
    fn partition_for_matches_java() {
        let known = [("", 0), ("a", 47), ("billing", 9), ("группа", 8), ("polygenelubricants", 0)];
        for (name, partition) in known {
            assert_eq!(partition_for(name, 50), partition, "{name}");
        }
    }
}
