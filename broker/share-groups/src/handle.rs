//! A share partition under a lock, with the requests that wait for it.
//!
//! Waiting fetches form a queue, and only the first is woken. It wakes the next when it responds, so that a new record
//! costs one wake-up however many members wait.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use broker_core::fetch::IsolationLevel;
use broker_core::outage::Activity;
use broker_metrics::{BrokerMetrics, LockChange, Observed};
use broker_partitions::partition_handle::PartitionHandle;
use groups_core::MemberId;
use ids::{LeaderEpoch, Moment};
use parking_lot::Mutex;
use share_groups_core::{
    AcknowledgeRefusal, Acknowledgement, ChangeId, DeliveryCounts, FetchBounds, MemoryPressure, SessionKey,
    ShareConfig, SharePartition, SharePartitionKey,
};
use tokio::sync::{Notify, oneshot, watch};
use wire::ErrorCode;

/// The number of in-flight entries in all share partitions from which they stop growing. They take about 200 MB.
const ENTRIES_MAX: usize = 2_000_000;

/// An open share session.
pub struct Session {
    pub key: SessionKey,
    /// Set when the session is closed or replaced.
    pub has_ended: watch::Sender<bool>,
}

/// The reason why a share partition cannot serve a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inactive {
    Loading,
    /// The share partition was dropped. Looking it up again gives a new one, or an error.
    Unloaded,
    Failed(ErrorCode),
}

/// A share partition that this broker leads, in one leader epoch.
pub struct SharePartitionHandle {
    pub key: SharePartitionKey,
    pub leader_epoch: LeaderEpoch,
    pub replica: Arc<PartitionHandle>,
    /// Wakes the driver.
    pub(super) has_work: Notify,
    inner: Mutex<Inner>,
    /// The in-flight entries of all share partitions of this broker.
    total_entries: Arc<AtomicUsize>,
    metrics: Arc<BrokerMetrics>,
}

struct Inner {
    partition: Result<SharePartition, Inactive>,
    sessions: BTreeMap<MemberId, Arc<Session>>,
    fetches: VecDeque<Arc<Notify>>,
    /// The acknowledgements that wait for the share coordinator, oldest first.
    confirmations: VecDeque<(ChangeId, oneshot::Sender<()>)>,
    /// The values that `total_entries`, the metrics and the driver's timer know about the share partition.
    reported: (usize, DeliveryCounts, Option<Moment>),
}

impl SharePartitionHandle {
    pub(super) fn new(
        key: SharePartitionKey,
        (replica, leader_epoch): (Arc<PartitionHandle>, LeaderEpoch),
        total_entries: &Arc<AtomicUsize>,
        metrics: &Arc<BrokerMetrics>,
    ) -> Self {
        Self {
            key,
            leader_epoch,
            replica,
            has_work: Notify::new(),
            inner: Mutex::new(Inner {
                partition: Err(Inactive::Loading),
                sessions: BTreeMap::new(),
                fetches: VecDeque::new(),
                confirmations: VecDeque::new(),
                reported: Default::default(),
            }),
            total_entries: Arc::clone(total_entries),
            metrics: Arc::clone(metrics),
        }
    }

    /// Returns the activity under which this share partition's failures are reported.
    pub(super) fn activity(&self) -> Activity {
        Activity::Share(self.key.group.as_str().into())
    }

    /// Reads the share partition if it is active.
    pub fn read<T>(&self, read: impl FnOnce(&SharePartition) -> T) -> Option<T> {
        self.inner.lock().partition.as_ref().ok().map(read)
    }

    /// Applies acknowledgements. The receiver, if there is one, gets a message when they are stored.
    ///
    /// # Errors
    /// The member does not hold the records.
    pub fn acknowledge(
        &self,
        member: &MemberId,
        acknowledgements: &[Acknowledgement],
        config: &ShareConfig,
    ) -> Result<Option<oneshot::Receiver<()>>, AcknowledgeRefusal> {
        let inner = &mut *self.inner.lock();
        let partition = inner
            .partition
            .as_mut()
            .map_err(|_| AcknowledgeRefusal::NotAcquired)?;
        partition.config.clone_from(config);
        let result = partition.acknowledge(member, acknowledgements, self.metrics.clock.now());
        if result.is_ok() {
            self.observe(member, LockChange::Acknowledged(acknowledgements, partition));
        }
        self.report(inner);
        self.wake_next(inner);
        Ok(result?.map(|change| {
            // Requests that timed out must not pile up while the share coordinator is unavailable.
            while inner
                .confirmations
                .pop_front_if(|(_, sender)| sender.is_closed())
                .is_some()
            {}
            let (sender, receiver) = oneshot::channel();
            inner.confirmations.push_back((change, sender));
            receiver
        }))
    }

    /// Runs one attempt of a fetch, and queues the fetch for a wake-up until [`Self::end_fetch`].
    pub(super) fn try_fetch<T>(
        &self,
        session: &Arc<Session>,
        waker: &Arc<Notify>,
        attempt: impl FnOnce(&mut SharePartition) -> T,
    ) -> Result<T, Inactive> {
        let inner = &mut *self.inner.lock();
        // Closing a session sets the flag before it releases the records, so none is acquired after that.
        if *session.has_ended.borrow() {
            return Err(Inactive::Failed(ErrorCode::NONE));
        }
        if !inner.fetches.iter().any(|queued| Arc::ptr_eq(queued, waker)) {
            inner.fetches.push_back(Arc::clone(waker));
        }
        let result = inner.partition.as_mut().map(attempt).map_err(|reason| *reason);
        self.report(inner);
        result
    }

