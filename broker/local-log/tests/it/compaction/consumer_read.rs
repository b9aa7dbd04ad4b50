//! What consumers read from a compacted log.

use ids::{LeaderEpoch, Offset};
use local_log::{EmptyTail, FirstBatch, Log};
use proptest::prelude::*;
use wire::batch::{Batch, Batches};

use super::fixture::*;
use crate::support::{NOW, append, clean_options, publish_all, read_all, reopen};

/// Returns the complete batches of each response, until a response has none.
fn responses(log: &Log, max_bytes: u32, tail: EmptyTail) -> Vec<Vec<Batch>> {
    let (mut from, mut all) = (log.log_start(), Vec::new());
    let view = log.view();
    while let Some(slice) = view
        .read_for_consumer(from, log.log_end(), max_bytes, FirstBatch::Always, tail)
        .unwrap()
    {
        let batches: Vec<Batch> = Batches::new(slice.read().unwrap().into())
            .map(Result::unwrap)
            .collect();
        from = Offset(batches.last().unwrap().header.last_offset()).next();
        all.push(batches);
    }
    all
}

fn check_consumers(log: &Log, max_bytes: u32) {
    let (stored, has_records) = (all_batches(log), |batch: &Batch| batch.header.record_count > 0);
    let mut expected: Vec<Batch> = stored
        .iter()
        .filter(|batch| has_records(batch))
        .cloned()
        .collect();
    assert_eq!(responses(log, max_bytes, EmptyTail::Hidden).concat(), expected);

    expected.extend(stored.last().filter(|batch| !has_records(batch)).cloned());
    assert_eq!(responses(log, max_bytes, EmptyTail::LastBatch).concat(), expected);
}

#[test]
fn empty_batches_between_records_cost_no_extra_response() {
    let (_, mut log) = compacted_log();
    for producer in 0..4 {
        for sequence in 0..3 {
            append(
                &mut log,
                &build_batch(
                    producer_builder(producer, sequence),
                    &[(&producer.to_string(), Some("v"))],
                ),
            );
        }
    }
    roll_and_sync(&mut log);
    clean(&mut log, NOW).unwrap();

    let read = responses(&log, u32::MAX, EmptyTail::LastBatch);

    assert_eq!((all_batches(&log).len(), read.len(), read[0].len()), (12, 1, 4));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(100) })]

    /// Each write is a producer, a key, whether it is a tombstone, and whether the segment rolls afterwards.
    #[test]
    fn consumers_get_every_record_and_at_most_one_final_empty_batch(
        writes in prop::collection::vec((0..3_usize, 0..4_u8, any::<bool>(), prop::bool::weighted(0.2)), 1..40),
        max_bytes in 1..600_u32,
    ) {
        let (disk, mut log) = compacted_log();
        let (mut sequences, value) = ([0; 3], "v".repeat(100));
        for (producer, key, is_tombstone, rolls) in writes {
            let builder = producer_builder(producer as i64, sequences[producer]);
            append(&mut log, &build_batch(builder, &[(&key.to_string(), (!is_tombstone).then_some(&value))]));
            sequences[producer] += 1;
            if rolls {
                roll_and_sync(&mut log);
                clean(&mut log, NOW);
            }
        }
        roll_and_sync(&mut log);
        clean(&mut log, NOW);
        clean(&mut log, after(RETENTION_MS));
        check_consumers(&log, max_bytes);

        let (_, mut replica) = compacted_log();
        replica.append_as_follower(&read_all(&log.view(), Offset(0)), LeaderEpoch(0), NOW).unwrap();
        publish_all(&mut replica);
        check_consumers(&replica, max_bytes);

        drop(log);
        check_consumers(&reopen(&disk, compacted_config(), clean_options()).0, max_bytes);
    }
}
