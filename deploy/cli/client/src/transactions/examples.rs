//! Example transactions, for the tests of this crate and of the commands.

use super::coordinator_state::TxnDescription;
use super::open::{OpenTransaction, TopicPartition};

/// Returns a transaction of producer 7 that is open in `orders-0` from `start_offset`, last written at 2 s.
pub fn open_txn(start_offset: i64) -> OpenTransaction {
    OpenTransaction {
        at: TopicPartition::new("orders", 0),
        leader: 1,
        producer_id: 7,
        producer_epoch: 0,
        coordinator_epoch: None,
        start_offset,
        waiting: 3,
        last_written_ms: Some(2000),
    }
}

/// Returns the transaction `billing` of producer 7, started at 1 s, in these partitions of `orders`.
pub fn billing(state: &str, partitions: &[i32]) -> TxnDescription {
    TxnDescription {
        id: "billing".to_owned(),
        state: state.to_owned(),
        producer_id: 7,
        producer_epoch: 0,
        timeout_ms: 60_000,
        started_ms: Some(1000),
        partitions: partitions
            .iter()
            .map(|item| TopicPartition::new("orders", *item))
            .collect(),
    }
}
