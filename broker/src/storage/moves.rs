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
const AWAITED_MAX: usize = 100_000;

/// A move that was accepted.
#[derive(Clone, Debug)]
pub struct Move {
    /// Where to.
    pub to: DirIndex,
    /// The future replica there.
    pub copy: PartitionDir,
    /// How far that has come.
    pub progress: CopyProgress,
}

/// The lane of a log is to go on in its copy. That comes back with whether it did: not where much is to be copied again.
pub struct LastStep {
    /// Where to.
    pub wish: Move,
    /// What is there so far.
    pub copy: FutureLog,
    /// Nothing comes where there is no such partition here.
    pub reply: oneshot::Sender<(FutureLog, Result<bool, LogFault>)>,
}

/// All moves.
#[derive(Debug, Default)]
pub struct Moves {
    state: Mutex<State>,
    /// There is something new to do.
    pub changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    accepted: BTreeMap<PartitionId, Move>,
    /// Of replicas that a reassignment is about to bring.
    awaited: BTreeMap<PartitionId, DirIndex>,
    /// Copies that nobody wants any more.
    abandoned: Vec<(DirIndex, PathBuf)>,
}

impl Moves {
    /// What is wished for a log from now on, in the place of anything before.
    pub fn wish(&self, partition: PartitionId, wish: Option<Move>) {
        let mut state = self.state.lock();
        state.awaited.remove(&partition);
        let before = match wish {
            Some(wish) => state.accepted.insert(partition, wish),
            None => state.accepted.remove(&partition),
        };
        state
            .abandoned
            .extend(before.map(|before| (before.to, before.copy.path)));
        self.changed.notify_one();
    }

    /// A replica is to lie there when it comes.
    pub fn wish_for_later(&self, partition: PartitionId, to: DirIndex) {
        let mut state = self.state.lock();
        if state.awaited.len() < AWAITED_MAX {
            state.awaited.insert(partition, to);
        }
    }

    /// Takes out the wishes for later that `is_due`.
    pub fn take_awaited(&self, is_due: impl Fn(PartitionId) -> bool) -> Vec<(PartitionId, DirIndex)> {
        self.state
            .lock()
            .awaited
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
    pub fn all(&self) -> BTreeMap<PartitionId, Move> {
        self.state.lock().accepted.clone()
    }

    /// The one to be carried out next.
    pub fn next(&self) -> Option<(PartitionId, Move)> {
        let state = self.state.lock();
        state
            .accepted
            .first_key_value()
            .map(|(id, wish)| (*id, wish.clone()))
    }

    /// Where a log is on its way to.
    pub fn destination(&self, partition: PartitionId) -> Option<DirIndex> {
        self.state.lock().accepted.get(&partition).map(|wish| wish.to)
    }

    /// A move has come so far. Returns whether it is still wished for.
    pub fn has_come(&self, partition: PartitionId, wish: &Move) -> bool {
        let mut state = self.state.lock();
        let held = state
            .accepted
            .get_mut(&partition)
            .filter(|held| held.copy == wish.copy);
        held.map(|held| held.progress = wish.progress).is_some()
    }

    /// A move is over, one way or the other.
    pub fn ended(&self, partition: PartitionId, wish: &Move) {
        let mut state = self.state.lock();
        if state
            .accepted
            .get(&partition)
            .is_some_and(|held| held.copy == wish.copy)
        {
            state.accepted.remove(&partition);
        }
    }
}
