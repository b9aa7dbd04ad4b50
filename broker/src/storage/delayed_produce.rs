//! The answer to one Produce request while its partitions are at work: the lanes report, the handler waits.
//!
//! Must not: know the protocol, or how long anybody waits.

use std::time::Duration;

use broker_core::produce::{ProduceRefusal, WaitOutcome, WaiterId};
use ids::{Offset, PartitionId};
use parking_lot::Mutex;
use partition_log::{AppendError, AppendInfo};
use tokio::sync::Notify;

/// What became of one partition's batch.
#[derive(Debug)]
pub enum AppendState {
    /// Not appended and not refused yet.
    Queued,
    /// Appended; waits for the in-sync replicas.
    Waiting {
        /// What was appended.
        appended: AppendInfo,
        /// The name of the wait.
        waiter: WaiterId,
    },
    /// Appended, and the wait, if there was one, is over.
    Appended {
        /// What was appended.
        appended: AppendInfo,
        /// How the wait ended.
        outcome: WaitOutcome,
    },
    /// The replica does not take batches.
    Rejected {
        refusal: ProduceRefusal,
        /// First readable offset, where there is a log.
        log_start: Option<Offset>,
    },
    /// The batch was refused, or the disk failed.
    Failed {
        error: AppendError,
        /// First readable offset.
        log_start: Offset,
    },
    /// The partition is not here any more.
    Gone,
}

impl AppendState {
    fn is_complete(&self) -> bool {
        !matches!(self, AppendState::Queued | AppendState::Waiting { .. })
    }
}

#[derive(Debug)]
struct Inner {
    states: Vec<(PartitionId, AppendState)>,
    /// Neither appended nor refused.
    queued: usize,
    /// Queued, or waiting for the in-sync replicas.
    incomplete: usize,
    /// How long lanes were at its batches, all together.
    write_time: Duration,
}

/// One Produce request at work.
#[derive(Debug)]
pub struct DelayedProduce {
    inner: Mutex<Inner>,
    appended: Notify,
    completion: Notify,
}

impl DelayedProduce {
    /// A request with a batch for each of these partitions; the place in the list names it from now on.
    pub fn new(partitions: Vec<PartitionId>) -> DelayedProduce {
        let states: Vec<_> = partitions
            .into_iter()
            .map(|partition| (partition, AppendState::Queued))
            .collect();
        let inner = Inner {
            queued: states.len(),
            incomplete: states.len(),
            write_time: Duration::ZERO,
            states,
        };
        DelayedProduce {
            inner: Mutex::new(inner),
            appended: Notify::new(),
            completion: Notify::new(),
        }
    }

    /// A lane reports on the partition at `place`.
    pub fn report(&self, index: usize, state: AppendState) {
        let mut inner = self.inner.lock();
        let Inner {
            states,
            queued,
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
        if state.is_complete() {
            *incomplete -= 1;
        }
        *current = state;
        if *queued == 0 {
            self.appended.notify_one();
        }
        if *incomplete == 0 {
            self.completion.notify_one();
        }
    }

    /// The wait of the partition at `place` is over.
    pub fn complete_wait(&self, index: usize, outcome: WaitOutcome) {
        let appended = match self.inner.lock().states.get(index) {
            Some((_, AppendState::Waiting { appended, .. })) => *appended,
            _ => return,
        };
        self.report(index, AppendState::Appended { appended, outcome });
    }

    /// A lane took so long to check, write or sync one of its batches.
    pub fn add_write_time(&self, time: Duration) {
        self.inner.lock().write_time += time;
    }

    /// All of that together.
    pub fn write_time(&self) -> Duration {
        self.inner.lock().write_time
    }

    /// Whether everything is appended or refused.
    pub fn is_appended(&self) -> bool {
        self.inner.lock().queued == 0
    }

    /// Whether everything is decided.
    pub fn is_complete(&self) -> bool {
        self.inner.lock().incomplete == 0
    }

    /// Waits until everything is appended or refused.
    pub async fn appended(&self) {
        wait_until(&self.appended, || self.is_appended()).await;
    }

    /// Waits until everything is decided.
    pub async fn completion(&self) {
        wait_until(&self.completion, || self.is_complete()).await;
    }

    /// The time is over: what still waits is timed out. Returns the waits that are to be forgotten.
    pub fn expire(&self) -> Vec<(PartitionId, WaiterId)> {
        let mut inner = self.inner.lock();
        let Inner {
            states, incomplete, ..
        } = &mut *inner;
        let mut abandoned = Vec::new();
        for (partition, state) in states.iter_mut() {
            if let AppendState::Waiting { appended, waiter } = state {
                abandoned.push((*partition, *waiter));
                *state = AppendState::Appended {
                    appended: *appended,
                    outcome: WaitOutcome::TimedOut,
                };
                *incomplete -= 1;
            }
        }
        abandoned
    }

    /// Takes out what became of each, in the order of the places.
    pub fn take(&self) -> Vec<AppendState> {
        let mut inner = self.inner.lock();
        std::mem::take(&mut inner.states)
            .into_iter()
            .map(|(_, state)| state)
            .collect()
    }
}

/// Waits for an event that several may wait for, each of whom passes it on.
async fn wait_until(event: &Notify, condition: impl Fn() -> bool) {
    while !condition() {
        event.notified().await;
    }
    event.notify_one();
}
