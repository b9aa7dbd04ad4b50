//! Tracks a prepared transaction until every partition has its marker (T-29). Retries never stop, because
//! `read_committed` consumers wait for the markers.

use std::collections::BTreeSet;
use std::time::Duration;

use super::request::MarkerResult;
use super::types::{TopicPartition, TxnMarker};
use crate::mutants::{Mutant, is_selected};

/// The backoff between attempts. It is short because a new partition leader is known quickly.
const RETRY_BACKOFF_MIN: Duration = Duration::from_millis(10);
const RETRY_BACKOFF_MAX: Duration = Duration::from_millis(250);
/// The number of attempts, about ten seconds, after which the transaction is reported as stuck.
const STUCK_AFTER_ATTEMPTS: u32 = 45;

#[derive(Clone, Debug)]
#[doc(alias = "TransactionMarkerChannelManager")]
pub(super) struct PendingMarkers {
    pub marker: TxnMarker,
    /// Partitions whose marker is not known to be written.
    pub remaining: BTreeSet<TopicPartition>,
    /// The remaining partitions whose marker is not in flight either.
    pub failed: Vec<TopicPartition>,
    attempts: u32,
}

impl PendingMarkers {
    /// Creates the state before any marker is sent.
    pub fn new(marker: TxnMarker, remaining: BTreeSet<TopicPartition>) -> Self {
        Self {
            marker,
            failed: remaining.iter().cloned().collect(),
            remaining,
            attempts: 0,
        }
    }

    /// Starts an attempt. Returns the partitions to send the marker to.
    pub fn start_attempt(&mut self) -> Vec<TopicPartition> {
        self.attempts = self.attempts.saturating_add(1);
        std::mem::take(&mut self.failed)
    }

    /// Returns true at exactly one attempt, so that a stuck transaction is reported once.
    pub fn has_become_stuck(&self) -> bool {
        self.attempts == STUCK_AFTER_ATTEMPTS
    }

    /// Returns the delay before the next attempt.
    pub fn backoff(&self) -> Duration {
        RETRY_BACKOFF_MIN
            .saturating_mul(1 << self.attempts.saturating_sub(1).min(8))
            .min(RETRY_BACKOFF_MAX)
    }

    /// Records which markers were written and which failed.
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
