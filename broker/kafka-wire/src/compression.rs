//! Record batch compression codecs (`CompressionType`), numbered as in the batch attributes.

use std::io::{Read, Write};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    None = 0,
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

impl Compression {
    pub(crate) fn of_id(id: i16) -> Option<Self> {
        let all = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];
        all.into_iter().find(|codec| *codec as i16 == id)
    }

    /// Parses a topic's `compression.type` (`BrokerCompressionType`). Returns `None` for
    /// `producer`.
    pub fn of_broker_name(name: &str) -> Option<Self> {
        match name {
            "uncompressed" => Some(Self::None),
            "gzip" => Some(Self::Gzip),
            "snappy" => Some(Self::Snappy),
            "lz4" => Some(Self::Lz4),
            "zstd" => Some(Self::Zstd),
            _ => None,
        }
    }
}

/// The maximum decompressed size of one batch. Without a limit, a few bytes could expand to any
/// size.
const DECOMPRESSED_BYTES_MAX: usize = 32 << 20;

/// The snappy-java stream header: a magic string and two version numbers. Length-prefixed blocks
/// follow it. Other clients send a single block instead.
const XERIAL_HEADER: &[u8; 16] = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";

/// Returns `None` if the data is invalid or exceeds the size limit.
pub(crate) fn decompress(codec: Compression, bytes: &[u8]) -> Option<Vec<u8>> {
    let reader: &mut dyn Read = match codec {
        Compression::None => return Some(bytes.to_vec()),
        Compression::Gzip => &mut flate2::read::MultiGzDecoder::new(bytes),
        Compression::Snappy => return decompress_snappy(bytes),
        Compression::Lz4 => &mut lz4_flex::frame::FrameDecoder::new(bytes),
        Compression::Zstd => return decompress_zstd(bytes),
    };
    let mut records = Vec::new();
    read_within_limit(reader, &mut records).map(|()| records)
}

fn read_within_limit(reader: &mut dyn Read, records: &mut Vec<u8>) -> Option<()> {
    reader.take((DECOMPRESSED_BYTES_MAX + 1 - records.len()) as u64).read_to_end(records).ok()?;
    (records.len() <= DECOMPRESSED_BYTES_MAX).then_some(())
}

fn decompress_zstd(mut frames: &[u8]) -> Option<Vec<u8>> {
    use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
    let mut records = Vec::new();
    while !frames.is_empty() {
        // The streaming decoder would first fill a window of whatever size the frame declares.
        let mut decoder = FrameDecoder::new();
        decoder.init(&mut frames).ok()?;
        let limit = BlockDecodingStrategy::UptoBytes(DECOMPRESSED_BYTES_MAX);
        decoder.decode_blocks(&mut frames, limit).ok().filter(|is_complete| *is_complete)?;
        read_within_limit(&mut decoder, &mut records)?;
    }
    Some(records)
}

fn decompress_snappy(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut records = Vec::new();
    let mut add_block = |block| {
        let room = DECOMPRESSED_BYTES_MAX - records.len();
        snap::raw::decompress_len(block).ok().filter(|length| *length <= room)?;
        records.extend(snap::raw::Decoder::new().decompress_vec(block).ok()?);
        Some(())
    };
    if bytes.starts_with(&XERIAL_HEADER[..8]) {
        let mut rest = bytes.get(XERIAL_HEADER.len()..)?;
        while let Some((length, after)) = rest.split_first_chunk() {
            let (block, after) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            add_block(block)?;
            rest = after;
        }
    } else {
        add_block(bytes)?;
    }
    Some(records)
}

pub(crate) fn compress(codec: Compression, records: &[u8]) -> Vec<u8> {
    const IN_MEMORY: &str = "writing to memory does not fail";
    match codec {
        Compression::None => records.to_vec(),
        Compression::Gzip => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), Default::default());
            encoder.write_all(records).expect(IN_MEMORY);
            encoder.finish().expect(IN_MEMORY)
        }
        Compression::Snappy => {
            let block = snap::raw::Encoder::new().compress_vec(records).expect(IN_MEMORY);
            [&XERIAL_HEADER[..], &(block.len() as u32).to_be_bytes(), &block].concat()
        }
        Compression::Lz4 => {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(records).expect(IN_MEMORY);
            encoder.finish().expect(IN_MEMORY)
        }
        Compression::Zstd => {
            ruzstd::encoding::compress_to_vec(records, ruzstd::encoding::CompressionLevel::Fastest)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_codec_round_trips_and_handles_corrupt_input() {
        let records = b"records ".repeat(20);
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
            let bytes = compress(codec, &records);
            assert_eq!(decompress(codec, &bytes).as_ref(), Some(&records));
            for index in 0..bytes.len() {
                let mut damaged = bytes.clone();
                damaged[index] ^= 0xff;
                decompress(codec, &damaged);
            }
        }
    }

    #[test]
    fn decompressed_size_is_limited() {
        assert_eq!(decompress(Compression::Snappy, &[0xff, 0xff, 0xff, 0xff, 0x0f, 0]), None);
        let mut almost_full = vec![0; DECOMPRESSED_BYTES_MAX - 10];
        assert_eq!(read_within_limit(&mut std::io::repeat(0), &mut almost_full), None);
    }
}
