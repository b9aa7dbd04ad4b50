//! The produce path: when an append is allowed, and how long a response waits for the in-sync replicas. Events release
//! waiters; nothing polls. This module must not know records.

mod library;
mod reused_sequences;
#[cfg(test)]
mod tests;
mod unknown_producers;

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, LeaderEpoch, Offset};

pub use self::library::ProducerLibrary;
pub use self::reused_sequences::ReusedSequences;
pub use self::unknown_producers::{BatchSequence, FirstBatch, FirstBatchRefusal, UnknownProducers};

/// The producer's `acks` setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// `0`: no response (F-39).
    None,
    /// `1`: respond once the leader has appended (F-40).
    Leader,
    /// `-1`: respond once every in-sync replica has the batch (F-41).
    All,
}

/// The reason why a batch is not appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProduceRefusal {
    /// Another broker is the leader, or there is none.
    #[error("this broker is not the leader; the leader is {leader:?} in leader epoch {epoch}")]
    NotLeader {
        leader: Option<BrokerId>,
        epoch: LeaderEpoch,
    },
    /// The log cannot be used.
    #[error("the log is offline")]
    LogOffline,
    #[error("too many records wait for the object store")]
    WalBacklog,
    #[error(
        "the topic belongs to a mirror and rejects writes; write to its source, or run `millrace mirror promote`"
    )]
    MirrorTopic,
    #[error(
        "the producer has its ID from before the mirror of this topic, probably from the source cluster; restart the producer"
    )]
    ProducerOfSource,
    /// See [`UnknownProducers`].
    #[error(
        "the partition has no earlier batch of this producer, which starts at sequence {sequence}; retry the batches in order"
    )]
    UnknownProducer {
        sequence: i32,
        reason: FirstBatchRefusal,
    },
    /// The ISR is too small for acks=all.
    #[error("the ISR has {isr} replicas, but min.insync.replicas requires {required}")]
    NotEnoughReplicas {
        /// The current ISR size.
        isr: usize,
        /// Effective `min.insync.replicas`.
        required: usize,
    },
}

impl ProduceRefusal {
    /// Returns true if a correct client that has found the leader can get this refusal.
    #[must_use]
    pub fn is_unavailability(&self) -> bool {
        !matches!(
            self,
            Self::NotLeader { .. }
                | Self::MirrorTopic
                | Self::ProducerOfSource
                | Self::UnknownProducer { .. }
        )
    }
}

/// The ID of one partition's wait in a request. The shell generates unique IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WaiterId(pub u64);

/// The outcome of a wait for the in-sync replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitOutcome {
    /// Every in-sync replica has the records.
    Replicated,
    /// The ISR fell below its minimum size after the append. The data stays in the log (F-41).
    NotEnoughReplicasAfterAppend,
    /// This broker no longer leads (F-38).
    NotLeader {
        leader: Option<BrokerId>,
        epoch: LeaderEpoch,
    },
    LogOffline,
    /// The partition was removed from this broker, or its topic was deleted.
    PartitionRemoved,
    /// The request timed out. The data stays in the log (F-41).
    TimedOut,
}

/// The waiters of one partition, ordered by the offset that the high watermark must reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waiters {
    by_offset: BTreeSet<(Offset, WaiterId)>,
    /// An index by waiter: while the high watermark is stalled, thousands may time out at once.
    offsets: BTreeMap<WaiterId, Offset>,
}

impl Waiters {
    /// Adds a waiter for the high watermark to reach `required`, the offset after the last produced record.
    pub fn add(&mut self, waiter: WaiterId, required: Offset) {
        let before = self.offsets.insert(waiter, required);
        assert!(before.is_none(), "a waiter must be added only once");
        self.by_offset.insert((required, waiter));
    }

    /// Removes and returns the waiters that the high watermark covers, in offset order.
    pub fn release(&mut self, high_watermark: Offset) -> Vec<WaiterId> {
        let still_waiting = self
            .by_offset
            .split_off(&(Offset(high_watermark.0 + 1), WaiterId(0)));
        let released = std::mem::replace(&mut self.by_offset, still_waiting);
        released.iter().for_each(|(_, waiter)| {
            self.offsets.remove(waiter);
        });
        released.into_iter().map(|(_, waiter)| waiter).collect()
    }

    /// Removes and returns all waiters.
    pub fn drain(&mut self) -> Vec<WaiterId> {
        self.offsets.clear();
        std::mem::take(&mut self.by_offset)
            .into_iter()
            .map(|(_, waiter)| waiter)
            .collect()
    }

    /// Removes a waiter whose request has already completed.
    pub fn remove(&mut self, waiter: WaiterId) {
        if let Some(required) = self.offsets.remove(&waiter) {
            self.by_offset.remove(&(required, waiter));
        }
    }

    /// Returns true if there are no waiters.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_offset.is_empty()
    }
}
