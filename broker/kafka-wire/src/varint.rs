//! Reads the variable-length integers of messages and records, like Kafka's `ByteUtils`.

/// Reads seven bits per byte, lowest first. `None` if the input ends, or if the number has more
/// than `BYTES_MAX` bytes.
#[inline(always)]
pub(crate) fn read_unsigned<const BYTES_MAX: u32>(
    mut next_byte: impl FnMut() -> Option<u8>,
) -> Option<u64> {
    let mut value = 0;
    for index in 0..BYTES_MAX {
        let byte = next_byte()?;
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Reads a signed number in zigzag encoding, and advances `bytes`. `None` if it is malformed.
#[inline]
pub fn read_varlong(bytes: &mut &[u8]) -> Option<i64> {
    let value = read_unsigned::<10>(|| bytes.split_off_first().copied())?;
    Some((value >> 1) as i64 ^ -((value & 1) as i64))
}

#[cfg(test)]
mod tests {
    use super::read_varlong;

    #[test]
    fn a_varlong_has_one_to_ten_bytes() {
        let read = |mut bytes: &[u8]| read_varlong(&mut bytes).map(|value| (value, bytes.len()));
        assert_eq!(read(&[0x01, 0xff]), Some((-1, 1)));
        assert_eq!(read(&[0xd8, 0x04]), Some((300, 0)));
        assert_eq!(read(&[&[0xff; 9][..], &[0x01]].concat()), Some((i64::MIN, 0)));
        assert_eq!(read(&[&[0xff; 10][..], &[0x01]].concat()), None);
        assert_eq!(read(&[0x80]), None);
    }
}
