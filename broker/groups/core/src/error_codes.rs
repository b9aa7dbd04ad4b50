//! Kafka's error codes for the requests of groups.

use coordinator_shard::WriteError;
use coordinator_shard::error_codes::code_for_write_error;
use wire::ErrorCode;

use crate::refusal::Refusal;

/// Returns the code for a rejected group request (G-2, G-6 to G-58).
pub fn code_for_group(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::InvalidGroupId => ErrorCode::INVALID_GROUP_ID,
        Refusal::InvalidSessionTimeout => ErrorCode::INVALID_SESSION_TIMEOUT,
        Refusal::UnknownMember => ErrorCode::UNKNOWN_MEMBER_ID,
        Refusal::FencedInstance => ErrorCode::FENCED_INSTANCE_ID,
        Refusal::IllegalGeneration => ErrorCode::ILLEGAL_GENERATION,
        Refusal::RebalanceInProgress => ErrorCode::REBALANCE_IN_PROGRESS,
        Refusal::InconsistentProtocol => ErrorCode::INCONSISTENT_GROUP_PROTOCOL,
        Refusal::GroupMaxSizeReached
        | Refusal::ConsumerGroupFull
        | Refusal::ShareGroupFull
        | Refusal::StreamsGroupFull => ErrorCode::GROUP_MAX_SIZE_REACHED,
        Refusal::MemberIdRequired => ErrorCode::MEMBER_ID_REQUIRED,
        Refusal::GroupNotFound
        | Refusal::NoShareGroup
        | Refusal::NoStreamsGroup
        | Refusal::OtherGroupType
        | Refusal::UpgradeNotPossible(_) => ErrorCode::GROUP_ID_NOT_FOUND,
        Refusal::NonEmptyGroup => ErrorCode::NON_EMPTY_GROUP,
        Refusal::SubscribedToTopic => ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC,
        Refusal::MetadataTooLarge => ErrorCode::OFFSET_METADATA_TOO_LARGE,
        Refusal::InvalidRequest(_) => ErrorCode::INVALID_REQUEST,
        Refusal::InvalidTopology(_) => ErrorCode::STREAMS_INVALID_TOPOLOGY,
        Refusal::DescriptionTooLarge => ErrorCode::STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED,
        Refusal::UnsupportedAssignor => ErrorCode::UNSUPPORTED_ASSIGNOR,
        Refusal::InvalidRegex => ErrorCode::INVALID_REGULAR_EXPRESSION,
        Refusal::FencedMemberEpoch => ErrorCode::FENCED_MEMBER_EPOCH,
        Refusal::StaleMemberEpoch => ErrorCode::STALE_MEMBER_EPOCH,
        Refusal::UnreleasedInstance => ErrorCode::UNRELEASED_INSTANCE_ID,
        Refusal::ShareGroupBusy => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        Refusal::ShareStateUnavailable => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        Refusal::MemberTooLarge(_) => ErrorCode::UNKNOWN_SERVER_ERROR,
        Refusal::MemberEpochUnsupported => ErrorCode::UNSUPPORTED_VERSION,
        Refusal::WriteFailed(reason) => code_for_write_error(reason),
    }
}

/// Returns the code for a marker that the group coordinator did not write. The sender looks for a partition leader, not
/// a coordinator (T-28).
pub fn code_for_group_marker(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::WriteFailed(WriteError::NotEnoughReplicas | WriteError::NotLeader) => {
            ErrorCode::NOT_LEADER_OR_FOLLOWER
        }
        refusal => code_for_group(refusal),
    }
}
