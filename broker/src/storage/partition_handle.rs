//! The partitions of this broker as everyone but their lane sees them: what to read, what role they have, where to
//! send events.
//!
//! Must not: change a partition. Only its lane does.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use broker_core::fetch::ReplicaSelector;
use broker_core::replica::{Replica, ReplicaAssignment, ReplicaView, ServingState};
use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::{LogEndPosition, LogReport, Partition};
use parking_lot::{Mutex, RwLock};
use partition_log::{ReadView, TopicPartition};

use super::delayed_fetch::DelayedFetches;
use super::delayed_produce::DelayedProduce;
use super::dirs::DirIndex;
use super::event::{Event, LaneHandle};
use crate::metrics::TopicMetrics;

/// One partition with a replica here.
pub struct PartitionHandle {
    /// Its identity.
    pub id: PartitionId,
    /// Its name.
    pub name: TopicPartition,
    /// Its owner.
    pub lane: LaneHandle,
    /// Its log, to be read.
    pub log: ReadView,
    /// Where it lies; see [`PartitionHandle::dir`].
    pub(super) dir: AtomicUsize,
    /// Its role, published by the lane.
    pub snapshot: ArcSwap<ReplicaSnapshot>,
    /// Fetches that wait here.
    pub delayed_fetches: DelayedFetches,
    /// What fetches have told of its followers; empty unless consumers are sent to them (F-44).
    pub followers: Mutex<ReplicaSelector>,
    /// What its topic counts.
    pub traffic: Arc<TopicMetrics>,
    /// While this broker follows: how many committed records of the leader were missing here after the last fetch.
    pub lag: AtomicU64,
    /// How many producers its log remembered a moment ago.
    pub producers: AtomicUsize,
    /// Since when one open transaction has held its readers up, in ms since 1970; the largest number if there is none.
    pub lso_blocked_since_ms: AtomicI64,
}

impl PartitionHandle {
    /// Where its log lies.
    pub fn dir(&self) -> DirIndex {
        DirIndex(self.dir.load(Ordering::Acquire))
    }

    /// What an unclean election wants to know of it.
    pub fn log_report(&self) -> LogReport {
        // The epoch first: once it is seen, the fetcher has stopped, and the log stays as it is.
        let view = &self.snapshot.load().view;
        let bounds = self.log.bounds();
        let last = ids::Offset(bounds.log_end.0 - 1);
        let last_epoch = self.log.epochs().epoch_for_offset(last);
        let is_leader = matches!(view.serving, ServingState::Leader { .. });
        let committed_end = match i64::try_from(self.lag.load(Ordering::Relaxed)) {
            Ok(lag @ 1..) if !is_leader => bounds.log_end.0.saturating_add(lag),
            _ => bounds.high_watermark.0,
        };
        LogReport {
            leader_epoch: view.leader_epoch,
            log_end: LogEndPosition {
                last_epoch,
                end_offset: bounds.log_end.0,
            },
            committed_end,
        }
    }

    pub(super) fn set_dir(&self, dir: DirIndex) {
        self.dir.store(dir.0, Ordering::Release);
    }
}

/// What readers see of a replica. Bounds of the log are not taken from here: [`ReadView::bounds`] is newer.
#[derive(Clone, Debug)]
pub struct ReplicaSnapshot {
    /// Role, leader, epoch.
    pub view: ReplicaView,
    /// What the image says of it.
    pub assignment: ReplicaAssignment,
    /// The last leadership that this broker had, if any since it started.
    pub last_leader_epoch: Option<LeaderEpoch>,
}

impl ReplicaSnapshot {
    /// A replica as it is now; `led` is what was seen before.
    pub fn new(replica: &Replica, led: Option<LeaderEpoch>) -> ReplicaSnapshot {
        let view = replica.view();
        let is_leader = matches!(view.serving, ServingState::Leader { .. });
        let led = if is_leader { Some(view.leader_epoch) } else { led };
        ReplicaSnapshot {
            view,
            assignment: replica.assignment().clone(),
            last_leader_epoch: led,
        }
    }
}

