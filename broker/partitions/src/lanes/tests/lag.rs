//! A follower publishes its lag.

use std::sync::atomic::Ordering;

use broker_core::offsets::{HighWatermark, LogStart};
use ids::Offset;

use super::super::testing::{Follower, ORDERS, batch};
use crate::fetched_data::FollowerOp;

#[test]
fn lag_counts_committed_records_missing_on_the_follower() {
    let follower = Follower::new();
    let lag = || {
        let handle = follower.partitions.get(ORDERS).expect("it is hosted");
        handle.lag.load(Ordering::Relaxed)
    };
    let fetched = |from: i64, high_watermark: i64| {
        follower.apply(FollowerOp::Append {
            from: Offset(from),
            batches: batch(from, b'a'),
            high_watermark: HighWatermark(Offset(high_watermark)),
            last_stable: Offset(high_watermark),
            log_start: LogStart(Offset(0)),
        })
    };
    fetched(0, 10);
    assert_eq!(lag(), 7);
    fetched(3, 10);
    assert_eq!(lag(), 4);
    fetched(6, 9);
    assert_eq!(lag(), 0);
    fetched(9, 9);
    assert_eq!(lag(), 0, "what is not committed yet is no lag");
}
