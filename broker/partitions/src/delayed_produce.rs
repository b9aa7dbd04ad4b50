//! The state of one in-flight Produce request: the lanes report, and the handler waits. Kafka has a class of the same
//! name, `DelayedProduce`.
//!
//! This module must not know the protocol or the timeout.

use std::time::Duration;

use broker_core::produce::{ProduceRefusal, WaitOutcome, WaiterId};
use ids::{Offset, PartitionId};
use local_log::{AppendError, AppendInfo, AppendRefusal};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The state of one partition's batch.
#[derive(Debug)]
pub enum AppendState {
    /// Neither appended nor rejected yet.
    Queued,
    /// Appended, and waiting for the leader's sync.
    Syncing,
    /// Appended, and waiting for the ISR.
    Waiting { appended: AppendInfo, waiter: WaiterId },
    /// Appended, and no longer waiting.
    Appended {
        appended: AppendInfo,
        outcome: WaitOutcome,
    },
    /// The log rejected the batch, and the response waits for proof that this broker is still the leader.
    CheckingLeadership {
        refusal: AppendRefusal,
        log_start: Offset,
        waiter: WaiterId,
    },
    /// The replica does not accept batches.
    Rejected {
        refusal: ProduceRefusal,
        /// The log start offset, if there is a log.
        log_start: Option<Offset>,
    },
    /// The log rejected the batch, or the disk failed.
    Failed { error: AppendError, log_start: Offset },
    /// The partition is no longer on this broker.
    Gone,
}

impl AppendState {
    fn is_complete(&self) -> bool {
        !self.awaits_disk() && self.waiter().is_none()
    }

    fn awaits_disk(&self) -> bool {
        matches!(self, AppendState::Queued | AppendState::Syncing)
    }

    fn waiter(&self) -> Option<WaiterId> {
        match self {
            AppendState::Waiting { waiter, .. } | AppendState::CheckingLeadership { waiter, .. } => {
                Some(*waiter)
            }
            _ => None,
        }
    }

    /// Returns the state after the wait has ended, or `None` if the batch does not wait.
    fn after_wait(&self, outcome: WaitOutcome) -> Option<AppendState> {
        Some(match *self {
            AppendState::Waiting { appended, .. } => AppendState::Appended { appended, outcome },
            AppendState::CheckingLeadership {
                ref refusal,
                log_start,
                ..
            } => {
                let retriable = |refusal| AppendState::Rejected {
                    refusal,
                    log_start: Some(log_start),
                };
                match outcome {
                    WaitOutcome::Replicated => AppendState::Failed {
                        error: refusal.clone().into(),
                        log_start,
                    },
                    WaitOutcome::NotLeader { leader, epoch } => {
                        retriable(ProduceRefusal::NotLeader { leader, epoch })
                    }
                    _ => retriable(ProduceRefusal::WalBacklog),
                }
            }
            _ => return None,
        })
    }
}

#[derive(Debug)]
struct Inner {
    states: Vec<(PartitionId, AppendState)>,
    /// The number of batches that are neither appended nor rejected.
    queued: usize,
    /// The number of batches that are queued or waiting for a sync.
    awaiting_disk: usize,
    /// The number of batches without a final state.
    incomplete: usize,
    /// The total time that the lanes spent on the batches.
    write_time: Duration,
    /// The longest time that a batch waited for a sync.
    sync_time: Duration,
}

/// One in-flight Produce request.
#[derive(Debug)]
pub struct DelayedProduce {
    inner: Mutex<Inner>,
    appended: Notify,
    synced: Notify,
    completion: Notify,
}

impl DelayedProduce {
    /// Creates the state for one batch per partition. Each is identified by its index in `partitions`.
    pub fn new(partitions: Vec<PartitionId>) -> DelayedProduce {
        let states: Vec<_> = partitions
            .into_iter()
            .map(|partition| (partition, AppendState::Queued))
            .collect();
        let inner = Inner {
            queued: states.len(),
            awaiting_disk: states.len(),
            incomplete: states.len(),
            write_time: Duration::ZERO,
            sync_time: Duration::ZERO,
            states,
        };
        DelayedProduce {
            inner: Mutex::new(inner),
            appended: Notify::new(),
            synced: Notify::new(),
            completion: Notify::new(),
        }
    }

