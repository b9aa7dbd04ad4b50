//! The place where a topic's records are stored.

/// The place where a topic's records are stored. A topic of any mode may also be mirrored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageMode {
    /// Only the replicas' disks have the records.
    Local,
    /// The replicas' disks have the newest records, and the object store has the older ones.
    Tiered,
    /// The object store has all records, and the leader's disk is only a cache.
    Diskless,
}
