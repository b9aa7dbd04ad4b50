//! Converts refusals to gRPC messages, with a kind for each variant and the message text.

use controller_core::refusal::Refusal;
use grpc::v1;
use grpc::v1::RefusalKind as Kind;

use super::context::ServiceContext;

impl ServiceContext {
    /// Encodes a refusal. `NotActive` includes the address of the active controller.
    pub(super) fn encode_refusal(&self, refusal: &Refusal) -> v1::Refusal {
        let kind = refusal_kind(refusal);
        let message = match kind {
            // The client needs to know which node to inspect.
            Kind::Unavailable => format!("controller {}: {refusal}", self.quorum.peers().controller_id().0),
            _ => refusal.to_string(),
        };
        v1::Refusal {
            kind: kind.into(),
            message,
            active: (kind == Kind::NotActive).then(|| self.active_address()).flatten(),
        }
    }
}

/// Returns the refusal for a request that is inconsistent, or not valid for its sender.
pub(super) fn invalid_request(reason: impl std::fmt::Display) -> v1::Refusal {
    new_refusal(Kind::InvalidRequest, reason.to_string())
}

/// Returns a refusal for a request that is rejected before it reaches the driver.
pub(super) fn new_refusal(kind: Kind, message: String) -> v1::Refusal {
    v1::Refusal {
        kind: kind.into(),
        message,
        active: None,
    }
}

fn refusal_kind(refusal: &Refusal) -> Kind {
    match refusal {
        Refusal::NotActive => Kind::NotActive,
        Refusal::RolledBack { .. } => Kind::RolledBack,
        Refusal::RejoinRequired(_) => Kind::RejoinRequired,
        Refusal::InconsistentClusterId { .. } => Kind::InconsistentClusterId,
        Refusal::DuplicateBrokerRegistration { .. } => Kind::DuplicateBrokerRegistration,
        Refusal::InvalidRegistration { .. } => Kind::InvalidRegistration,
        Refusal::UnsupportedVersion { .. } | Refusal::LevelTooLow { .. } | Refusal::StaticVoters(_) => {
            Kind::UnsupportedVersion
        }
        Refusal::StaleBrokerEpoch { .. } => Kind::StaleBrokerEpoch,
        Refusal::BrokerNotRegistered(_) => Kind::BrokerNotRegistered,
        Refusal::TimedOut { .. } | Refusal::VotersNotYet(_) => Kind::TimedOut,
        Refusal::UnknownTopic { .. } => Kind::UnknownTopic,
        Refusal::UnknownTopicId(_) => Kind::UnknownTopicId,
        Refusal::UnknownPartition(_) => Kind::UnknownPartition,
        Refusal::TopicExists { .. } => Kind::TopicExists,
        Refusal::InvalidTopicName { .. } => Kind::InvalidTopicName,
        Refusal::InvalidPartitions { .. } => Kind::InvalidPartitions,
        Refusal::InvalidReplicationFactor { .. } => Kind::InvalidReplicationFactor,
        Refusal::InvalidReplicaAssignment(_) => Kind::InvalidReplicaAssignment,
        Refusal::InvalidConfig(_) => Kind::InvalidConfig,
        Refusal::InvalidRequest(_) => Kind::InvalidRequest,
        Refusal::PolicyViolation(_) => Kind::PolicyViolation,
        Refusal::TopicDeletionDisabled => Kind::TopicDeletionDisabled,
        Refusal::StaleControllerView { .. } => Kind::StaleControllerView,
        Refusal::FencedLeaderEpoch { .. } => Kind::FencedLeaderEpoch,
        Refusal::StalePartitionEpoch { .. } => Kind::StalePartitionEpoch,
        Refusal::IneligibleReplica { .. } => Kind::IneligibleReplica,
        Refusal::NewLeaderElected { .. } => Kind::NewLeaderElected,
        Refusal::ProducerIdsExhausted => Kind::ProducerIdsExhausted,
        Refusal::PreferredLeaderNotAvailable(_) => Kind::PreferredLeaderNotAvailable,
        Refusal::EligibleLeadersNotAvailable(_) | Refusal::BrokerStarting { .. } => {
            Kind::EligibleLeadersNotAvailable
        }
        Refusal::ElectionNotNeeded(_) => Kind::ElectionNotNeeded,
        Refusal::InvalidUpdateVersion(_) => Kind::InvalidUpdateVersion,
        Refusal::ClusterAuthorizationFailed(_) => Kind::ClusterAuthorizationFailed,
        Refusal::TopicAuthorizationFailed { .. } => Kind::TopicAuthorizationFailed,
        Refusal::GroupAuthorizationFailed { .. } => Kind::GroupAuthorizationFailed,
        Refusal::TokenAuthDisabled => Kind::DelegationTokenAuthDisabled,
        Refusal::TokenNotFound => Kind::DelegationTokenNotFound,
        Refusal::TokenExpired => Kind::DelegationTokenExpired,
        Refusal::TokenOwnerMismatch => Kind::DelegationTokenOwnerMismatch,
        Refusal::TokenAuthorizationFailed(_) => Kind::DelegationTokenAuthorizationFailed,
        Refusal::SecurityDisabled => Kind::SecurityDisabled,
        Refusal::ThrottlingQuotaExceeded { .. } => Kind::ThrottlingQuotaExceeded,
        Refusal::UnacceptableCredential(_) => Kind::UnacceptableCredential,
        Refusal::UnsupportedSaslMechanism(_) => Kind::UnsupportedSaslMechanism,
        Refusal::ResourceNotFound(_) => Kind::ResourceNotFound,
        Refusal::DuplicateResource(_) => Kind::DuplicateResource,
        Refusal::NoReassignmentInProgress(_) => Kind::NoReassignmentInProgress,
        Refusal::DuplicateVoter(_) => Kind::DuplicateVoter,
        Refusal::VoterNotFound(_) => Kind::VoterNotFound,
        Refusal::ControllerNotRegistered(_) => Kind::ControllerNotRegistered,
        Refusal::Unavailable(_) => Kind::Unavailable,
        Refusal::DecisionFailed(_) => Kind::DecisionFailed,
    }
}
