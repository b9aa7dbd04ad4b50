//! A start with damage in the fields of a batch header that no checksum covers.

use host::SimDisk;
use ids::Offset;
use local_log::{CleanupPolicy, LogConfig, OpenOptions};

use crate::support::*;

const BASE_OFFSET_BYTE: u64 = 4;
const LENGTH_BYTE: u64 = 9;
const MAGIC_BYTE: u64 = 16;

fn flip_in_first_segment(disk: &SimDisk, at: u64) {
    let path = dir().join(&files(disk, ".log")[0]);
    disk.flip_bit(&path, at, 3).unwrap();
}

/// Regression: a compacted log took the rise for the work of compaction. Its follower truncated the batch, continued after the
/// committed records that it then lacked, and later led without them.
#[test]
fn a_last_batch_whose_base_offset_has_risen_leaves_a_gap_with_every_cleanup_policy() {
    for cleanup in [CleanupPolicy::Delete, CleanupPolicy::Compact] {
        let (disk, mut log) = new_log(LogConfig::default());
        append(&mut log, &values(1));
        drop(log);
        flip_in_first_segment(&disk, BASE_OFFSET_BYTE);
        let config = LogConfig {
            cleanup,
            ..LogConfig::default()
        };

        let (log, _) = reopen(&disk, config, unclean_options(0));

        let gaps: Vec<_> = log.gaps().iter().map(|gap| gap.offsets.clone()).collect();
        assert_eq!(gaps, [Offset(0)..Offset(1 << 27)], "{cleanup:?}");
    }
}

/// Regression: the search for the transaction's records failed the start. If the election needed this log, the partition never got
/// a leader.
#[test]
fn a_log_opens_although_the_batch_of_an_open_transaction_is_damaged() {
    for at in [BASE_OFFSET_BYTE, LENGTH_BYTE, MAGIC_BYTE] {
        let config = indexed_segments(1 << 20);
        let (disk, mut log) = new_log(config.clone());
        append(&mut log, &txn_batch(1, 0));
        for _ in 0..20 {
            append(&mut log, &sized_batch(3, 100));
        }
        let end = log.log_end();
        log.close().unwrap();
        drop(log);
        flip_in_first_segment(&disk, at);
        let options = OpenOptions {
            high_watermark: end,
            ..clean_options()
        };

        let (log, _) = reopen(&disk, config, options);

        assert_eq!(log.log_end(), end, "byte {at}");
        assert_eq!(log.bounds().last_stable, Offset::ZERO, "byte {at}");
    }
}
