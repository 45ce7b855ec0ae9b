//! A simple LZ77-style compressor for repetitive data such as records. It favours speed over
//! compression ratio.
//!
//! The output is a series of sequences, each with a literal length, the literal bytes, a match
//! length and a match distance. Lengths and distances are 16 bits wide, so the input must be
//! shorter than 64 KiB.

/// Shorter matches are not worth encoding.
const MATCH_BYTES_MIN: usize = 8;

pub(super) fn compress(input: &[u8]) -> Box<[u8]> {
    assert!(input.len() <= usize::from(u16::MAX), "lengths must fit in 16 bits");
    let mut output = Vec::with_capacity(input.len() / 4);
    // The most recent input position for each hash value.
    let mut last_seen = [0_u16; 1024];
    let mut at = 0;
    let mut new_from = 0;
    while let Some(next) = input[at..].first_chunk::<4>() {
        let hash = u32::from_le_bytes(*next).wrapping_mul(0x9e37_79b1) >> 22;
        let before = std::mem::replace(&mut last_seen[hash as usize], at as u16) as usize;
        let length = if before < at { common_len(&input[before..], &input[at..]) } else { 0 };
        if length < MATCH_BYTES_MIN {
            at += 1;
            continue;
        }
        put_sequence(&mut output, &input[new_from..at], length, at - before);
        at += length;
        new_from = at;
    }
    put_sequence(&mut output, &input[new_from..], 0, 0);
    output.into()
}

fn put_sequence(output: &mut Vec<u8>, new: &[u8], length: usize, distance: usize) {
    output.extend((new.len() as u16).to_le_bytes());
    output.extend(new);
    output.extend((length as u16).to_le_bytes());
    output.extend((distance as u16).to_le_bytes());
}

/// The length of the common prefix of two slices.
fn common_len(left: &[u8], right: &[u8]) -> usize {
    let words = left.as_chunks::<8>().0;
    let right_words = right.as_chunks::<8>().0;
    let words = words.iter().zip(right_words).take_while(|(left, right)| left == right).count();
    let rest = &left[words * 8..];
    let right_rest = &right[words * 8..];
    words * 8 + rest.iter().zip(right_rest).take_while(|(left, right)| left == right).count()
}

/// `length` is the decompressed length.
pub(super) fn decompress(mut input: &[u8], length: usize) -> Vec<u8> {
    let mut output = Vec::with_capacity(length);
    let number = |input: &mut &[u8]| {
        let (number, rest) =
            input.split_first_chunk().expect("the input was produced by `compress`");
        *input = rest;
        usize::from(u16::from_le_bytes(*number))
    };
    while !input.is_empty() {
        let new = number(&mut input);
        let (new, rest) = input.split_at(new);
        output.extend_from_slice(new);
        input = rest;
        let mut repeated = number(&mut input);
        let distance = number(&mut input);
        while repeated > 0 {
            // A match may overlap the bytes that it produces.
            let part = repeated.min(distance);
            output.extend_from_within(output.len() - distance..output.len() - distance + part);
            repeated -= part;
        }
    }
    output
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{compress, decompress};

    proptest! {
        #[test]
        fn compression_round_trips(
            parts in prop::collection::vec((any::<u8>(), 0..5_u8, 0..300_usize), 0..40),
        ) {
            let part = |(first, step, length): (u8, u8, usize)| {
                (0..length).map(move |at| first.wrapping_add(step.wrapping_mul(at as u8)))
            };
            let bytes: Vec<u8> = parts.into_iter().flat_map(part).collect();
            prop_assert_eq!(decompress(&compress(&bytes), bytes.len()), bytes);
        }
    }

    #[test]
    fn similar_records_compress_well() {
        let record = |number: u32| format!("{number:012}{:.<90}", " 1600000000000000 p1");
        let bytes: Vec<u8> = (0..150).flat_map(|number| record(number).into_bytes()).collect();
        let compressed = compress(&bytes);
        assert!(compressed.len() * 8 < bytes.len(), "{} of {}", compressed.len(), bytes.len());
        assert_eq!(decompress(&compressed, bytes.len()), bytes);
    }
}