    /// Reports the state of the batch at `index`.
    pub fn report(&self, index: usize, state: AppendState) {
        let mut inner = self.inner.lock();
        let Inner {
            states,
            queued,
            awaiting_disk,
            incomplete,
            ..
        } = &mut *inner;
        let Some((_, current)) = states
            .get_mut(index)
            .filter(|(_, current)| !current.is_complete())
        else {
            return;
        };
        if matches!(current, AppendState::Queued) {
            *queued -= 1;
        }
        if current.awaits_disk() && !state.awaits_disk() {
            *awaiting_disk -= 1;
        }
        if state.is_complete() {
            *incomplete -= 1;
        }
        *current = state;
        if *queued == 0 {
            self.appended.notify_one();
        }
        if *awaiting_disk == 0 {
            self.synced.notify_one();
        }
        if *incomplete == 0 {
            self.completion.notify_one();
        }
    }

    /// Completes the replication wait of the batch at `index`.
    pub fn complete_wait(&self, index: usize, outcome: WaitOutcome) {
        let state = self
            .inner
            .lock()
            .states
            .get(index)
            .and_then(|(_, state)| state.after_wait(outcome));
        if let Some(state) = state {
            self.report(index, state);
        }
    }

    /// Adds the time that a lane spent validating and writing a batch.
    pub fn add_write_time(&self, time: Duration) {
        self.inner.lock().write_time += time;
    }

    /// Records the time that a batch waited for a sync. The syncs of a request's batches overlap.
    pub fn record_sync_time(&self, time: Duration) {
        let mut inner = self.inner.lock();
        inner.sync_time = inner.sync_time.max(time);
    }

    /// Returns the time spent on writing the batches.
    pub fn write_time(&self) -> Duration {
        self.inner.lock().write_time
    }

    /// Returns the longest time that a batch waited for a sync.
    pub fn sync_time(&self) -> Duration {
        self.inner.lock().sync_time
    }

    /// Returns true if every batch is appended or rejected.
    pub fn is_appended(&self) -> bool {
        self.inner.lock().queued == 0
    }

    /// Returns true if every batch has its final state.
    pub fn is_complete(&self) -> bool {
        self.inner.lock().incomplete == 0
    }

    /// Returns the partitions whose batch has no final state, each with what it waits for.
    pub fn incomplete(&self) -> Vec<(PartitionId, &'static str)> {
        let inner = self.inner.lock();
        let incomplete = inner.states.iter().filter(|(_, state)| !state.is_complete());
        let describe = |state: &AppendState| match state {
            AppendState::Queued | AppendState::Syncing => {
                "a write waits for the disk, or in the queue of the log"
            }
            _ => "a write waits to be committed",
        };
        incomplete
            .map(|(partition, state)| (*partition, describe(state)))
            .collect()
    }

    /// Waits until every batch is appended or rejected. The connection's next request may then start, and share a sync.
    pub async fn appended(&self) {
        wait_until(&self.appended, || self.is_appended()).await;
    }

    /// Waits until no batch is queued or waits for the leader's sync.
    pub async fn synced(&self) {
        wait_until(&self.synced, || self.inner.lock().awaiting_disk == 0).await;
    }

    /// Waits until every batch has its final state.
    pub async fn completion(&self) {
        wait_until(&self.completion, || self.is_complete()).await;
    }

    /// Times out the batches that still wait for the ISR. Returns the waits to cancel.
    pub fn expire(&self) -> Vec<(PartitionId, WaiterId)> {
        let mut inner = self.inner.lock();
        let Inner {
            states, incomplete, ..
        } = &mut *inner;
        let mut abandoned = Vec::new();
        for (partition, state) in states.iter_mut() {
            if let Some((waiter, timed_out)) = state.waiter().zip(state.after_wait(WaitOutcome::TimedOut)) {
                abandoned.push((*partition, waiter));
                *state = timed_out;
                *incomplete -= 1;
            }
        }
        abandoned
    }

    /// Takes the states, in index order.
    pub fn take(&self) -> Vec<AppendState> {
        let mut inner = self.inner.lock();
        std::mem::take(&mut inner.states)
            .into_iter()
            .map(|(_, state)| state)
            .collect()
    }
}

/// Waits for a condition that may have several waiters. Each passes the notification on.
async fn wait_until(event: &Notify, condition: impl Fn() -> bool) {
    while !condition() {
        event.notified().await;
    }
    event.notify_one();
}
