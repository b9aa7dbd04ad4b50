//! What the quorum needs of a durable store: one ordered, atomic batch, made durable on request. Reads come from
//! memory, so there is no read path beyond [`LogBackend::load`].
//!
//! Must not know what an entry means.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;

/// Names a small value kept beside the log.
pub type MetaKey = &'static str;

/// The vote last given.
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
    /// Entries up to and with this index are dropped.
    pub purge_upto: Option<u64>,
    /// New entries, indexes dense and behind everything that is left.
    pub append: Vec<(u64, Bytes)>,
    /// Small values, replaced as a whole.
    pub meta: Vec<(MetaKey, Bytes)>,
}

impl WriteBatch {
    /// Whether nothing would change.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// What a store held when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedLog {
    /// The entries, indexes dense.
    pub entries: Vec<(u64, Bytes)>,
    /// The small values by name.
    pub meta: Vec<(MetaKey, Bytes)>,
}

impl LoadedLog {
    /// One small value.
    pub fn meta(&self, key: MetaKey) -> Option<&Bytes> {
        self.meta
            .iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| value)
    }
}

/// What a store should hold, whatever its disk did with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogContents {
    entries: BTreeMap<u64, Bytes>,
    meta: BTreeMap<MetaKey, Bytes>,
}

impl LogContents {
    /// Changes it as a store changes.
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

    /// What a store that holds this loads.
    pub fn to_loaded(&self) -> LoadedLog {
        let copied = |(index, bytes): (&u64, &Bytes)| (*index, bytes.clone());
        let named = |(key, bytes): (&MetaKey, &Bytes)| (*key, bytes.clone());
        LoadedLog {
            entries: self.entries.iter().map(copied).collect(),
            meta: self.meta.iter().map(named).collect(),
        }
    }

    /// The bytes of all entries together.
    pub fn size_bytes(&self) -> u64 {
        self.entries.values().map(|entry| entry.len() as u64).sum()
    }

    /// One entry.
    pub fn entry(&self, index: u64) -> Option<&Bytes> {
        self.entries.get(&index)
    }

    /// One small value.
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
/// After an error of [`LogBackend::apply`] or [`LogBackend::sync`] nobody knows what is on the disk: only
/// [`LogBackend::rebuild`] makes it of use again.
pub trait LogBackend: Send + 'static {
    /// Everything in the store, checksums and continuity checked.
    ///
    /// # Errors
    /// `InvalidData` on a hole or a checksum that does not fit; the store's own otherwise.
    fn load(&mut self) -> io::Result<LoadedLog>;

    /// Applies a batch, atomically. It may be lost with the power until [`LogBackend::sync`] returns.
    fn apply(&mut self, batch: &WriteBatch) -> io::Result<()>;

    /// Makes everything applied durable.
    fn sync(&mut self) -> io::Result<()>;

    /// Writes a new store that holds exactly `contents`, durably, and puts it in the place of this one.
    ///
    /// # Errors
    /// `Unsupported` where there is no such thing; the disk's otherwise, and this store stands as it stood.
    fn rebuild(&mut self, _contents: &LogContents) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Bytes that it takes on the disk.
    fn size_bytes(&self) -> u64 {
        0
    }
}

/// Fails on the first index that does not follow the one before it.
pub fn check_contiguous(entries: &[(u64, Bytes)]) -> io::Result<()> {
    for pair in entries.windows(2) {
        if pair[0].0.checked_add(1) != Some(pair[1].0) {
            let (before, after) = (pair[0].0, pair[1].0);
            return Err(crate::quorum::types::corrupt_data(&format!(
                "gap in the log: entry {before} is followed by entry {after}"
            )));
        }
    }
    Ok(())
}
