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
    software_name: OnceLock<String>,
}

impl ClientSession {
    /// Creates a session for a client that needs no SASL authentication.
    pub fn new(peer: Peer) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: None,
            software_name: OnceLock::new(),
        }
    }

    /// Returns the session that replaces this one after the client authenticated with SASL.
    pub fn authenticated(&self, peer: Peer, sasl_session: SaslSession) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: Some(sasl_session),
            software_name: self.software_name.clone(),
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

    /// Records the name of the client's library. The first name of a connection applies.
    pub fn set_software_name(&self, name: &str) {
        self.software_name.get_or_init(|| name.to_owned());
    }

    /// Returns true if the client's library is librdkafka or one of its common bindings.
    pub fn is_librdkafka(&self) -> bool {
        let name = self.software_name.get();
        name.is_some_and(|name| name.contains("rdkafka") || name.starts_with("confluent-kafka-"))
    }
}
