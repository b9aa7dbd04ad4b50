//! The state of log moves between this broker's log directories.
//!
//! This module must not touch a disk.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ids::PartitionId;
use local_log::{CopyProgress, FutureLog, LogFault, PartitionDir};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::dirs::DirIndex;

/// The maximum number of remembered moves for replicas that are not on this broker yet.
const DEFERRED_MAX: usize = 100_000;

/// An accepted move.
#[derive(Clone, Debug)]
pub struct LogMove {
    pub to: DirIndex,
    /// The future log's directory in the destination.
    pub future_dir: PartitionDir,
    pub progress: CopyProgress,
}

/// A request to the lane to switch a log to its copy. The reply returns the copy and whether it switched; it does not
/// if much must be copied again.
pub struct FinishMove {
    pub log_move: LogMove,
    pub copy: FutureLog,
    /// There is no reply if the partition is not on this broker.
    pub reply: oneshot::Sender<(FutureLog, Result<bool, LogFault>)>,
}

/// All log moves of this broker.
#[derive(Debug, Default)]
pub struct LogMoves {
    state: Mutex<State>,
    /// Notified when there is new work.
    pub changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    accepted: BTreeMap<PartitionId, LogMove>,
    /// Destinations for replicas that a reassignment is about to add.
    deferred: BTreeMap<PartitionId, DirIndex>,
    /// Copies of cancelled moves, to be removed.
    abandoned: Vec<(DirIndex, PathBuf)>,
}

impl LogMoves {
    /// Sets or cancels a log's move, replacing any earlier one.
    pub fn set(&self, partition: PartitionId, log_move: Option<LogMove>) {
        let mut state = self.state.lock();
        state.deferred.remove(&partition);
        let before = match log_move {
            Some(log_move) => state.accepted.insert(partition, log_move),
            None => state.accepted.remove(&partition),
        };
        state
            .abandoned
            .extend(before.map(|before| (before.to, before.future_dir.path)));
        self.changed.notify_one();
    }

    /// Remembers the destination of a replica that is not on this broker yet.
    pub fn defer(&self, partition: PartitionId, to: DirIndex) {
        let mut state = self.state.lock();
        if state.deferred.len() < DEFERRED_MAX {
            state.deferred.insert(partition, to);
        }
    }

    /// Takes the deferred moves for which `is_due` returns true.
    pub fn take_deferred(&self, is_due: impl Fn(PartitionId) -> bool) -> Vec<(PartitionId, DirIndex)> {
        self.state
            .lock()
            .deferred
            .extract_if(.., |id, _| is_due(*id))
            .collect()
    }

    /// Schedules a copy for removal.
    pub fn abandon(&self, dir: DirIndex, path: PathBuf) {
        self.state.lock().abandoned.push((dir, path));
    }

    /// Takes the copies that are scheduled for removal.
    pub fn take_abandoned(&self) -> Vec<(DirIndex, PathBuf)> {
        std::mem::take(&mut self.state.lock().abandoned)
    }

    /// Returns all accepted, unfinished moves.
    pub fn all(&self) -> BTreeMap<PartitionId, LogMove> {
        self.state.lock().accepted.clone()
    }

    /// Returns the next move to run: the first after the partition `after`, or else the first of all.
    pub fn next(&self, after: Option<PartitionId>) -> Option<(PartitionId, LogMove)> {
        let state = self.state.lock();
        let later = state.accepted.iter().find(|(id, _)| after < Some(**id));
        later
            .or(state.accepted.first_key_value())
            .map(|(id, log_move)| (*id, log_move.clone()))
    }

    /// Returns the destination of a log's move.
    pub fn destination(&self, partition: PartitionId) -> Option<DirIndex> {
        self.state
            .lock()
            .accepted
            .get(&partition)
            .map(|log_move| log_move.to)
    }

    /// Updates a move's progress. Returns true if the move is still requested.
    pub fn update_progress(&self, partition: PartitionId, log_move: &LogMove) -> bool {
        let mut state = self.state.lock();
        let current = state
            .accepted
            .get_mut(&partition)
            .filter(|current| current.future_dir == log_move.future_dir);
        current
            .map(|current| current.progress = log_move.progress)
            .is_some()
    }

    /// Removes a move that succeeded or failed.
    pub fn finish(&self, partition: PartitionId, log_move: &LogMove) {
        let mut state = self.state.lock();
        if state
            .accepted
            .get(&partition)
            .is_some_and(|current| current.future_dir == log_move.future_dir)
        {
            state.accepted.remove(&partition);
        }
    }
}
