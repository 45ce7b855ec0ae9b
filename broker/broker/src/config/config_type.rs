//! Config value types, and Kafka's error messages for invalid values (`ConfigDef.Type`,
//! `ConfigDef.Validator`).

use super::endpoint::split_list;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConfigType {
    /// A 16-bit integer with this minimum.
    Short(i64),
    /// A 32-bit integer with this minimum.
    Int(i64),
    /// A 32-bit integer with this minimum and maximum.
    IntBetween(i64, i64),
    /// A 64-bit integer with this minimum.
    Long(i64),
    Boolean,
    Text,
    /// A decimal fraction from 0 to 1.
    Double,
    ValidString(&'static [&'static str]),
    /// A comma-separated list of these values.
    ValidList(&'static [&'static str]),
    List,
    /// `*`, or a list of `PARTITION:BROKER`.
    ReplicaList,
}

pub(crate) const ANY_INT: ConfigType = ConfigType::Int(i32::MIN as i64);
pub(crate) const ANY_LONG: ConfigType = ConfigType::Long(i64::MIN);

impl ConfigType {
    /// The type's id in the wire protocol (`DescribeConfigsResponse.ConfigType`).
    pub(crate) fn id(self) -> i8 {
        match self {
            Self::Boolean => 1,
            Self::Text | Self::ValidString(_) => 2,
            Self::Int(_) | Self::IntBetween(..) => 3,
            Self::Short(_) => 4,
            Self::Long(_) => 5,
            Self::Double => 6,
            Self::ValidList(_) | Self::List | Self::ReplicaList => 7,
        }
    }

    pub(crate) fn is_list(self) -> bool {
        self.id() == Self::List.id()
    }

    /// Validates a value.
    ///
    /// # Errors
    /// Returns the message of Kafka's `ConfigException` if the value is invalid.
    pub(crate) fn check(self, key: &str, value: &str) -> Result<(), String> {
        let number = |min: i64, number: Option<i64>, name: &str| match number {
            None => Some(format!("Not a number of type {name}")),
            Some(number) => (number < min).then(|| format!("Value must be at least {min}")),
        };
        let one_of = |valid: &[&str], value: &str| {
            let is_valid = valid.contains(&value);
            (!is_valid).then(|| format!("String must be one of: {}", valid.join(", ")))
        };
        let reason = match self {
            Self::Int(min) => number(min, value.parse::<i32>().ok().map(i64::from), "INT"),
            Self::Short(min) => number(min, value.parse::<i16>().ok().map(i64::from), "SHORT"),
            Self::IntBetween(min, max) => match value.parse::<i32>().ok().map(i64::from) {
                Some(number) if number > max => Some(format!("Value must be no more than {max}")),
                parsed => number(min, parsed, "INT"),
            },
            Self::Long(min) => number(min, value.parse().ok(), "LONG"),
            Self::Boolean if parse_boolean(value).is_none() => {
                Some("Expected value to be either true or false".to_owned())
            }
            Self::Boolean | Self::Text | Self::List => None,
            Self::ReplicaList => (!is_replica_list(value))
                .then(|| "Value must be * or a list of [partitionId]:[brokerId]".to_owned()),
            Self::Double => double_error(value).map(str::to_owned),
            Self::ValidString(valid) => one_of(valid, value),
            Self::ValidList(valid) => split_list(value).find_map(|item| one_of(valid, item)),
        };
        match reason {
            None => Ok(()),
            Some(reason) => Err(format!("Invalid value {value} for configuration {key}: {reason}")),
        }
    }
}

/// `ThrottledReplicaListValidator`
fn is_replica_list(value: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_replica = |item: &str| {
        item.split_once(':')
            .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
    };
    value == "*" || split_list(value).all(is_replica)
}

/// Parses `true` or `false`, ignoring case.
pub(crate) fn parse_boolean(value: &str) -> Option<bool> {
    value.to_ascii_lowercase().parse().ok()
}

/// Validates a fraction as text, because the broker avoids floating-point numbers.
fn double_error(value: &str) -> Option<&'static str> {
    let (whole, fraction) = value.split_once('.').unwrap_or((value, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let is_zero = |text: &str| text.bytes().all(|byte| byte == b'0');
    let positive = whole.strip_prefix('-').unwrap_or(whole);
    if !is_number(positive) || !is_number(fraction) || positive.len() + fraction.len() == 0 {
        Some("Not a number of type DOUBLE")
    } else if whole.starts_with('-') && !(is_zero(positive) && is_zero(fraction)) {
        Some("Value must be at least 0")
    } else if is_zero(positive) || (positive.trim_start_matches('0') == "1" && is_zero(fraction)) {
        None
    } else {
        Some("Value must be no more than 1")
    }
}
