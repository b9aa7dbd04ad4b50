//! The store without openraft, for crash tests that append, purge, inspect and get killed.
//!
//! This module must not be used by a running controller: it is not part of a quorum.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use bytes::Bytes;
use host::Disk;
use openraft::EntryPayload;

use super::log_backend::LogBackend;
use super::log_store::{LogStore, StoreOpenError};
use super::open::{StorageLayout, open_log};
use super::writer::StoreChange;
use crate::quorum::types::{CommittedLeader, Entry, LogId, Proposal, Vote, decode_entry, encode_entry};

const TERM: u64 = 1;

/// Returns the voters' directory IDs if the stored entry is a membership.
#[must_use]
pub fn voters_in(entry: &Bytes) -> Option<BTreeSet<String>> {
    let EntryPayload::Membership(membership) = decode_entry(entry).ok()?.payload else {
        return None;
    };
    let directory = |id| Some(membership.get_node(&id)?.directory.clone());
    membership.voter_ids().map(directory).collect()
}

/// An open store.
pub struct CrashTestStore {
    store: LogStore,
    next: u64,
}

/// A write that may not be durable yet.
pub struct PendingWrite(Receiver<io::Result<()>>);

impl PendingWrite {
    /// Waits until the write is durable.
    ///
    /// # Errors
    /// I/O errors.
    pub fn wait(&self) -> io::Result<()> {
        let ended = |_| io::Error::other("the store writer has stopped");
        self.0.recv().map_err(ended)?
    }

    /// Returns true if the write has been acknowledged.
    #[must_use]
    pub fn is_acknowledged(&self) -> bool {
        matches!(self.0.try_recv(), Ok(Ok(())))
    }
}

impl CrashTestStore {
    /// Opens the store on sled below `dir`, as a controller does.
    ///
    /// # Errors
    /// [`StoreOpenError`].
    pub fn open(disk: &Arc<dyn Disk>, dir: &Path) -> Result<CrashTestStore, StoreOpenError> {
        Ok(CrashTestStore::from_store(open_log(
            disk,
            &StorageLayout::in_dir(dir),
        )?))
    }

    /// Opens the store on any backend.
    ///
    /// # Errors
    /// [`StoreOpenError`].
    pub fn open_with_backend(
        backend: impl LogBackend,
        disk: &dyn Disk,
        checkpoint: &Path,
    ) -> Result<CrashTestStore, StoreOpenError> {
        Ok(CrashTestStore::from_store(LogStore::open(
            backend, disk, checkpoint,
        )?))
    }

    fn from_store(store: LogStore) -> CrashTestStore {
        let next = store.next_index();
        CrashTestStore { store, next }
    }

    /// Returns the index and payload of every entry that is not purged.
    #[must_use]
    pub fn entries(&self) -> Vec<(u64, Bytes)> {
        let payload = |entry: Entry| match entry.payload {
            EntryPayload::Normal(proposal) => proposal.0,
            EntryPayload::Blank | EntryPayload::Membership(_) => Bytes::new(),
        };
        let entries = self.store.entries().into_iter();
        entries
            .map(|entry| (entry.log_id.index, payload(entry)))
            .collect()
    }

    /// Returns the index of the next entry.
    #[must_use]
    pub fn next_index(&self) -> u64 {
        self.next
    }

    /// Returns the term of the stored vote.
    #[must_use]
    pub fn voted_term(&self) -> Option<u64> {
        self.store.vote().map(|vote| vote.leader_id.term)
    }

    /// Appends entries with these payloads.
    pub fn append(&mut self, payloads: impl IntoIterator<Item = Bytes>) -> PendingWrite {
        let mut entries = Vec::new();
        for payload in payloads {
            let log_id = LogId::new(CommittedLeader::new(TERM), self.next);
            let payload = EntryPayload::Normal(Proposal(payload));
            entries.push((self.next, encode_entry(&Entry { log_id, payload })));
            self.next += 1;
        }
        self.change(StoreChange::Append(entries))
    }

    /// Drops entries up to and including `upto`.
    pub fn purge(&mut self, upto: u64) -> PendingWrite {
        self.change(StoreChange::Purge(LogId::new(CommittedLeader::new(TERM), upto)))
    }

    /// Drops entries from `from` on.
    pub fn truncate(&mut self, from: u64) -> PendingWrite {
        self.next = from;
        self.change(StoreChange::TruncateFrom(from))
    }

    /// Votes in a term.
    pub fn vote(&mut self, term: u64) -> PendingWrite {
        self.change(StoreChange::Vote(Vote::new(term, 1)))
    }

    fn change(&self, change: StoreChange) -> PendingWrite {
        let (tx, rx) = channel();
        self.store.queue(
            change,
            Box::new(move |result| {
                // The test may have dropped the receiver.
                let _ = tx.send(result);
            }),
        );
        PendingWrite(rx)
    }
}
