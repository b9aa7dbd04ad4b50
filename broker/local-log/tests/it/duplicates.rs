//! A batch with the sequences of a recent one is a duplicate only if it is its retry (T-2).

use host::Disk;
use ids::Offset;
use local_log::{AppendOutcome, AppendRefusal, Log, LogConfig, RetryRules, TimestampKind};
use wire::batch::{Batch, BatchBuilder, ProducerState};
use wire::codec::Codec;

use crate::compaction::fixture::{
    after, batch_summaries, build_batch, clean, compacted_log, plain_batch, producer_builder, roll_and_sync,
};
use crate::support::*;

const PRODUCER: ProducerState = ProducerState {
    id: 9,
    epoch: 0,
    base_sequence: 0,
};
const ABORT: u8 = 0;
const COMMIT: u8 = 1;

/// Two records, of which the second has this key, value and header value.
fn batch(codec: Codec, timestamp: i64, [key, value, header]: [&str; 3]) -> Batch {
    let mut builder = BatchBuilder::new(codec).producer(PRODUCER);
    builder.append(timestamp, None, Some(b"first"), &[]);
    let headers = [(&b"h"[..], Some(header.as_bytes()))];
    builder.append(timestamp, Some(key.as_bytes()), Some(value.as_bytes()), &headers);
    build_parsed(builder)
}

fn in_transaction(values: &[&str]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(PRODUCER).transactional();
    for value in values {
        builder.append(NOW.0, None, Some(value.as_bytes()), &[]);
    }
    build_parsed(builder)
}

fn is_reused(log: &mut Log, batch: &Batch) -> bool {
    let appended = log.append_as_leader(None, batch, leader_params(0));
    matches!(refusal(appended), AppendRefusal::SequenceReused { .. })
}

/// Regression: KafkaJS gave the sequence of a written batch to its next one, which was acknowledged and not stored.
#[test]
fn another_key_value_or_header_is_no_duplicate_even_after_a_restart() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &batch(Codec::Zstd, NOW.0, ["k", "v", "h"]));
    drop(log);
    let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));

    let others = [["K", "v", "h"], ["k", "V", "h"], ["k", "v", "H"]];
    let rejected = others.map(|parts| is_reused(&mut log, &batch(Codec::Zstd, NOW.0, parts)));

    assert_eq!(rejected, [true; 3]);
    assert_eq!(log.log_end(), Offset(2));
}

#[test]
fn a_retry_may_have_another_timestamp_and_codec_than_the_stored_batch() {
    let (_, mut log) = new_log(LogConfig {
        timestamp_type: TimestampKind::LogAppendTime,
        ..LogConfig::default()
    });
    append(&mut log, &batch(Codec::Gzip, NOW.0 - 500, ["k", "v", "h"]));

    let retried = append(&mut log, &batch(Codec::None, NOW.0 - 200, ["k", "v", "h"]));

    assert_eq!(
        (retried.outcome, retried.first_offset),
        (AppendOutcome::Duplicate, Offset(0))
    );
}

/// Regression: librdkafka used the sequence of an aborted batch again, and its next transaction committed without the record.
#[test]
fn no_batch_is_a_duplicate_of_an_aborted_one() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &in_transaction(&["a"]));
    assert_eq!(
        append(&mut log, &in_transaction(&["a"])).outcome,
        AppendOutcome::Duplicate
    );
    append_marker(&mut log, &marker(PRODUCER.id, ABORT));

    let rejected =
        [&["a"][..], &["b"], &["a", "b"]].map(|values| is_reused(&mut log, &in_transaction(values)));

    assert_eq!(rejected, [true; 3]);
}

#[test]
fn an_aborted_batch_stays_aborted_while_the_next_transaction_is_open() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &in_transaction(&["a"]));
    append_marker(&mut log, &marker(PRODUCER.id, ABORT));
    append(&mut log, &txn_batch(PRODUCER.id, 1));

    assert!(is_reused(&mut log, &in_transaction(&["a"])));
    assert_eq!(
        append(&mut log, &txn_batch(PRODUCER.id, 1)).outcome,
        AppendOutcome::Duplicate
    );
}

#[test]
fn only_the_same_records_are_a_duplicate_of_a_committed_batch() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &in_transaction(&["a"]));
    append_marker(&mut log, &marker(PRODUCER.id, COMMIT));

    assert_eq!(
        append(&mut log, &in_transaction(&["a"])).outcome,
        AppendOutcome::Duplicate
    );
    assert!(is_reused(&mut log, &in_transaction(&["b"])));
}

#[test]
fn a_retry_is_compared_with_the_records_that_compaction_has_kept() {
    let (_, mut log) = compacted_log();
    let with_last = |value| build_batch(producer_builder(9, 0), &[("a", Some("1")), ("b", Some(value))]);
    append(&mut log, &with_last("2"));
    append(&mut log, &plain_batch(&[("a", Some("3"))]));
    roll_and_sync(&mut log);
    clean(&mut log, after(0)).unwrap();
    assert_eq!(batch_summaries(&log)[0], (0, 1, 1));

    assert_eq!(
        append(&mut log, &with_last("2")).outcome,
        AppendOutcome::Duplicate
    );
    assert!(is_reused(&mut log, &with_last("other")));
}

