//! Memory use for compressed batches depends on the codec's block size, not on the decompressed size.

#[path = "../../../proto/kafka/wire/tests/protocol/counting_allocator.rs"]
mod counting_allocator;
#[path = "it/support/mod.rs"]
mod support;

use counting_allocator::measure_peak;
use local_log::{AppendRefusal, LogConfig, StoredCompression};
use support::*;
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;

const MIB: usize = 1 << 20;
/// A stored batch is at most 1 MiB, and an LZ4 block can be 4 MiB.
const MEMORY_LIMIT_BYTES: usize = 8 * MIB;

/// A large record of zeros between two small ones.
fn highly_compressed_batch(codec: Codec) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    builder.append(NOW.0, Some(b"a"), Some(b"first"), &[]);
    builder.append(NOW.0 + 1, Some(b"b"), Some(&vec![0; 50 * MIB]), &[]);
    builder.append(NOW.0 + 2, Some(b"c"), Some(b"last"), &[]);
    build_parsed(builder)
}

/// Snappy compresses by a factor of 20 at most, so the batch limit is raised.
fn config() -> LogConfig {
    LogConfig {
        max_message_bytes: 4 * MIB as u32,
        ..LogConfig::default()
    }
}

#[test]
fn highly_compressed_batch_is_appended_and_searched_in_bounded_memory() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let (_disk, mut log) = new_log(config());
        let batch = highly_compressed_batch(codec);
        let (appended, peak) = measure_peak(|| append(&mut log, &batch));
        assert_eq!(appended.last_offset.0, 2, "{codec}");
        assert!(peak < MEMORY_LIMIT_BYTES, "{codec}: {peak} bytes to append it");

        let view = log.view();
        let (found, peak) = measure_peak(|| view.offset_for_timestamp(NOW.0 + 2, log.log_end()).unwrap());
        assert_eq!(found.unwrap().offset.0, 2, "{codec}");
        assert!(peak < MEMORY_LIMIT_BYTES, "{codec}: {peak} bytes to search it");
    }
}

#[test]
fn highly_compressed_batch_is_recompressed_in_bounded_memory() {
    let batch = highly_compressed_batch(Codec::Zstd);
    for compression in [
        StoredCompression::Gzip(-1),
        StoredCompression::Snappy,
        StoredCompression::Lz4(9),
    ] {
        let (_disk, mut log) = new_log(LogConfig {
            compression,
            ..config()
        });
        let (appended, peak) = measure_peak(|| append(&mut log, &batch));
        assert_eq!(appended.last_offset.0, 2, "{compression:?}");
        // The output buffer grows by doubling, and the simulated disk also uses memory.
        assert!(peak < 2 * MEMORY_LIMIT_BYTES, "{compression:?}: {peak} bytes");
    }
}

#[test]
fn batch_too_large_after_decompression_is_rejected_with_its_size() {
    let config = LogConfig {
        compression: StoredCompression::Uncompressed,
        ..config()
    };
    let (_disk, mut log) = new_log(config);
    let batch = highly_compressed_batch(Codec::Gzip);
    let (rejected, peak) = measure_peak(|| log.append_as_leader(None, &batch, leader_params(0)));
    let AppendRefusal::BatchTooLarge { size_bytes, .. } = refusal(rejected) else {
        panic!("another refusal");
    };
    assert!(
        (50 * MIB..51 * MIB).contains(&(size_bytes as usize)),
        "{size_bytes}"
    );
    assert!(peak < 2 * MEMORY_LIMIT_BYTES, "{peak} bytes");
}
