//! Logs that are on their way to another log directory of this broker.
//!
//! Must not: touch a disk.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ids::PartitionId;
use parking_lot::Mutex;
use partition_log::{CopyProgress, FutureLog, LogFault, PartitionDir};
use tokio::sync::{Notify, oneshot};

use super::dirs::DirIndex;

/// Wishes for replicas that are not here yet are remembered up to so many.
const DEFERRED_MAX: usize = 100_000;

/// A move that was accepted.
#[derive(Clone, Debug)]
pub struct LogMove {
    /// Where to.
    pub to: DirIndex,
    /// The future replica there.
    pub future_dir: PartitionDir,
    /// How far that has come.
    pub progress: CopyProgress,
}

/// The lane of a log is to go on in its copy. That comes back with whether it did: not where much is to be copied again.
pub struct FinishMove {
    /// Where to.
    pub log_move: LogMove,
    /// What is there so far.
    pub copy: FutureLog,
    /// Nothing comes where there is no such partition here.
    pub reply: oneshot::Sender<(FutureLog, Result<bool, LogFault>)>,
}

/// All moves.
#[derive(Debug, Default)]
pub struct LogMoves {
    state: Mutex<State>,
    /// There is something new to do.
    pub changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    accepted: BTreeMap<PartitionId, LogMove>,
    /// Of replicas that a reassignment is about to bring.
    deferred: BTreeMap<PartitionId, DirIndex>,
    /// Copies that nobody wants any more.
    abandoned: Vec<(DirIndex, PathBuf)>,
}

impl LogMoves {
    /// What is wished for a log from now on, in the place of anything before.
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

    /// A replica is to lie there when it comes.
    pub fn defer(&self, partition: PartitionId, to: DirIndex) {
        let mut state = self.state.lock();
        if state.deferred.len() < DEFERRED_MAX {
            state.deferred.insert(partition, to);
        }
    }

    /// Takes out the wishes for later that `is_due`.
    pub fn take_deferred(&self, is_due: impl Fn(PartitionId) -> bool) -> Vec<(PartitionId, DirIndex)> {
        self.state
            .lock()
            .deferred
            .extract_if(.., |id, _| is_due(*id))
            .collect()
    }

    /// A copy is to be removed.
    pub fn abandon(&self, dir: DirIndex, path: PathBuf) {
        self.state.lock().abandoned.push((dir, path));
    }

    /// Those that are to be removed.
    pub fn take_abandoned(&self) -> Vec<(DirIndex, PathBuf)> {
        std::mem::take(&mut self.state.lock().abandoned)
    }

    /// All that are accepted and not over.
    pub fn all(&self) -> BTreeMap<PartitionId, LogMove> {
        self.state.lock().accepted.clone()
    }

    /// The one to be carried out next.
    pub fn first(&self) -> Option<(PartitionId, LogMove)> {
        let state = self.state.lock();
        state
            .accepted
            .first_key_value()
            .map(|(id, log_move)| (*id, log_move.clone()))
    }

    /// Where a log is on its way to.
    pub fn destination(&self, partition: PartitionId) -> Option<DirIndex> {
        self.state
            .lock()
            .accepted
            .get(&partition)
            .map(|log_move| log_move.to)
    }

    /// A move has come so far. Returns whether it is still wished for.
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

    /// A move is over, one way or the other.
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
