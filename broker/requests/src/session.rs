//! A connection's identity, its expiry and the client's library. Re-authentication replaces the session.
//!
//! This module must not know a mechanism.

use crate::failed_requests::FailedRequests;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use broker_metrics::client_traffic::{Role, TrafficCounters};
use broker_network::peers::identity;
use ids::{BrokerId, IncarnationId, Moment, TopicId};
use parking_lot::Mutex;
use server::sasl::{Authenticated, SaslSession};
use tls::Peer;
use wire::messages::ApiVersionsRequest;
use wire::{ApiKey, BrokerSecret, Message as _, Reader, RequestHeader};

use crate::connected_clients::{Software, truncated};

/// The outcome of a request's broker secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretUse {
    Accepted(BrokerId),
    WrongListener(BrokerId),
    Unknown,
}

/// The identity of a connection until its next authentication.
#[derive(Debug)]
pub struct ClientSession {
    peer: Arc<Peer>,
    sasl_session: Option<SaslSession>,
    token_id: Option<String>,
    software: OnceLock<Software>,
    wants_private_apis: AtomicBool,
    /// The last use of a broker secret that the audit log has.
    audited_secret: Mutex<Option<SecretUse>>,
    /// The first broker secret that the connection has sent, and its hash.
    first_secret: OnceLock<(BrokerSecret, IncarnationId)>,
    /// The transactional ID of a librdkafka producer. It has only one.
    transactional_id: OnceLock<String>,
    /// True from that producer's AddOffsetsToTxn until its EndTxn.
    is_sending_offsets: AtomicBool,
    pub failed_requests: FailedRequests,
    pub membership: Mutex<Membership>,
    pub(crate) traffic: Mutex<UsedCounters>,
}

/// What the connection has last done as a member of a group.
#[derive(Debug, Default)]
pub struct Membership {
    /// The member ID that it got from JoinGroup.
    pub member_id: String,
    /// When its next ConsumerGroupHeartbeat is clearly overdue.
    pub silent_from: Option<Moment>,
}

/// Traffic counters, sorted by topic and role.
pub(crate) type Counters = Vec<((TopicId, Role), Arc<TrafficCounters>)>;

/// The traffic counters of the client ID that the connection has sent last.
#[derive(Debug, Default)]
pub(crate) struct UsedCounters {
    pub client_id: Option<Arc<str>>,
    pub counters: Counters,
}

impl ClientSession {
    /// Creates a session for a client that needs no SASL authentication.
    pub fn new(peer: Peer) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: None,
            token_id: None,
            software: OnceLock::new(),
            wants_private_apis: AtomicBool::new(false),
            audited_secret: Mutex::default(),
            first_secret: OnceLock::new(),
            transactional_id: OnceLock::new(),
            is_sending_offsets: AtomicBool::new(false),
            failed_requests: FailedRequests::default(),
            membership: Mutex::default(),
            traffic: Mutex::default(),
        }
    }

    /// Returns the session that replaces this one after the client authenticated with SASL.
    pub fn authenticated(&self, result: Authenticated) -> ClientSession {
        ClientSession {
            peer: Arc::new(Peer {
                principal: result.principal,
                node: None,
            }),
            sasl_session: Some(result.session),
            token_id: result.token_id,
            software: self.software.clone(),
            wants_private_apis: AtomicBool::new(self.wants_private_apis()),
            audited_secret: Mutex::default(),
            first_secret: OnceLock::new(),
            transactional_id: OnceLock::new(),
            is_sending_offsets: AtomicBool::new(false),
            failed_requests: FailedRequests::default(),
            membership: Mutex::default(),
            traffic: Mutex::default(),
        }
    }

    /// Returns the client's identity.
    pub fn peer(&self) -> Arc<Peer> {
        Arc::clone(&self.peer)
    }

    /// Returns the SASL session, if the client authenticated with SASL.
    pub fn sasl_session(&self) -> Option<&SaslSession> {
        self.sasl_session.as_ref()
    }

    /// Returns the ID of the delegation token with which the client authenticated.
    pub fn token_id(&self) -> Option<&str> {
        self.token_id.as_deref()
    }

    /// Like [`identity::incarnation_of`], without hashing a broker's secret again for each of its requests.
    pub fn incarnation_of(&self, secret: BrokerSecret) -> IncarnationId {
        let hash = || identity::incarnation_of(secret);
        let (first, incarnation) = self.first_secret.get_or_init(|| (secret, hash()));
        if *first == secret { *incarnation } else { hash() }
    }

    /// Records a use of a broker secret. Returns true if it differs from the previous one.
    pub fn record_secret_use(&self, secret_use: SecretUse) -> bool {
        self.audited_secret.lock().replace(secret_use) != Some(secret_use)
    }

    /// Records it if the request is an ApiVersions request that asks for the private APIs.
    pub fn record_requested_apis(&self, header: &RequestHeader, body: &Reader) {
        let version = header.api_version;
        if header.api_key == ApiKey::ApiVersions
            && header.api_key.versions().contains(&version)
            && ApiVersionsRequest::decode(version, &mut body.clone())
                .is_ok_and(|request| request.include_private_apis)
        {
            self.wants_private_apis.store(true, Ordering::Relaxed);
        }
    }

    /// Returns true if the client has asked for the private APIs. Any client can, so it proves nothing.
    pub fn wants_private_apis(&self) -> bool {
        self.wants_private_apis.load(Ordering::Relaxed)
    }

    /// Records the client's library. The first one that a connection names applies.
    pub fn set_software(&self, name: &str, version: &str) {
        self.software.get_or_init(|| Software {
            name: truncated(name).to_owned(),
            version: truncated(version).to_owned(),
        });
    }

    /// Returns the client's library, if it has named one.
    pub fn software(&self) -> Option<&Software> {
        self.software.get()
    }

    /// Returns true if the client's library is librdkafka or one of its common bindings.
    pub fn is_librdkafka(&self) -> bool {
        self.software().is_some_and(|software| {
            software.name.contains("rdkafka") || software.name.starts_with("confluent-kafka-")
        })
    }

    /// Records a successful AddOffsetsToTxn.
    pub fn on_offsets_added(&self, transactional_id: &str) {
        if self.is_librdkafka() {
            self.transactional_id.get_or_init(|| transactional_id.to_owned());
            self.is_sending_offsets.store(true, Ordering::Relaxed);
        }
    }

    /// Records an EndTxn.
    pub fn on_transaction_ending(&self) {
        self.is_sending_offsets.store(false, Ordering::Relaxed);
    }

    /// Returns the transactional ID of a librdkafka producer that may be waiting for a group's coordinator.
    pub fn offsets_sender(&self) -> Option<&str> {
        let id = self.transactional_id.get()?;
        self.is_sending_offsets.load(Ordering::Relaxed).then_some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_secret_of_a_connection_gets_its_own_hash() {
        let session = ClientSession::new(Peer::anonymous());
        for secret in [1, 2, 1].map(|byte| BrokerSecret([byte; 16])) {
            assert_eq!(session.incarnation_of(secret), identity::incarnation_of(secret));
        }
    }
}
