//! A transaction that is decided, until each of its partitions has its marker (T-29). It is never given up: readers wait for it.

use std::collections::BTreeSet;
use std::time::Duration;

use super::request::MarkerResult;
use super::types::{TopicPartition, TxnMarker};
use crate::mutants::{Mutant, is_selected};

/// Pauses between two attempts: short, for a leader's successor is known within moments.
const RETRY_BACKOFF_MIN: Duration = Duration::from_millis(10);
const RETRY_BACKOFF_MAX: Duration = Duration::from_millis(250);
/// The operator hears of it after so many attempts: some ten seconds.
const STUCK_AFTER_ATTEMPTS: u32 = 45;

#[derive(Clone, Debug)]
#[doc(alias = "TransactionMarkerChannelManager")]
pub(super) struct PendingMarkers {
    pub marker: TxnMarker,
    /// Where it is not known to be.
    pub remaining: BTreeSet<TopicPartition>,
    /// Those of them where it is not on its way either.
    pub failed: Vec<TopicPartition>,
    attempts: u32,
}

impl PendingMarkers {
    /// Nothing is sent yet.
    pub fn new(marker: TxnMarker, remaining: BTreeSet<TopicPartition>) -> Self {
        Self {
            marker,
            failed: remaining.iter().cloned().collect(),
            remaining,
            attempts: 0,
        }
    }

    /// Where the marker is to be sent now.
    pub fn start_attempt(&mut self) -> Vec<TopicPartition> {
        self.attempts = self.attempts.saturating_add(1);
        std::mem::take(&mut self.failed)
    }

    /// True once in its life.
    pub fn has_become_stuck(&self) -> bool {
        self.attempts == STUCK_AFTER_ATTEMPTS
    }

    /// How long the next attempt waits.
    pub fn backoff(&self) -> Duration {
        RETRY_BACKOFF_MIN
            .saturating_mul(1 << self.attempts.saturating_sub(1).min(8))
            .min(RETRY_BACKOFF_MAX)
    }

    pub fn on_result(&mut self, mut marker_result: MarkerResult) {
        if is_selected(Mutant::FailedMarkerCountsAsWritten) {
            marker_result.done.append(&mut marker_result.failed);
        }
        for partition in &marker_result.done {
            self.remaining.remove(partition);
        }
        self.failed.extend(marker_result.failed);
    }
}
