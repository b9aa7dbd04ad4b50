//! A follower copies its log again if compaction removed a transaction marker that it still needed.

use broker_core::offsets::{HighWatermark, LogStart};
use bytes::Bytes;
use ids::Offset;
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::super::testing::{Follower, batch};
use crate::fetched_data::FollowerOp;

fn transactional_record() -> Bytes {
    let producer = ProducerState {
        id: 7,
        epoch: 0,
        base_sequence: 0,
    };
    let mut builder = BatchBuilder::new(Codec::None).producer(producer).transactional();
    builder.append(1_000, Some(b"key"), Some(b"value"), &[]);
    builder.build()
}

/// Copies a transactional record at offset 0 and then offsets 2 to 4. Returns the follower's log end offset.
fn copy_without_marker(follower: &Follower, leader_last_stable: i64) -> i64 {
    let fetched = |from: i64, batches: Bytes| {
        follower.apply(FollowerOp::Append {
            from: Offset(from),
            batches,
            high_watermark: HighWatermark(Offset(5)),
            last_stable: Offset(leader_last_stable),
            log_start: LogStart(Offset(0)),
        })
    };
    assert_eq!(fetched(0, transactional_record()).end.0, Offset(1));
    fetched(1, batch(2, b'a')).end.0.0
}

#[test]
fn a_missed_marker_discards_the_log_once_per_leader_epoch() {
    let follower = Follower::new();
    assert_eq!(copy_without_marker(&follower, 5), 0);
    assert_eq!(copy_without_marker(&follower, 5), 5);
}

#[test]
fn a_transaction_that_is_open_on_the_leader_keeps_the_log() {
    assert_eq!(copy_without_marker(&Follower::new(), 0), 5);
}