    /// Removes a fetch from the queue, and passes on any wake-up that it got.
    pub(super) fn end_fetch(&self, waker: &Arc<Notify>) {
        let inner = &mut *self.inner.lock();
        inner.fetches.retain(|queued| !Arc::ptr_eq(queued, waker));
        self.wake_next(inner);
    }

    /// Returns the offsets that a fetch may read now.
    pub(super) fn bounds(&self, isolation: IsolationLevel) -> FetchBounds {
        let log = self.replica.log.bounds();
        FetchBounds {
            readable: match isolation {
                IsolationLevel::ReadCommitted => log.log_start..log.last_stable,
                IsolationLevel::ReadUncommitted => log.log_start..log.high_watermark,
            },
            memory: if self.total_entries.load(Ordering::Relaxed) < ENTRIES_MAX {
                MemoryPressure::Normal
            } else {
                MemoryPressure::High
            },
        }
    }

    /// Keeps the share partition in memory for a session. Returns false if it has been dropped.
    pub(super) fn add_session(&self, session: &Arc<Session>) -> bool {
        let inner = &mut *self.inner.lock();
        if inner
            .partition
            .as_ref()
            .is_err_and(|reason| *reason != Inactive::Loading)
        {
            return false;
        }
        let member = &session.key.member;
        let is_known = inner
            .sessions
            .get(member)
            .is_some_and(|known| Arc::ptr_eq(known, session));
        if !is_known && !*session.has_ended.borrow() {
            inner.sessions.insert(member.clone(), Arc::clone(session));
            inner.partition.iter_mut().for_each(SharePartition::revalidate);
            self.report(inner);
        }
        true
    }

    /// Releases the records of a member whose session has ended, unless it already has a new one.
    pub(super) fn remove_member(&self, member: &MemberId) {
        let inner = &mut *self.inner.lock();
        if inner
            .sessions
            .get(member)
            .is_some_and(|session| *session.has_ended.borrow())
        {
            inner.sessions.remove(member);
            self.observe(member, LockChange::Released);
            inner
                .partition
                .iter_mut()
                .for_each(|partition| partition.release_member(member));
            self.has_work.notify_one();
        }
    }

    /// Lets the driver change an active share partition.
    pub(super) fn drive<T>(&self, change: impl FnOnce(&mut SharePartition) -> T) -> Option<T> {
        let inner = &mut *self.inner.lock();
        let result = inner.partition.as_mut().ok().map(change);
        self.record_usage(inner);
        self.wake_next(inner);
        result
    }

    /// Confirms the acknowledgements up to this change.
    pub(super) fn confirm(&self, stored: ChangeId) {
        let confirmations = &mut self.inner.lock().confirmations;
        while let Some((_, sender)) = confirmations.pop_front_if(|(change, _)| *change <= stored) {
            // The request may have timed out.
            let _ = sender.send(());
        }
    }

    /// Activates or drops the share partition, and wakes every fetch. Unconfirmed acknowledgements fail.
    pub(super) fn set_partition(&self, partition: Result<SharePartition, Inactive>) {
        self.replace(&mut self.inner.lock(), partition);
    }

    /// Drops the share partition if no session uses it and nothing is left to write. Returns true if it did.
    pub(super) fn unload_if_idle(&self) -> bool {
        let inner = &mut *self.inner.lock();
        let is_idle = inner.sessions.is_empty() && inner.partition.iter().all(SharePartition::is_settled);
        if is_idle {
            self.replace(inner, Err(Inactive::Unloaded));
        }
        is_idle
    }

    pub(super) fn observe(&self, member: &MemberId, change: LockChange<'_>) {
        self.metrics.observe(Observed::ShareLocks {
            partition: self.key.partition,
            leader_epoch: self.leader_epoch,
            member,
            change,
        });
    }

    fn replace(&self, inner: &mut Inner, partition: Result<SharePartition, Inactive>) {
        inner.partition = partition;
        inner.confirmations.clear();
        inner.fetches.drain(..).for_each(|waker| waker.notify_one());
        self.record_usage(inner);
    }

    fn wake_next(&self, inner: &mut Inner) {
        if let Ok(partition) = &inner.partition
            && !inner.fetches.is_empty()
            && partition
                .next_offset(&self.bounds(partition.config.isolation))
                .is_some()
            && let Some(waker) = inner.fetches.pop_front()
        {
            waker.notify_one();
        }
    }

    /// Wakes the driver if a request has given it a write or an earlier timeout.
    fn report(&self, inner: &mut Inner) {
        let known_tick = inner.reported.2;
        self.record_usage(inner);
        if known_tick != inner.reported.2 || inner.partition.iter().any(SharePartition::is_write_due) {
            self.has_work.notify_one();
        }
    }

    fn record_usage(&self, inner: &mut Inner) {
        let partition = inner.partition.as_ref();
        let now = partition.map_or(Default::default(), |partition| {
            (partition.entry_count(), partition.counts(), partition.next_tick())
        });
        let before = std::mem::replace(&mut inner.reported, now);
        self.total_entries
            .fetch_add(now.0.wrapping_sub(before.0), Ordering::Relaxed);
        self.metrics.share.record(before.1, now.1);
    }
}
