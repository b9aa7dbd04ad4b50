//! The log store for openraft. It reads from memory and writes through the [`StoreWriter`].
//!
//! Opening it verifies the store. This module must not start on a log that has a gap, is behind its sync checkpoint, or is behind
//! its snapshot.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use host::Disk;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::RwLock;
use tokio::sync::oneshot;

use super::corruption::operator_hint;
use super::log_backend::{COMMITTED, LoadedLog, LogBackend, LogContents, PURGED, VOTE};
use super::sync_checkpoint::{CheckpointFile, SyncCheckpoint};
use super::write_times::WriteTimes;
use super::writer::{StoreChange, StoreWriter, WriteCallback};
use crate::quorum::types::{
    Entry, LogId, TypeConfig, Vote, decode_entry, decode_log_id, decode_vote, encode_shared,
};

/// The maximum size of a replication message, unless a single entry is larger.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024;
/// The maximum size of the retained entries that a snapshot already covers.
const TAIL_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The reason why a store cannot be opened.
#[derive(Debug)]
pub enum StoreOpenError {
    /// The store lost or corrupted acknowledged data.
    Corrupt(String),
    /// An I/O or resource error, with no sign of corruption.
    Io(io::Error),
}

impl fmt::Display for StoreOpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Corrupt(reason) => write!(f, "damaged: {reason}"),
            Self::Io(fault) => write!(
                f,
                "cannot be opened: {fault}; {}, then restart the controller",
                operator_hint(fault)
            ),
        }
    }
}

impl From<io::Error> for StoreOpenError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::InvalidData => Self::Corrupt(error.to_string()),
            _ => Self::Io(error),
        }
    }
}

#[derive(Debug, Default)]
struct State {
    entries: BTreeMap<u64, Entry>,
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
}

/// The log of one node. Clones share it.
#[derive(Clone)]
pub struct LogStore {
    state: Arc<RwLock<State>>,
    writer: Arc<StoreWriter>,
    write_times: WriteTimes,
}

impl LogStore {
    /// Loads the store and starts its writer.
    ///
    /// # Errors
    /// [`StoreOpenError`], before anything is written.
    pub fn open(
        backend: impl LogBackend,
        disk: &dyn Disk,
        checkpoint_path: &Path,
    ) -> Result<LogStore, StoreOpenError> {
        LogStore::open_with_writer(backend, disk, checkpoint_path, StoreWriter::start)
    }

    /// As [`LogStore::open`], with the writer that `start` makes.
    pub fn open_with_writer<B: LogBackend>(
        mut backend: B,
        disk: &dyn Disk,
        checkpoint_path: &Path,
        start: impl FnOnce(B, CheckpointFile, LogContents) -> io::Result<StoreWriter>,
    ) -> Result<LogStore, StoreOpenError> {
        let loaded = backend.load()?;
        let state = State::from_loaded(&loaded)?;
        if !CheckpointFile::is_written(disk, checkpoint_path)? && !state.is_uninitialized() {
            return Err(StoreOpenError::Corrupt(
                "the floor file is missing or empty".into(),
            ));
        }
        let mut checkpoint = CheckpointFile::open(disk, checkpoint_path)?;
        state
            .check_against(checkpoint.current())
            .map_err(StoreOpenError::Corrupt)?;
        checkpoint.rewrite()?;
        let writer = start(backend, checkpoint, LogContents::from(&loaded))?;
        Ok(LogStore {
            state: Arc::new(RwLock::new(state)),
            writer: Arc::new(writer),
            write_times: WriteTimes::default(),
        })
    }

    /// Returns true if the store has no vote and no entries.
    pub fn is_uninitialized(&self) -> bool {
        self.state.read().is_uninitialized()
    }

    /// Returns the ID of the last purged entry.
    pub fn purged(&self) -> Option<LogId> {
        self.state.read().purged
    }

    /// Returns the last index to purge, given a snapshot up to `snapshot_end`, or `None` if nothing needs purging.
    /// Up to `retained_entries` remain for a briefly disconnected follower.
    pub(crate) fn purgeable_index(&self, snapshot_end: u64, retained_entries: u64) -> Option<u64> {
        let state = self.state.read();
        let mut kept_bytes = 0;
        let mut newest_first = state.entries.range(..=snapshot_end).rev();
        let last_purgeable = newest_first.find(|(index, entry)| {
            kept_bytes += payload_bytes(entry);
            kept_bytes > TAIL_BYTES_MAX || snapshot_end - **index >= retained_entries
        });
        last_purgeable.map(|(index, _)| *index)
    }

    /// Stops retrying failed writes, because this node is shutting down.
    pub(crate) fn begin_shutdown(&self) {
        self.writer.begin_shutdown();
    }

    /// Returns the index after the last entry.
    pub(crate) fn next_index(&self) -> u64 {
        self.state.read().last().map_or(0, |last| last.index + 1)
    }

    /// Returns every entry that is not purged.
    pub(crate) fn entries(&self) -> Vec<Entry> {
        self.state.read().entries.values().cloned().collect()
    }

    /// Returns the last batch that is not purged.
    pub(crate) fn last_batch(&self) -> Option<Bytes> {
        let state = self.state.read();
        state
            .entries
            .values()
            .rev()
            .find_map(|entry| match &entry.payload {
                EntryPayload::Normal(proposal) => Some(proposal.0.clone()),
                EntryPayload::Blank | EntryPayload::Membership(_) => None,
            })
    }

