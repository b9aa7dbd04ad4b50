//! Measures how long the store's writes take, so that elections can allow for a slow disk.
//!
//! This module must not delay or reorder a write.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::Instant;
use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;

use super::writer::WriteCallback;
use crate::quorum::types::{RaftInstant, TypeConfig};

/// The last write that the Raft core had to wait for: a vote or a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockingWrite {
    InProgress,
    Done { at: RaftInstant, took: Duration },
}

/// The timing of one store's writes. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct WriteTimes(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The start of each unfinished write. Writes finish in order.
    pending: VecDeque<RaftInstant>,
    last_latency: Duration,
    blocking: Option<BlockingWrite>,
}

impl WriteTimes {
    /// Starts timing a write, and returns the callback to queue with it.
    pub fn timed(&self, done: WriteCallback) -> WriteCallback {
        self.0.lock().pending.push_back(TypeConfig::now());
        let times = self.clone();
        Box::new(move |result| {
            let mut state = times.0.lock();
            state.last_latency = state
                .pending
                .pop_front()
                .map(|at| at.elapsed())
                .unwrap_or_default();
            drop(state);
            done(result);
        })
    }

    /// Runs a write that blocks the Raft core.
    pub async fn blocking<T>(&self, write: impl Future<Output = T>) -> T {
        let started = TypeConfig::now();
        self.0.lock().blocking = Some(BlockingWrite::InProgress);
        let result = write.await;
        let at = TypeConfig::now();
        let took = started.elapsed();
        self.0.lock().blocking = Some(BlockingWrite::Done { at, took });
        result
    }

    /// Returns the last write that blocked the Raft core.
    pub fn last_blocking(&self) -> Option<BlockingWrite> {
        self.0.lock().blocking
    }

    /// Returns the duration of the last finished write, including its time in the queue.
    pub fn last_latency(&self) -> Duration {
        self.0.lock().last_latency
    }

    /// Returns the age of the oldest unfinished write, or zero if there is none.
    pub fn oldest_pending(&self) -> Duration {
        self.0
            .lock()
            .pending
            .front()
            .map(RaftInstant::elapsed)
            .unwrap_or_default()
    }
}
