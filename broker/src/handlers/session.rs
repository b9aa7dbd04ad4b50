//! A connection's identity, its expiry and the client's library. Re-authentication replaces the session.
//!
//! This module must not know a mechanism.

use std::sync::{Arc, OnceLock};

use server::sasl::SaslSession;
use tls::Peer;

/// The identity of a connection until its next authentication.
#[derive(Debug)]
pub struct ClientSession {
    peer: Arc<Peer>,
    sasl_session: Option<SaslSession>,
    is_librdkafka: OnceLock<bool>,
}

impl ClientSession {
    /// Creates a session for a client that needs no SASL authentication.
    pub fn new(peer: Peer) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: None,
            is_librdkafka: OnceLock::new(),
        }
    }

    /// Returns the session that replaces this one after the client authenticated with SASL.
    pub fn authenticated(&self, peer: Peer, sasl_session: SaslSession) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: Some(sasl_session),
            is_librdkafka: self.is_librdkafka.clone(),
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

    /// Identifies the client's library by its name. The first name of a connection applies.
    pub fn set_software_name(&self, name: &str) {
        self.is_librdkafka
            .get_or_init(|| name.contains("rdkafka") || name.starts_with("confluent-kafka-"));
    }

    /// Returns true if the client's library is librdkafka or one of its common bindings.
    pub fn is_librdkafka(&self) -> bool {
        self.is_librdkafka.get() == Some(&true)
    }
}
