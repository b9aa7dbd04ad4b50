//! The ID, offset, epoch and time types that all other crates share, and `meta.properties`, the file that stores a
//! directory's IDs in the Java properties format.
//!
//! This crate is pure: it reads no clock and generates no random IDs.
#![deny(clippy::unwrap_used)]

pub mod meta_properties;
mod moment;
mod newtypes;
pub mod properties;
mod storage_mode;
mod uuid;

pub use self::moment::Moment;
pub use self::newtypes::{
    BrokerEpoch, BrokerId, ControllerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, Offset,
    PartitionEpoch, PartitionId, PartitionIndex, ProducerId, Term, TopicId,
};
pub use self::storage_mode::StorageMode;
pub use self::uuid::{ParseUuidError, Uuid};
