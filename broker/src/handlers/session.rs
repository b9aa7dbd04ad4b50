//! A connection's identity and its expiry. Re-authentication replaces the session.
//!
//! This module must not know a mechanism.

use std::sync::Arc;

use server::sasl::SaslSession;
use tls::Peer;

/// The identity of a connection until its next authentication.
#[derive(Debug)]
pub struct ClientSession {
    peer: Arc<Peer>,
    sasl_session: Option<SaslSession>,
}

impl ClientSession {
    /// Creates a session for a client that needs no SASL authentication.
    pub fn new(peer: Peer) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: None,
        }
    }

    /// Creates a session for a client that authenticated with SASL.
    pub fn authenticated(peer: Peer, sasl_session: SaslSession) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: Some(sasl_session),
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
}
