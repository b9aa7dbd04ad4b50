//! The metadata of tiered storage: the cluster's object store, and one fixed-size pointer for each remote log.
//!
//! The list of remote segments is in the store. This module must not hold anything that grows with the stored data.

use ids::{LeaderEpoch, MetadataOffset, Offset, PartitionId, Uuid};
use imbl::OrdMap;

use crate::wal::WalRequest;

/// The topic key that makes a topic diskless.
pub const DISKLESS_ENABLE: &str = "diskless.enable";

/// The topic key that turns tiered storage on.
pub const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";

/// The maximum number of pointers in one record, and of changes in one commit.
pub const COMMIT_CHANGES_MAX: usize = 4096;

/// The state of tiered storage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteImage {
    /// `None` until the first tiered topic exists.
    pub store: Option<AttachedStore>,
    pub logs: OrdMap<PartitionId, RemoteLog>,
}

/// The object store that the cluster uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttachedStore {
    /// The ID in the store's `identity` object. A broker that finds another ID does not use that store.
    pub id: Uuid,
    /// The store has a copy of the metadata below this offset.
    pub copied_offset: MetadataOffset,
}

/// The pointer to the part of a partition's log that is in the object store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// The metadata offset of the decision that set this pointer, or 0 if the partition never had one.
    pub version: MetadataOffset,
    /// The partition's log start offset is at least this.
    pub start: Offset,
    /// The offset after the last record that was copied.
    pub end: Offset,
    /// The leader epoch of the last record that was copied.
    pub last_epoch: Option<LeaderEpoch>,
    /// The size of the record batches.
    pub size_bytes: u64,
    pub segments: u32,
    /// No remote segment is newer than this timestamp.
    pub largest_timestamp: i64,
    /// `None` if the remote log is empty. A diskless partition keeps a manifest for its producer snapshot.
    pub manifest: Option<ObjectRef>,
    /// Set if the manifest and some of the segments are in packs. Only diskless partitions use packs.
    pub packs: Option<PackUsage>,
}

impl RemoteLog {
    /// Returns true if every record has been deleted, and the manifest remains for the producer snapshot.
    #[must_use]
    pub fn keeps_only_producers(&self) -> bool {
        self.manifest.is_some() && self.end <= self.start
    }
}

/// The packs that a remote log depends on. A pack is an object that holds small objects of many partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackUsage {
    pub manifest: PackPosition,
    /// The lowest [`ObjectId::written_at`] of these packs.
    pub oldest: MetadataOffset,
}

/// The start of a segment or a manifest within a pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackPosition {
    pub pack: ObjectId,
    pub position: u32,
}

/// The unique part of an object's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectId {
    /// The next offset of the writer's image. Every commit that follows the upload has at least this version.
    pub written_at: MetadataOffset,
    pub random: u64,
}

/// An object that is read as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectRef {
    pub id: ObjectId,
    pub size_bytes: u32,
}

/// A change that a broker sends to the controller to commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemoteChange {
    /// Replaces a pointer. `log.version` is the version that it replaces.
    Log {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        log: RemoteLog,
    },
    /// Attaches the store, or records a newer metadata copy in it.
    Store(AttachedStore),
    Wal(WalRequest),
}

impl RemoteImage {
    /// Returns a partition's pointer, which is empty if nothing was ever committed.
    #[must_use]
    pub fn log(&self, partition: PartitionId) -> RemoteLog {
        self.logs.get(&partition).copied().unwrap_or_default()
    }

    /// Returns the partitions whose pointers differ from those in `before`.
    pub fn changed_since<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = PartitionId> + 'a {
        use imbl::ordmap::DiffItem::{Add, Remove, Update};
        before
            .logs
            .diff(&self.logs)
            .map(|(Add(id, _) | Remove(id, _) | Update { new: (id, _), .. })| *id)
    }

    /// Returns true if the store's newest metadata copy contains the pointers of this version.
    #[must_use]
    pub fn is_copied(&self, version: MetadataOffset) -> bool {
        self.store.is_some_and(|store| version < store.copied_offset)
    }
}
