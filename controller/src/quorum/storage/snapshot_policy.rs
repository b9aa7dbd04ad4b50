//! Keeps the log size proportional to the metadata size: takes snapshots when they are due, and purges the entries that
//! they cover.
//!
//! A leader postpones a purge while it sends those entries to a follower, and openraft does not resume the purge when the
//! leader is deposed. This module therefore must not wait for a purge to complete.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use crate::quorum::raft_node::RaftNode;

/// The interval between checks.
const INTERVAL: Duration = Duration::from_secs(1);
/// A snapshot is due early once the log has grown by this many bytes, and by `GROWTH_FACTOR` times the size of the last
/// snapshot.
const GROWTH_BYTES_MIN: u64 = 2 * 1024 * 1024;
const GROWTH_FACTOR: u64 = 4;

impl RaftNode {
    /// Takes snapshots and purges the log when due. Runs until it is dropped.
    pub async fn run_snapshot_policy(&self) {
        let mut ticks = tokio::time::interval(INTERVAL);
        let mut age = Duration::ZERO;
        let mut requested = None;
        let mut purge_target = self.purge_target.subscribe();
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => age += INTERVAL,
                _ = purge_target.changed() => {}
            }
            let purge_index = purge_target.borrow_and_update().checked_sub(1);
            // The image of a quarantined driver lacks entries that a snapshot would claim to have.
            if *self.is_quarantined.borrow() {
                continue;
            }
            let (snapshot, purged) = {
                let metrics = self.raft.metrics();
                let raft_metrics = metrics.borrow_watched();
                let index = |id: &Option<crate::quorum::types::LogId>| id.as_ref().map(|id| id.index);
                (index(&raft_metrics.snapshot), index(&raft_metrics.purged))
            };
            let purgeable = snapshot
                .and_then(|end| self.store.purgeable_index(end, self.timing.retained_entries))
                .max(purge_index.min(snapshot));
            if let Some(upto) = purgeable
                && requested.max(purged) < purgeable
            {
                if purged < requested {
                    // A follower has held up the previous purge for a whole snapshot interval.
                    self.replication_start.store(upto + 1, Ordering::Relaxed);
                }
                requested = purgeable;
                if self.raft.trigger().purge_log(upto).await.is_err() {
                    return;
                }
            }
            // Openraft ignores the request while it is building a snapshot.
            if snapshot < purge_index || self.snapshot_is_due(age).await {
                age = Duration::ZERO;
                if self.raft.trigger().snapshot().await.is_err() {
                    return;
                }
            }
        }
    }

    async fn snapshot_is_due(&self, age: Duration) -> bool {
        let bytes = self.bytes_since_snapshot.load(Ordering::Relaxed);
        let is_old = self.timing.snapshot_age.is_some_and(|max| age >= max);
        if self.timing.snapshot_bytes <= bytes || (is_old && bytes > 0) {
            return true;
        }
        bytes >= GROWTH_BYTES_MIN && GROWTH_FACTOR * self.snapshots.latest_size_bytes().await <= bytes
    }

    /// Replaces the log up to an applied position with a snapshot, so that no node replays it again.
    pub fn purge_upto(&self, position: u64) {
        self.purge_target.send_replace(position);
    }

    /// Takes a snapshot now, regardless of the policy.
    pub async fn take_snapshot(&self) {
        // `wait_for_failure` reports a stopped Raft core.
        let _ = self.raft.trigger().snapshot().await;
    }
}
