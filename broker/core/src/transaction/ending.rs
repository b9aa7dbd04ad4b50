//! A transaction that is decided, until each of its partitions has its marker (T-29). It is never given up: readers wait for it.

use std::collections::BTreeSet;
use std::time::Duration;

use super::names::{Marker, TopicPartition};
use super::request::Marked;
use crate::mutants::{Mutant, is_selected};

/// Pauses between two attempts: short, for a leader's successor is known within moments.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// The operator hears of it after so many attempts: some ten seconds.
const ATTEMPTS_UNTOLD: u32 = 45;

#[derive(Clone, Debug)]
pub(super) struct Ending {
    pub marker: Marker,
    /// Where it is not known to be.
    pub unmarked: BTreeSet<TopicPartition>,
    /// Those of them where it is not on its way either.
    pub failed: Vec<TopicPartition>,
    attempts: u32,
}

impl Ending {
    /// Nothing is sent yet.
    pub fn new(marker: Marker, unmarked: BTreeSet<TopicPartition>) -> Self {
        Self {
            marker,
            failed: unmarked.iter().cloned().collect(),
            unmarked,
            attempts: 0,
        }
    }

    /// Where the marker is to be sent now.
    pub fn attempt(&mut self) -> Vec<TopicPartition> {
        self.attempts = self.attempts.saturating_add(1);
        std::mem::take(&mut self.failed)
    }

    /// True once in its life.
    pub fn has_become_stuck(&self) -> bool {
        self.attempts == ATTEMPTS_UNTOLD
    }

    /// How long the next attempt waits.
    pub fn pause(&self) -> Duration {
        PAUSE_MIN
            .saturating_mul(1 << self.attempts.saturating_sub(1).min(8))
            .min(PAUSE_MAX)
    }

    pub fn marked(&mut self, mut marked: Marked) {
        if is_selected(Mutant::FailedMarkerCountsAsWritten) {
            marked.done.append(&mut marked.failed);
        }
        for partition in &marked.done {
            self.unmarked.remove(partition);
        }
        self.failed.extend(marked.failed);
    }
}
