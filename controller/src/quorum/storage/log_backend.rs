//! The interface of the quorum's durable store: ordered, atomic batches that are synced on request. Reads are served
//! from memory, so [`LogBackend::load`] is the only read path.
//!
//! This module must not interpret an entry.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;

/// The key of a small value stored next to the log.
pub type MetaKey = &'static str;

/// The last vote cast.
pub const VOTE: MetaKey = "vote";
/// The last log id that was purged.
pub const PURGED: MetaKey = "purged";
/// The last log id known to be committed.
pub const COMMITTED: MetaKey = "committed";

/// One atomic change, applied in the order of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteBatch {
    /// Entries from this index on are dropped.
    pub truncate_from: Option<u64>,
    /// Entries up to and including this index are dropped.
    pub purge_upto: Option<u64>,
    /// New entries, with contiguous indexes after all remaining entries.
    pub append: Vec<(u64, Bytes)>,
    /// Small values, replaced as a whole.
    pub meta: Vec<(MetaKey, Bytes)>,
}

impl WriteBatch {
    /// Returns true if the batch changes nothing.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The contents of a store when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedLog {
    /// The entries, with contiguous indexes.
    pub entries: Vec<(u64, Bytes)>,
    /// The small values by name.
    pub meta: Vec<(MetaKey, Bytes)>,
}

impl LoadedLog {
    /// Returns the value of a key.
    pub fn meta(&self, key: MetaKey) -> Option<&Bytes> {
        self.meta
            .iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| value)
    }
}

/// An in-memory copy of what a store should contain, regardless of disk failures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogContents {
    entries: BTreeMap<u64, Bytes>,
    meta: BTreeMap<MetaKey, Bytes>,
}

impl LogContents {
    /// Applies a batch, as a store would.
    pub fn apply(&mut self, batch: &WriteBatch) {
        if let Some(from) = batch.truncate_from {
            self.entries.split_off(&from);
        }
        if let Some(upto) = batch.purge_upto {
            self.entries = self.entries.split_off(&(upto + 1));
        }
        self.entries.extend(batch.append.iter().cloned());
        self.meta.extend(batch.meta.iter().cloned());
    }

    /// Returns the contents as a store would load them.
    pub fn to_loaded(&self) -> LoadedLog {
        let copied = |(index, bytes): (&u64, &Bytes)| (*index, bytes.clone());
        let named = |(key, bytes): (&MetaKey, &Bytes)| (*key, bytes.clone());
        LoadedLog {
            entries: self.entries.iter().map(copied).collect(),
            meta: self.meta.iter().map(named).collect(),
        }
    }

    /// Returns the total size of the entries.
    pub fn size_bytes(&self) -> u64 {
        self.entries.values().map(|entry| entry.len() as u64).sum()
    }

    /// Returns the entry at an index.
    pub fn entry(&self, index: u64) -> Option<&Bytes> {
        self.entries.get(&index)
    }

    /// Returns the value of a key.
    pub fn meta(&self, key: MetaKey) -> Option<&Bytes> {
        self.meta.get(key)
    }
}

impl From<&LoadedLog> for LogContents {
    fn from(loaded: &LoadedLog) -> Self {
        LogContents {
            entries: loaded.entries.iter().cloned().collect(),
            meta: loaded.meta.iter().cloned().collect(),
        }
    }
}

/// A durable store. Owned by one thread; never called from an async task.
///
/// After an error from [`LogBackend::apply`] or [`LogBackend::sync`], the disk contents are unknown, and only
/// [`LogBackend::rebuild`] makes the store usable again.
pub trait LogBackend: Send + 'static {
    /// Loads the whole store, and verifies checksums and contiguity.
    ///
    /// # Errors
    /// `InvalidData` on a gap or a checksum mismatch; otherwise the store's own errors.
    fn load(&mut self) -> io::Result<LoadedLog>;

    /// Applies a batch atomically. A power loss may undo it until [`LogBackend::sync`] returns.
    fn apply(&mut self, batch: &WriteBatch) -> io::Result<()>;

    /// Makes everything applied durable.
    fn sync(&mut self) -> io::Result<()>;

    /// Durably writes a new store with exactly `contents`, and replaces this one with it.
    ///
    /// # Errors
    /// `Unsupported` if the backend cannot rebuild; otherwise I/O errors, which leave this store unchanged.
    fn rebuild(&mut self, _contents: &LogContents) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns the store's size on disk.
    fn size_bytes(&self) -> u64 {
        0
    }
}

/// Fails on the first index that does not follow the one before it.
pub fn check_contiguous(entries: &[(u64, Bytes)]) -> io::Result<()> {
    for pair in entries.windows(2) {
        if pair[0].0.checked_add(1) != Some(pair[1].0) {
            let before = pair[0].0;
            let after = pair[1].0;
            return Err(crate::quorum::types::corrupt_data(&format!(
                "gap in the log: entry {before} is followed by entry {after}"
            )));
        }
    }
    Ok(())
}
