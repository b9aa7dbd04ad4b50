//! Why a shard refuses.

use crate::shard::WriteError;

/// Why a shard does not do what it is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Refusal {
    /// The group's name is empty (G-6).
    #[error("the group has no name")]
    InvalidGroupId,
    /// Outside of `group.min.session.timeout.ms` and `group.max.session.timeout.ms` (G-6).
    #[error("the session timeout is outside of its limits")]
    InvalidSessionTimeout,
    /// The group has no such member (G-7, G-13).
    #[error("no such member")]
    UnknownMember,
    /// The static member has a newer id (G-12, G-13).
    #[error("another member has taken the instance over")]
    FencedInstance,
    /// Not the group's generation.
    #[error("another generation")]
    IllegalGeneration,
    /// The group is being rebalanced: join again.
    #[error("the group is being rebalanced")]
    RebalanceInProgress,
    /// Nothing that all members can do (G-10).
    #[error("no protocol in common")]
    InconsistentProtocol,
    /// `group.max.size` (G-11).
    #[error("the group is full")]
    GroupMaxSizeReached,
    /// Join again with the id that comes with this (G-8).
    #[error("join with the id that is given")]
    MemberIdRequired,
    /// There is no such group.
    #[error("no such group")]
    GroupNotFound,
    /// It has members.
    #[error("the group has members")]
    NonEmptyGroup,
    /// A member reads the topic (G-53).
    #[error("the group reads the topic")]
    SubscribedToTopic,
    /// `offset.metadata.max.bytes` (G-47).
    #[error("the metadata is too long")]
    MetadataTooLarge,
    /// What follows from it was not written (G-2).
    #[error(transparent)]
    WriteFailed(WriteError),
}
