//! The ID, offset, epoch and time types that all other crates share.
//!
//! This crate is pure: it reads no clock and generates no random IDs.

mod moment;
mod newtypes;
mod uuid;

pub use self::moment::Moment;
pub use self::newtypes::{
    BrokerEpoch, BrokerId, ControllerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, Offset,
    PartitionEpoch, PartitionId, PartitionIndex, ProducerId, Term, TopicId,
};
pub use self::uuid::{ParseUuidError, Uuid};
