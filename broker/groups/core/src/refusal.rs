//! The errors of the group coordinator.

use coordinator_shard::WriteError;

use super::types::InstanceId;

/// The reason why a group shard rejects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Refusal {
    /// The group ID is empty (G-6).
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
    /// The static member was replaced by a newer member ID (G-12, G-13).
    #[error("the static member was fenced by another member with the same group.instance.id")]
    FencedInstance,
    #[error("the generation is not the group's current generation")]
    IllegalGeneration,
    /// The member must rejoin.
    #[error("the group is rebalancing")]
    RebalanceInProgress,
    /// No protocol is supported by all members (G-10).
    #[error("the member has no protocol in common with the group")]
    InconsistentProtocol,
    /// `group.max.size` (G-11).
    #[error("the group has reached group.max.size")]
    GroupMaxSizeReached,
    /// The member must rejoin with the ID in the response (G-8).
    #[error("the member must rejoin with the assigned member ID")]
    MemberIdRequired,
    #[error("the group does not exist")]
    GroupNotFound,
    #[error("the group is not empty")]
    NonEmptyGroup,
    /// A member subscribes to the topic (G-53).
    #[error("the group is subscribed to the topic")]
    SubscribedToTopic,
    /// `offset.metadata.max.bytes` (G-47).
    #[error("the offset metadata exceeds offset.metadata.max.bytes")]
    MetadataTooLarge,
    /// A field of a heartbeat request is invalid (G-28, Z-1).
    #[error("{0}")]
    InvalidRequest(&'static str),
    #[error("the assignor is not listed in group.consumer.assignors")]
    UnsupportedAssignor,
    #[error("the subscribed topic regex is not a valid regular expression")]
    InvalidRegex,
    /// The classic group cannot become a consumer group (G-40).
    #[error("the group is a classic group and cannot be upgraded, because {0}")]
    UpgradeNotPossible(&'static str),
    /// `group.consumer.max.size` (G-30).
    #[error("the group has reached group.consumer.max.size")]
    ConsumerGroupFull,
    /// A heartbeat has the wrong member epoch (G-31).
    #[error("the member epoch is fenced; the member must give up its partitions and rejoin")]
    FencedMemberEpoch,
    /// An offset request has the wrong member epoch (G-46, G-52).
    #[error("the member epoch is stale")]
    StaleMemberEpoch,
    /// G-32.
    #[error("another member with this group.instance.id has not left the group")]
    UnreleasedInstance,
    #[error(
        "the member's subscription or assignment takes about {0} bytes, which exceeds max.message.bytes of __consumer_offsets"
    )]
    MemberTooLarge(u32),
    /// G-46.
    #[error("a member with a member epoch must use OffsetCommit version 9 or later")]
    MemberEpochUnsupported,
    #[error("the group does not exist, or is not a share group")]
    NoShareGroup,
    #[error("the group has reached group.share.max.size")]
    ShareGroupFull,
    #[error("the group's offsets are being changed; retry")]
    ShareGroupBusy,
    #[error("the share coordinator is unavailable, and the change may be incomplete; retry")]
    ShareStateUnavailable,
    #[error("the group does not exist, or is not a streams group")]
    NoStreamsGroup,
    #[error("the group is not a streams group; stop its members if it is a classic group, or else delete it")]
    OtherGroupType,
    #[error("the group has reached group.streams.max.size")]
    StreamsGroupFull,
    #[error("the topology is invalid: {0}")]
    InvalidTopology(&'static str),
    #[error("the topology description is larger than 1 MiB")]
    DescriptionTooLarge,
    /// The request's records were not written (G-2).
    #[error(transparent)]
    WriteFailed(WriteError),
}

/// Checks that a known member joins with the instance ID that it has, if any. It would otherwise keep its assignment, and
/// free that ID for anybody.
pub(super) fn check_same_instance(
    known: Option<&InstanceId>,
    given: Option<&InstanceId>,
) -> Result<(), Refusal> {
    if given.is_some() && known != given {
        return Err(Refusal::InvalidRequest(
            "a member cannot change its group.instance.id; join with a new member ID",
        ));
    }
    Ok(())
}
