//! Streaming decompression yields the same records as a whole body, in bounded memory.

use bytes::Bytes;
use proptest::prelude::*;
use wire::batch::{Batch, BatchBuilder, BatchError, RecordSummary};
use wire::codec::{Codec, CodecError, Compressor, Decompressor, compress, decompress};

use crate::counting_allocator::measure_peak;
use crate::hex;

const MIB: usize = 1 << 20;
/// An LZ4 block can be 4 MiB, and the default zstd window is 2 MiB.
const MEMORY_LIMIT: usize = 6 * MIB;

fn batch(codec: Codec, values: &[&[u8]]) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    for (n, value) in values.iter().enumerate() {
        builder.append(n as i64, Some(b"key"), Some(value), &[(b"h", Some(value))]);
    }
    Batch::parse(&builder.build()).unwrap()
}

fn summaries(batch: &Batch, budget: usize) -> Result<Vec<RecordSummary>, BatchError> {
    let mut stream = batch.stream(budget)?;
    std::iter::from_fn(|| stream.next_summary()).collect()
}

fn summaries_from_body(batch: &Batch) -> Result<Vec<RecordSummary>, BatchError> {
    let body = batch.body(usize::MAX)?;
    let summary = |record: wire::batch::Record<'_>| RecordSummary {
        timestamp_delta: record.timestamp_delta,
        offset_delta: record.offset_delta,
        key_size: record.key.map(<[u8]>::len),
    };
    batch.records(&body).map(|record| record.map(summary)).collect()
}

#[test]
fn summaries_of_huge_records_use_bounded_memory() {
    let zeros = vec![0; 40 * MIB];
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let batch = batch(codec, &[b"first", &zeros, b"last"]);
        let (read, peak) = measure_peak(|| summaries(&batch, usize::MAX).unwrap());
        assert_eq!(read.len(), 3, "{codec}");
        assert_eq!((read[2].timestamp_delta, read[2].offset_delta), (2, 2), "{codec}");
        assert!(peak < MEMORY_LIMIT, "{codec}: {peak} bytes of memory");
    }
}

#[test]
fn streaming_records_uses_memory_for_the_largest_only() {
    let zeros = vec![0; MIB];
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let batch = batch(codec, &[zeros.as_slice(); 30]);
        let (sizes, peak) = measure_peak(|| {
            let mut stream = batch.stream(usize::MAX).unwrap();
            let mut sizes = 0;
            while let Some(record) = stream.next_record() {
                sizes += record.unwrap().value.unwrap().len();
            }
            sizes
        });
        assert_eq!(sizes, 30 * MIB, "{codec}");
        // The record, its last chunk, and spare capacity.
        assert!(peak < 2 * MEMORY_LIMIT, "{codec}: {peak} bytes of memory");
    }
}

#[test]
fn budget_applies_across_all_chunks() {
    let zeros = vec![0; 3 * MIB];
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let batch = batch(codec, &[&zeros, &zeros]);
        let error = summaries(&batch, 4 * MIB).unwrap_err();
        assert!(
            matches!(error, BatchError::Codec(CodecError::OverBudget { .. })),
            "{codec}: {error}"
        );
    }
}

#[test]
fn wrong_record_count_is_detected_after_the_first_chunk() {
    let noise: Vec<u8> = (0..200_000_u32)
        .flat_map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes())
        .collect();
    for codec in Codec::ALL {
        let whole = batch(codec, &[&noise, &noise]);
        let counting = |count| {
            let mut header = whole.header;
            header.record_count = count;
            summaries(
                &Batch {
                    header,
                    bytes: whole.bytes.clone(),
                },
                usize::MAX,
            )
        };
        assert!(
            matches!(counting(1), Err(BatchError::TrailingBytes(_))),
            "{codec}"
        );
        assert!(
            matches!(counting(3), Err(BatchError::Record { index: 2, .. })),
            "{codec}"
        );
    }
}

#[test]
fn a_large_snappy_block_is_read_in_parts() {
    // Text that repeats itself near and far, and some that does not.
    let mut plain: Vec<u8> = (0..900_000_u32)
        .flat_map(|n| format!("line {} ", n % 7_919).into_bytes())
        .collect();
    plain.extend((0..400_000_u32).flat_map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes()));
    let raw = snap::raw::Encoder::new().compress_vec(&plain).unwrap();
    assert!(decompress(Codec::Snappy, &raw, usize::MAX).unwrap() == plain);

    let mut chunk = Vec::new();
    let mut decompressor = Decompressor::new(Codec::Snappy, &raw, usize::MAX);
    decompressor.append_next(&mut chunk).unwrap();
    assert!(plain.starts_with(&chunk) && chunk.len() < 200_000);

    for size in [raw.len() - 1, raw.len() / 2] {
        assert!(decompress(Codec::Snappy, &raw[..size], usize::MAX).is_err());
    }
}

