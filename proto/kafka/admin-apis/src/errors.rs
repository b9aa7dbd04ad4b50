//! Maps the controller's rejections to Kafka error codes.

use grpc::v1::{Refusal, RefusalKind};
use wire::ErrorCode;

use crate::forwarding::{ControllerRequest, ForwardError};

/// A handler panicked.
pub const HANDLER_PANICKED: ErrorCode = ErrorCode::UNKNOWN_SERVER_ERROR;
/// The client's timeout expired before a result was available (R5.42).
pub const TIMED_OUT: ErrorCode = ErrorCode::REQUEST_TIMED_OUT;

/// Returns the code for a command without a reply. A command too large for the controller exceeds what one request may
/// contain (R2.2).
pub fn code_for_forward_error(reason: ForwardError) -> ErrorCode {
    match reason {
        ForwardError::TimedOut(_) => TIMED_OUT,
        ForwardError::NotActive => ErrorCode::NOT_CONTROLLER,
        ForwardError::TooLarge { .. } => ErrorCode::POLICY_VIOLATION,
    }
}

/// Returns the reply, or the code and the message for a command that has no reply or was rejected as a whole.
pub(crate) fn check_reply<C: ControllerRequest>(
    reply: Result<C::Reply, ForwardError>,
) -> Result<C::Reply, (ErrorCode, String)> {
    let reply = reply.map_err(|error| (code_for_forward_error(error), error.to_string()))?;
    if let Some(refusal) = C::refusal(&reply) {
        return Err((code_for_refusal(refusal), refusal.message.clone()));
    }
    Ok(reply)
}

/// Returns the code for a controller's rejection.
pub fn code_for_refusal(refusal: &Refusal) -> ErrorCode {
    match refusal.kind() {
        // Clients never see a controller change: forwarding retries until the timeout (R5.41).
        RefusalKind::NotActive | RefusalKind::TimedOut => ErrorCode::REQUEST_TIMED_OUT,
        // The controller is low on disk space or cannot replay its log; the message says which.
        RefusalKind::Unavailable => ErrorCode::KAFKA_STORAGE_ERROR,
        RefusalKind::InconsistentClusterId => ErrorCode::INCONSISTENT_CLUSTER_ID,
        RefusalKind::DuplicateBrokerRegistration => ErrorCode::DUPLICATE_BROKER_REGISTRATION,
        RefusalKind::InvalidRegistration => ErrorCode::INVALID_REGISTRATION,
        RefusalKind::UnsupportedVersion => ErrorCode::UNSUPPORTED_VERSION,
        RefusalKind::StaleBrokerEpoch | RefusalKind::RolledBack | RefusalKind::RejoinRequired => {
            ErrorCode::STALE_BROKER_EPOCH
        }
        RefusalKind::BrokerNotRegistered => ErrorCode::BROKER_ID_NOT_REGISTERED,
        RefusalKind::UnknownTopic | RefusalKind::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        RefusalKind::UnknownTopicId => ErrorCode::UNKNOWN_TOPIC_ID,
        RefusalKind::TopicExists => ErrorCode::TOPIC_ALREADY_EXISTS,
        RefusalKind::InvalidTopicName => ErrorCode::INVALID_TOPIC_EXCEPTION,
        RefusalKind::InvalidPartitions => ErrorCode::INVALID_PARTITIONS,
        RefusalKind::InvalidReplicationFactor => ErrorCode::INVALID_REPLICATION_FACTOR,
        RefusalKind::InvalidReplicaAssignment => ErrorCode::INVALID_REPLICA_ASSIGNMENT,
        RefusalKind::InvalidConfig => ErrorCode::INVALID_CONFIG,
        RefusalKind::InvalidRequest => ErrorCode::INVALID_REQUEST,
        RefusalKind::PolicyViolation => ErrorCode::POLICY_VIOLATION,
        RefusalKind::TopicDeletionDisabled => ErrorCode::TOPIC_DELETION_DISABLED,
        RefusalKind::StaleControllerView => ErrorCode::NOT_CONTROLLER,
        RefusalKind::FencedLeaderEpoch => ErrorCode::FENCED_LEADER_EPOCH,
        RefusalKind::StalePartitionEpoch | RefusalKind::InvalidUpdateVersion => {
            ErrorCode::INVALID_UPDATE_VERSION
        }
        RefusalKind::IneligibleReplica => ErrorCode::INELIGIBLE_REPLICA,
        RefusalKind::NewLeaderElected => ErrorCode::NEW_LEADER_ELECTED,
        RefusalKind::PreferredLeaderNotAvailable => ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE,
        RefusalKind::EligibleLeadersNotAvailable => ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE,
        RefusalKind::ElectionNotNeeded => ErrorCode::ELECTION_NOT_NEEDED,
        RefusalKind::ClusterAuthorizationFailed => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        RefusalKind::TopicAuthorizationFailed => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        RefusalKind::GroupAuthorizationFailed => ErrorCode::GROUP_AUTHORIZATION_FAILED,
        RefusalKind::DelegationTokenAuthDisabled => ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED,
        RefusalKind::DelegationTokenNotFound => ErrorCode::DELEGATION_TOKEN_NOT_FOUND,
        RefusalKind::DelegationTokenExpired => ErrorCode::DELEGATION_TOKEN_EXPIRED,
        RefusalKind::DelegationTokenOwnerMismatch => ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH,
        RefusalKind::DelegationTokenAuthorizationFailed => ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED,
        RefusalKind::SecurityDisabled => ErrorCode::SECURITY_DISABLED,
        RefusalKind::ThrottlingQuotaExceeded => ErrorCode::THROTTLING_QUOTA_EXCEEDED,
        RefusalKind::UnacceptableCredential => ErrorCode::UNACCEPTABLE_CREDENTIAL,
        RefusalKind::UnsupportedSaslMechanism => ErrorCode::UNSUPPORTED_SASL_MECHANISM,
        RefusalKind::ResourceNotFound => ErrorCode::RESOURCE_NOT_FOUND,
        RefusalKind::DuplicateResource => ErrorCode::DUPLICATE_RESOURCE,
        RefusalKind::NoReassignmentInProgress => ErrorCode::NO_REASSIGNMENT_IN_PROGRESS,
        RefusalKind::DuplicateVoter => ErrorCode::DUPLICATE_VOTER,
        RefusalKind::VoterNotFound => ErrorCode::VOTER_NOT_FOUND,
        RefusalKind::ControllerNotRegistered => ErrorCode::CONTROLLER_ID_NOT_REGISTERED,
        RefusalKind::Unspecified | RefusalKind::ProducerIdsExhausted | RefusalKind::DecisionFailed => {
            ErrorCode::UNKNOWN_SERVER_ERROR
        }
    }
}

/// Returns the message for a rejected topic change. Like Kafka, returns none for timeouts and quota violations (R0.4).
pub fn error_message(code: ErrorCode, message: &str) -> Option<String> {
    (![TIMED_OUT, ErrorCode::THROTTLING_QUOTA_EXCEEDED].contains(&code)).then(|| message.to_owned())
}
