//! The kinds of attempts, the causes for which they fail, and who is to blame.
//!
//! This module must not blame the cluster for anything that a client can provoke while other clients are served.

use wire::{ApiKey, ErrorCode};

/// What a client tries to do at a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attempt {
    Connection,
    TlsHandshake,
    /// With this SASL mechanism, which is empty if the client has not chosen an enabled one.
    Authentication(&'static str),
    /// Any request, before its API matters.
    Request,
    Api(ApiKey),
}

impl Attempt {
    /// Returns the name that reports use.
    pub fn name(self) -> &'static str {
        match self {
            Self::Connection => "connection",
            Self::TlsHandshake => "TLS handshake",
            Self::Authentication(_) => "authentication",
            Self::Request => "request",
            Self::Api(api) => api.name(),
        }
    }
}

/// Why an attempt has failed. Where a cause has a detail, its comment says what that is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The broker or the listener has reached `max.connections`.
    ConnectionLimit,
    OutOfDescriptors,
    /// The client's address has reached `max.connections.per.ip`.
    AddressLimit,
    /// The client's address exceeds its `connection_creation_rate`.
    AddressRate,
    /// The listener pauses for `max.connection.creation.rate`.
    ListenerRate,
    /// Clients ask for metadata, and none has come back through the advertised address.
    OnlyBootstrap,
    /// The listener's own certificate has expired.
    CertificateExpired,
    /// The broker or the client has rejected the other's protocol, certificate or credentials. The detail is the reason.
    Rejected,
    /// The detail has the size and the limit.
    RequestTooLarge,
    /// The request has a version that Kafka 4 has removed. The detail has it, and the oldest that is served.
    RemovedVersion,
    /// A quota mutes the connection for seconds.
    Throttled,
    /// The idle timeout has closed a connection that waited for a response.
    IdleTimeout,
    /// The controller rejects this coordinator's internal topic.
    InternalTopicMissing(&'static str),
    /// The controller rejects the default replication factor. The detail is the topic that was not created.
    DefaultsRejected,
    /// This broker leads what the client needs, but lacks the client's listener.
    ListenerMissing(i32),
    /// A response has an error that only the cluster can cause.
    ClusterError(ErrorCode),
    /// A response has an error that the client may have caused.
    OtherError(ErrorCode),
}

impl Cause {
    /// Returns `None` if the code is an ordinary step or answer of the protocol.
    pub fn of_error(api: ApiKey, code: ErrorCode) -> Option<Self> {
        if is_caused_by_cluster(api, code) {
            Some(Self::ClusterError(code))
        } else if code.is_error() && !is_ordinary(api, code) {
            Some(Self::OtherError(code))
        } else {
            None
        }
    }

    /// Returns true if a correct client would fail too. Otherwise the client may be misconfigured or hostile.
    pub fn is_cluster_fault(self) -> bool {
        matches!(
            self,
            Self::ConnectionLimit
                | Self::OutOfDescriptors
                | Self::CertificateExpired
                | Self::InternalTopicMissing(_)
                | Self::DefaultsRejected
                | Self::ListenerMissing(_)
                | Self::ClusterError(_)
        )
    }

    /// Returns true if clients repeat the request by themselves.
    pub(super) fn is_retriable(self) -> bool {
        matches!(self, Self::ClusterError(code) | Self::OtherError(code) if code.is_retriable())
    }

    /// Returns true if a success of the same attempt says nothing about this cause. Groups may find their coordinator, for
    /// example, while the topic of transactions is missing.
    pub(super) fn outlasts_success(self) -> bool {
        if let Self::OtherError(code) = self {
            return is_caused_by_setting(code);
        }
        matches!(
            self,
            Self::ListenerRate
                | Self::OnlyBootstrap
                | Self::InternalTopicMissing(_)
                | Self::DefaultsRejected
                | Self::ListenerMissing(_)
        )
    }
}

/// What the error codes of a response say about its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ResponseOutcome {
    Succeeded,
    /// The codes are ordinary steps or answers of the protocol.
    Undecided,
    Failed(Cause),
}

impl ResponseOutcome {
    pub(super) fn of(api: ApiKey, codes: impl Iterator<Item = ErrorCode>) -> Self {
        let mut outcome = Self::Succeeded;
        for code in codes.filter(|code| *code != ErrorCode::NONE) {
            match Cause::of_error(api, code) {
                Some(cause @ Cause::ClusterError(_)) => return Self::Failed(cause),
                Some(cause) => outcome = Self::Failed(cause),
                None if outcome == Self::Succeeded => outcome = Self::Undecided,
                None => {}
            }
        }
        outcome
    }
}