#[test]
fn large_zstd_window_is_accepted_only_for_short_output() {
    // Window descriptor 0x88 is 128 MiB, 0x90 is 256 MiB. One raw block, the last.
    let short = |window: &str| hex(&format!("28b52ffd 00 {window} 190000 616263"));
    assert_eq!(decompress(Codec::Zstd, &short("88"), 100).unwrap(), "abc");
    let error = decompress(Codec::Zstd, &short("90"), 100)
        .unwrap_err()
        .to_string();
    assert!(error.contains("a window of 268435456 bytes"), "{error}");

    // Blocks of 128 KiB that repeat one byte: 40 MiB in all.
    let long = |window: &str| {
        let mut frame = hex(&format!("28b52ffd 00 {window}"));
        (1..=320).for_each(|n| frame.extend(hex(if n < 320 { "020010 00" } else { "030010 00" })));
        DecompressedSize::from_frame(&frame)
    };
    assert_eq!(long("68").unwrap().0, 40 * MIB, "a window of 8 MiB");
    let error = long("88").unwrap_err().to_string();
    assert!(error.contains("level 19"), "{error}");
}

#[derive(Debug)]
struct DecompressedSize(usize);

impl DecompressedSize {
    fn from_frame(frame: &[u8]) -> Result<DecompressedSize, CodecError> {
        let mut decompressor = Decompressor::new(Codec::Zstd, frame, usize::MAX);
        let (mut chunk, mut size) = (Vec::new(), 0);
        loop {
            chunk.clear();
            decompressor.append_next(&mut chunk)?;
            size += chunk.len();
            if chunk.is_empty() {
                return Ok(DecompressedSize(size));
            }
        }
    }
}

#[test]
fn chunked_compression_round_trips() {
    let plain: Vec<u8> = (0..400_000_u32)
        .flat_map(|n| format!("{n} ").into_bytes())
        .collect();
    for codec in Codec::ALL {
        for size in [1000, plain.len()] {
            let mut compressor = Compressor::new(codec, None, usize::MAX);
            plain[..size]
                .chunks(70_000)
                .for_each(|chunk| compressor.append(chunk));
            let compressed = compressor.finish();
            let bytes = compressed.bytes.unwrap();
            assert_eq!(bytes.len(), compressed.size, "{codec}");
            assert!(
                decompress(codec, &bytes, size).unwrap() == plain[..size],
                "{codec}"
            );
        }
        let mut compressor = Compressor::new(codec, None, 1000);
        let ((), peak) = measure_peak(|| (0..30).for_each(|_| compressor.append(&plain[..MIB])));
        assert!(peak < MEMORY_LIMIT, "{codec}: {peak} bytes of memory");
        let compressed = compressor.finish();
        assert!(compressed.bytes.is_none() && compressed.size > 1000, "{codec}");
    }
}

proptest! {
    #[test]
    fn streaming_and_whole_body_decoding_agree_on_corrupt_input(
        values in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..40_000), 1..8),
        codec in 1u8..5,
        damage in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..3),
    ) {
        let codec = Codec::from_id(codec).unwrap();
        let values: Vec<&[u8]> = values.iter().map(Vec::as_slice).collect();
        let plain = batch(Codec::None, &values);
        let mut bytes = plain.bytes.to_vec();
        for (at, value) in damage {
            let at = 61 + at.index(bytes.len() - 61);
            bytes[at] = value;
        }
        // The damaged records, compressed: what a broken client would send.
        let body = compress(codec, None, &bytes[61..]);
        let mut header = plain.header;
        header.attributes = header.attributes.with_codec(codec);
        let batch = Batch { header, bytes: Bytes::from([&header.to_bytes()[..], &body].concat()) };
        match (summaries_from_body(&batch), summaries(&batch, usize::MAX)) {
            (Ok(whole), Ok(chunks)) => prop_assert_eq!(whole, chunks),
            (Err(_), Err(_)) => {}
            (whole, chunks) => prop_assert!(false, "{:?} and {:?}", whole.is_ok(), chunks.is_ok()),
        }
    }
}
