//! Who is at the other end of a connection, and until when. Whoever logs in again on an open one gets another.
//!
//! Must not: know a mechanism.

use std::sync::Arc;

use broker_core::sasl::SaslSession;
use tls::Peer;

/// What holds from one login to the next.
#[derive(Debug)]
pub struct ClientSession {
    peer: Arc<Peer>,
    sasl_session: Option<SaslSession>,
}

impl ClientSession {
    /// Of somebody who is known, and need not log in.
    pub fn new(peer: Peer) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: None,
        }
    }

    /// Of somebody who has logged in.
    pub fn authenticated(peer: Peer, sasl_session: SaslSession) -> ClientSession {
        ClientSession {
            peer: Arc::new(peer),
            sasl_session: Some(sasl_session),
        }
    }

    /// Who it is.
    pub fn peer(&self) -> Arc<Peer> {
        Arc::clone(&self.peer)
    }

    /// What his login left behind, where he needed one.
    pub fn sasl_session(&self) -> Option<&SaslSession> {
        self.sasl_session.as_ref()
    }
}