fn is_caused_by_cluster(api: ApiKey, code: ErrorCode) -> bool {
    use ApiKey as Api;
    match code {
        ErrorCode::KAFKA_STORAGE_ERROR => matches!(
            api,
            Api::Produce
                | Api::Fetch
                | Api::ShareFetch
                | Api::ListOffsets
                | Api::CreateTopics
                | Api::CreatePartitions
        ),
        // Other APIs also return these for a transaction that was never begun, or for a feature that is disabled.
        ErrorCode::COORDINATOR_NOT_AVAILABLE | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => matches!(
            api,
            Api::JoinGroup
                | Api::SyncGroup
                | Api::ConsumerGroupHeartbeat
                | Api::StreamsGroupHeartbeat
                | Api::OffsetCommit
                | Api::OffsetFetch
                | Api::InitProducerId
                | Api::EndTxn
        ),
        ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND => true,
        _ => false,
    }
}

/// Returns true if a setting of one topic, group or principal causes the error, so that no retry helps.
fn is_caused_by_setting(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::MESSAGE_TOO_LARGE
            | ErrorCode::RECORD_LIST_TOO_LARGE
            | ErrorCode::INVALID_TIMESTAMP
            | ErrorCode::INVALID_RECORD
            | ErrorCode::POLICY_VIOLATION
            | ErrorCode::INVALID_SESSION_TIMEOUT
            | ErrorCode::INVALID_TRANSACTION_TIMEOUT
            | ErrorCode::GROUP_MAX_SIZE_REACHED
            | ErrorCode::OFFSET_METADATA_TOO_LARGE
            | ErrorCode::UNSUPPORTED_ASSIGNOR
            | ErrorCode::SHARE_SESSION_LIMIT_REACHED
    )
}

fn is_ordinary(api: ApiKey, code: ErrorCode) -> bool {
    match code {
        // The handlers of these APIs record the exact cause, and `status` lists the partitions without a leader.
        ErrorCode::COORDINATOR_NOT_AVAILABLE => api == ApiKey::FindCoordinator,
        ErrorCode::LISTENER_NOT_FOUND
        | ErrorCode::LEADER_NOT_AVAILABLE
        | ErrorCode::REPLICA_NOT_AVAILABLE => api == ApiKey::Metadata,
        // The client retries with an older version.
        ErrorCode::UNSUPPORTED_VERSION => api == ApiKey::ApiVersions,
        ErrorCode::MEMBER_ID_REQUIRED
        | ErrorCode::REBALANCE_IN_PROGRESS
        | ErrorCode::GROUP_ID_NOT_FOUND
        | ErrorCode::TRANSACTIONAL_ID_NOT_FOUND
        | ErrorCode::RESOURCE_NOT_FOUND
        | ErrorCode::SECURITY_DISABLED
        | ErrorCode::TOPIC_ALREADY_EXISTS
        | ErrorCode::ELECTION_NOT_NEEDED
        | ErrorCode::NO_REASSIGNMENT_IN_PROGRESS => true,
        _ => false,
    }
}

/// Returns true if clients send this API only to an address from the metadata, and never to a bootstrap address.
pub(super) fn needs_advertised_address(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch | ApiKey::ListOffsets | ApiKey::OffsetFetch
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(api: ApiKey, codes: &[ErrorCode]) -> ResponseOutcome {
        ResponseOutcome::of(api, codes.iter().copied())
    }

    #[test]
    fn the_clusters_error_outweighs_the_other_codes_of_a_response() {
        let storage = ErrorCode::KAFKA_STORAGE_ERROR;
        let codes = [ErrorCode::NONE, storage, ErrorCode::OFFSET_OUT_OF_RANGE];

        assert_eq!(
            outcome(ApiKey::Fetch, &codes),
            ResponseOutcome::Failed(Cause::ClusterError(storage))
        );
        assert_eq!(outcome(ApiKey::Fetch, &codes[..1]), ResponseOutcome::Succeeded);
    }

    #[test]
    fn a_step_of_the_protocol_neither_fails_nor_succeeds() {
        assert_eq!(
            outcome(ApiKey::JoinGroup, &[ErrorCode::MEMBER_ID_REQUIRED]),
            ResponseOutcome::Undecided
        );
    }

    #[test]
    fn errors_that_a_client_can_provoke_are_not_the_clusters() {
        for (api, code) in [
            (ApiKey::Produce, ErrorCode::NOT_ENOUGH_REPLICAS),
            (ApiKey::Produce, ErrorCode::REQUEST_TIMED_OUT),
            (ApiKey::TxnOffsetCommit, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS),
            (ApiKey::ShareFetch, ErrorCode::SHARE_SESSION_LIMIT_REACHED),
            (ApiKey::Metadata, ErrorCode::UNKNOWN_SERVER_ERROR),
            (ApiKey::AlterReplicaLogDirs, ErrorCode::KAFKA_STORAGE_ERROR),
        ] {
            assert_eq!(
                outcome(api, &[code]),
                ResponseOutcome::Failed(Cause::OtherError(code))
            );
        }
    }
}