fn append_with(log: &mut Log, batch: &Batch, rules: RetryRules) -> (AppendOutcome, Offset) {
    let appended = log
        .append_with_rules(None, batch, leader_params(0), rules)
        .unwrap();
    (appended.outcome, appended.first_offset)
}

#[test]
fn a_retry_of_sarama_may_have_other_headers() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &batch(Codec::None, NOW.0, ["k", "v", "first attempt"]));

    let retry = batch(Codec::None, NOW.0, ["k", "v", "second attempt"]);

    assert_eq!(
        append_with(&mut log, &retry, RetryRules::IgnoreHeaders),
        (AppendOutcome::Duplicate, Offset(0))
    );
}

#[test]
fn records_that_are_appended_under_reused_sequences_are_deduplicated_in_turn() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &in_transaction(&["a"]));
    append_marker(&mut log, &marker(PRODUCER.id, ABORT));

    let outcomes = [(); 2].map(|()| append_with(&mut log, &in_transaction(&["a"]), RetryRules::AppendReused));

    assert_eq!(
        outcomes,
        [
            (AppendOutcome::Written, Offset(2)),
            (AppendOutcome::Duplicate, Offset(2))
        ]
    );
    assert_eq!(
        append(&mut log, &txn_batch(PRODUCER.id, 1)).outcome,
        AppendOutcome::Written
    );
}

#[test]
fn a_batch_of_another_size_may_reuse_the_first_sequence_of_the_last_one() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &idempotent_batch(9, 0, 0, 3));
    let smaller = idempotent_batch(9, 0, 0, 1);

    let delayed = log.append_with_rules(None, &smaller, leader_params(0), RetryRules::DelayReused);

    assert!(matches!(refusal(delayed), AppendRefusal::RetryAwaited { .. }));
    assert_eq!(
        append_with(&mut log, &smaller, RetryRules::AppendReused),
        (AppendOutcome::Written, Offset(3))
    );
    assert_eq!(
        append(&mut log, &idempotent_batch(9, 0, 1, 1)).first_offset,
        Offset(4)
    );
}

/// Regression: KafkaJS lost a record on a tiered topic, whose local segment with the original had been deleted.
#[test]
fn without_the_original_only_its_timestamp_shows_the_retry_of_a_client_that_reuses_sequences() {
    let (_, mut log) = compacted_log();
    let at = |timestamp| {
        let mut builder = producer_builder(9, 0);
        builder.append(timestamp, Some(b"a"), Some(b"1"), &[]);
        build_parsed(builder)
    };
    append(&mut log, &at(NOW.0));
    append(&mut log, &plain_batch(&[("a", Some("2"))]));
    roll_and_sync(&mut log);
    clean(&mut log, after(0)).unwrap();
    assert_eq!(batch_summaries(&log)[0], (0, 0, 0));

    assert_eq!(
        append_with(&mut log, &at(NOW.0 + 1), RetryRules::Strict).0,
        AppendOutcome::Duplicate
    );
    assert_eq!(
        append_with(&mut log, &at(NOW.0), RetryRules::AppendReused).0,
        AppendOutcome::Duplicate
    );
    assert_eq!(
        append_with(&mut log, &at(NOW.0 + 1), RetryRules::AppendReused).0,
        AppendOutcome::Written
    );
}

/// Regression: the retry got OUT_OF_ORDER_SEQUENCE_NUMBER, which is fatal for librdkafka.
#[test]
fn a_retry_is_a_duplicate_although_its_segment_is_missing() {
    let batches = [0, 1, 2, 3].map(|base_sequence| {
        let producer = ProducerState {
            base_sequence,
            ..PRODUCER
        };
        let mut builder = BatchBuilder::new(Codec::None).producer(producer);
        builder.append(NOW.0, None, Some(b"value"), &[]);
        build_parsed(builder)
    });
    for missing in [&[0][..], &[1], &[3], &[0, 2]] {
        let (disk, mut log) = new_log(LogConfig::default());
        for batch in &batches {
            append(&mut log, batch);
            roll_and_sync(&mut log);
        }
        drop(log);
        for base in missing {
            disk.remove_file(&dir().join(format!("{base:020}.log"))).unwrap();
        }

        let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));

        assert_eq!(log.gaps().len(), missing.len());
        for (offset, batch) in (0..).zip(&batches) {
            let retried = append(&mut log, batch);
            assert_eq!(
                (retried.outcome, retried.first_offset),
                (AppendOutcome::Duplicate, Offset(offset)),
                "{missing:?}"
            );
        }
    }
}