/// Why a partition is not served here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionUnavailable {
    /// This broker leads it, and could not open its log.
    LogOffline,
    /// It has no replica here, as far as this broker knows, or an unopened one while somebody else leads.
    NotHosted,
}

/// A replica that this broker is to have.
enum HostedPartition {
    /// A lane has its log open.
    Online(Arc<PartitionHandle>),
    /// Its log could not be opened.
    LogOffline,
}

/// All partitions with a replica here.
#[derive(Default)]
pub struct PartitionRegistry {
    by_id: RwLock<HashMap<PartitionId, HostedPartition>>,
}

impl PartitionRegistry {
    /// The partition, if it has a replica here whose log is open.
    pub fn get(&self, id: PartitionId) -> Option<Arc<PartitionHandle>> {
        match self.by_id.read().get(&id) {
            Some(HostedPartition::Online(handle)) => Some(Arc::clone(handle)),
            Some(HostedPartition::LogOffline) | None => None,
        }
    }

    /// The partition, of which the image says `state`; `me` is this broker.
    ///
    /// # Errors
    /// Why it is not served here. Where another broker leads, the client is better off there, whatever this one lacks.
    pub fn find(
        &self,
        id: PartitionId,
        state: &Partition,
        broker_id: BrokerId,
    ) -> Result<Arc<PartitionHandle>, PartitionUnavailable> {
        match self.by_id.read().get(&id) {
            Some(HostedPartition::Online(handle)) => Ok(Arc::clone(handle)),
            Some(HostedPartition::LogOffline) if state.leader == Some(broker_id) => {
                Err(PartitionUnavailable::LogOffline)
            }
            Some(HostedPartition::LogOffline) | None => Err(PartitionUnavailable::NotHosted),
        }
    }

    /// Waits until everything of a ticket is decided. After `time` what waits for replicas is timed out.
    pub async fn await_completion(&self, delayed: &DelayedProduce, timeout: Duration) {
        if tokio::time::timeout(timeout, delayed.completion()).await.is_ok() {
            return;
        }
        // Appends take their time on a slow disk, and their outcome must be known; only waits can be given up.
        delayed.appended().await;
        for (partition, waiter) in delayed.expire() {
            if let Some(handle) = self.get(partition) {
                handle.lane.send(Event::CancelWait(partition, waiter));
            }
        }
    }

    /// Shows each whose log is open.
    pub fn for_each(&self, mut visit: impl FnMut(&PartitionHandle)) {
        online(&self.by_id.read()).for_each(|handle| visit(handle));
    }

    /// How many of them this broker leads.
    pub fn leader_count(&self) -> usize {
        let mut led = 0;
        self.for_each(|handle| {
            let is_leader = matches!(handle.snapshot.load().view.serving, ServingState::Leader { .. });
            led += usize::from(is_leader);
        });
        led
    }

    /// All of them, in no order.
    pub fn all(&self) -> Vec<Arc<PartitionHandle>> {
        online(&self.by_id.read()).cloned().collect()
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        online(&self.by_id.read()).count()
    }

    /// A lane has opened this one, or opened it again. Returns whether it could not be opened before.
    pub fn insert(&self, handle: Arc<PartitionHandle>) -> bool {
        let before = self
            .by_id
            .write()
            .insert(handle.id, HostedPartition::Online(handle));
        matches!(before, Some(HostedPartition::LogOffline))
    }

    /// A lane could not open this one. Returns whether that is new.
    pub fn mark_offline(&self, id: PartitionId) -> bool {
        let before = self.by_id.write().insert(id, HostedPartition::LogOffline);
        !matches!(before, Some(HostedPartition::LogOffline))
    }

    /// A lane has let this one go.
    pub fn remove(&self, id: PartitionId) {
        self.by_id.write().remove(&id);
    }
}

fn online(by_id: &HashMap<PartitionId, HostedPartition>) -> impl Iterator<Item = &Arc<PartitionHandle>> {
    by_id.values().filter_map(|entry| match entry {
        HostedPartition::Online(handle) => Some(handle),
        HostedPartition::LogOffline => None,
    })
}
