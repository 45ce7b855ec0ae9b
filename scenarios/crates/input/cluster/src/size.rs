//! Parses sizes and data rates.

/// Parses a size with a unit, in bytes: `500MB`, `1.5 TB`, `100GiB`, or Kubernetes' `100Gi` and
/// `100G`. `KB` to `PB` are powers of 1000.
pub fn parse_size(text: &str) -> Option<u64> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let prefix = unit.strip_suffix('B').unwrap_or(unit);
    let (prefix, base) = prefix.strip_suffix('i').map_or((prefix, 1_000), |rest| (rest, 1_024));
    let prefix = if prefix == "k" { "K" } else { prefix };
    let power = ["", "K", "M", "G", "T", "P"].iter().position(|known| *known == prefix)?;
    // Scale all digits first and divide last, so that fractions need no floating point.
    let (whole, fraction) = number.trim_end().split_once('.').unwrap_or((number.trim_end(), ""));
    let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
    let scaled = u128::from(digits) * u128::pow(base, power as u32);
    let bytes = scaled / 10_u128.checked_pow(fraction.len() as u32)?;
    i64::try_from(bytes).ok().map(i64::cast_unsigned)
}

/// Parses a data rate, in bytes per second: `50MB/s`, `10Gbit/s` or `10Gbps`.
pub fn parse_data_rate(text: &str) -> Option<u64> {
    let text = text.trim();
    match text.strip_suffix("bit/s").or(text.strip_suffix("bps")) {
        Some(bits) => Some(parse_size(&format!("{bits}B"))? / 8),
        None => parse_size(text.strip_suffix("/s").filter(|size| size.ends_with('B'))?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_decimal_or_binary_and_bits_are_not_bytes() {
        let sizes = ["7B", "1.5 TB", "2Gi", "2GiB", "3k"].map(parse_size);
        assert_eq!(sizes, [7, 1_500_000_000_000, 2 << 30, 2 << 30, 3_000].map(Some));
        for text in ["500", "GB", "-1GB", "1Gb", "1gb", "1.2.3GB", "99999999PB"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
        let rates = ["50MB/s", "1Gbit/s", "1Gbps", "50Mb/s", "50M/s", "50MB"].map(parse_data_rate);
        assert_eq!(
            rates,
            [Some(50_000_000), Some(125_000_000), Some(125_000_000), None, None, None]
        );
    }
}