    /// Returns the last vote cast.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.state.read().vote
    }

    /// Returns the timing of this store's writes.
    pub(crate) fn write_times(&self) -> &WriteTimes {
        &self.write_times
    }

    /// Queues a change without updating the in-memory state.
    pub(crate) fn queue(&self, change: StoreChange, done: WriteCallback) {
        self.writer.write(change, self.write_times.timed(done));
    }

    async fn write_and_wait(&self, change: StoreChange) -> io::Result<()> {
        let (tx, rx) = oneshot::channel();
        self.queue(
            change,
            Box::new(move |result| {
                // The receiver is gone only if its task was dropped. The change is applied regardless.
                let _ = tx.send(result);
            }),
        );
        self.write_times
            .blocking(rx)
            .await
            .unwrap_or_else(|_| Err(io::Error::other("the metadata log writer has stopped")))
    }
}

impl State {
    fn from_loaded(loaded: &LoadedLog) -> io::Result<State> {
        let purged = loaded.meta(PURGED).map(decode_log_id).transpose()?;
        let mut entries = BTreeMap::new();
        for (index, bytes) in &loaded.entries {
            let entry = decode_entry(bytes)?;
            if entry.log_id.index != *index {
                return Err(crate::quorum::types::corrupt_data(&format!(
                    "the entry stored at index {index} contains index {}",
                    entry.log_id.index
                )));
            }
            // A chunk that extends beyond the purge point stays whole on disk.
            if purged.is_none_or(|purged| purged.index < *index) {
                entries.insert(*index, entry);
            }
        }
        let expected = purged.map_or(0, |purged| purged.index + 1);
        if let Some((first, _)) = entries.first_key_value()
            && *first != expected
        {
            return Err(crate::quorum::types::corrupt_data(&format!(
                "gap in the log: the first entry is {first}, expected {expected}"
            )));
        }
        Ok(State {
            entries,
            vote: loaded.meta(VOTE).map(decode_vote).transpose()?,
            committed: loaded.meta(COMMITTED).map(decode_log_id).transpose()?,
            purged,
        })
    }

    fn is_uninitialized(&self) -> bool {
        self.vote.is_none() && self.entries.is_empty() && self.purged.is_none()
    }

    fn last(&self) -> Option<LogId> {
        let last = self.entries.last_key_value().map(|(_, entry)| entry.log_id);
        last.or(self.purged)
    }

    /// Checks that the store has everything that the checkpoint records.
    fn check_against(&self, checkpoint: &SyncCheckpoint) -> Result<(), String> {
        let last = self.last().map(|id| id.index);
        if last < checkpoint.index {
            return Err(format!(
                "the log ends at {}, but entries up to {} were synced",
                last.map_or("nothing".into(), |index| index.to_string()),
                checkpoint.index.unwrap_or_default()
            ));
        }
        let behind = match (&self.vote, &checkpoint.vote) {
            (_, None) => false,
            (None, Some(_)) => true,
            // A vote for the same term and node can only have become committed since.
            (Some(current), Some(promised)) => !matches!(
                current.partial_cmp(promised),
                Some(std::cmp::Ordering::Greater | std::cmp::Ordering::Equal)
            ),
        };
        if behind {
            return Err("the stored vote is older than the last vote that this controller cast".into());
        }
        Ok(())
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        if is_empty(&range) {
            return Ok(Vec::new());
        }
        let state = self.state.read();
        Ok(state
            .entries
            .range(range)
            .map(|(_, entry)| entry.clone())
            .collect())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.state.read().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let state = self.state.read();
        let mut size_bytes = 0;
        let mut entries = Vec::new();
        for (_, entry) in state.entries.range(start..end) {
            size_bytes += payload_bytes(entry);
            if size_bytes > MESSAGE_BYTES_MAX && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.state.read();
        Ok(LogState {
            last_purged_log_id: state.purged,
            last_log_id: state.last(),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        // The term and the candidate must be durable, but the candidate's victory need not be: a member that forgets it
        // still votes for nobody else in that term. Waiting would keep a new leader from sending its first heartbeats.
        let is_victory = |cast: Vote| cast.leader_id == vote.leader_id && !cast.committed && vote.committed;
        if self.vote().is_some_and(is_victory) {
            self.writer.write_hint(StoreChange::Vote(*vote))
        } else {
            self.write_and_wait(StoreChange::Vote(*vote)).await?
        }
        self.state.write().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.state.write().committed = committed;
        if let Some(committed) = committed {
            self.writer.write_hint(StoreChange::Committed(committed));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let state = self.state.read();
        // The hint may be ahead of a log whose unsynced tail was lost in a power failure.
        Ok(state.committed.min(state.last()))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded: Vec<(u64, Bytes)> = Vec::new();
        {
            let mut state = self.state.write();
            for entry in entries {
                let (bytes, entry) = encode_shared(entry);
                encoded.push((entry.log_id.index, bytes));
                state.entries.insert(entry.log_id.index, entry);
            }
        }
        self.queue(
            StoreChange::Append(encoded),
            Box::new(|result| callback.io_completed(result)),
        );
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let from = last_log_id.map_or(0, |last| last.index + 1);
        self.state.write().entries.split_off(&from);
        self.write_and_wait(StoreChange::TruncateFrom(from)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        {
            let mut state = self.state.write();
            state.purged = state.purged.max(Some(log_id));
            state.entries = state.entries.split_off(&(log_id.index + 1));
        }
        // Written with the next change: waiting here would block messages from the leader, and it is harmless if
        // entries covered by a snapshot reappear.
        self.writer.write_hint(StoreChange::Purge(log_id));
        Ok(())
    }
}

fn payload_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// `BTreeMap::range` panics on a range that ends before it begins.
fn is_empty(range: &(Bound<u64>, Bound<u64>)) -> bool {
    let start = match range.0 {
        Bound::Included(start) => start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    match range.1 {
        Bound::Included(end) => end < start,
        Bound::Excluded(end) => end <= start,
        Bound::Unbounded => false,
    }
}
