//! Why a shard refuses.

use crate::shard::WriteError;

/// Why a shard does not do what it is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Refusal {
    /// The group's name is empty (G-6).
    #[error("the group ID is empty")]
    InvalidGroupId,
    /// Outside of `group.min.session.timeout.ms` and `group.max.session.timeout.ms` (G-6).
    #[error(
        "the session timeout is not between group.min.session.timeout.ms and group.max.session.timeout.ms"
    )]
    InvalidSessionTimeout,
    /// The group has no such member (G-7, G-13).
    #[error("the member ID is unknown")]
    UnknownMember,
    /// The static member has a newer id (G-12, G-13).
    #[error("the static member was fenced by another member with the same group.instance.id")]
    FencedInstance,
    /// Not the group's generation.
    #[error("the generation is not the group's current generation")]
    IllegalGeneration,
    /// The group is being rebalanced: join again.
    #[error("the group is rebalancing")]
    RebalanceInProgress,
    /// Nothing that all members can do (G-10).
    #[error("the member has no protocol in common with the group")]
    InconsistentProtocol,
    /// `group.max.size` (G-11).
    #[error("the group has reached group.max.size")]
    GroupMaxSizeReached,
    /// Join again with the id that comes with this (G-8).
    #[error("the member must rejoin with the assigned member ID")]
    MemberIdRequired,
    /// There is no such group.
    #[error("the group does not exist")]
    GroupNotFound,
    /// It has members.
    #[error("the group is not empty")]
    NonEmptyGroup,
    /// A member reads the topic (G-53).
    #[error("the group is subscribed to the topic")]
    SubscribedToTopic,
    /// `offset.metadata.max.bytes` (G-47).
    #[error("the offset metadata exceeds offset.metadata.max.bytes")]
    MetadataTooLarge,
    /// What follows from it was not written (G-2).
    #[error(transparent)]
    WriteFailed(WriteError),
}
