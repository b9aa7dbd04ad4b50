//! Who is at the other end of a connection, and until when. Whoever logs in again on an open one gets another.
//!
//! Must not: know a mechanism.

use std::sync::Arc;

use broker_core::login::SaslSession;
use tls::Peer;

/// What holds from one login to the next.
#[derive(Debug)]
pub struct Session {
    peer: Arc<Peer>,
    standing: Option<SaslSession>,
}

impl Session {
    /// Of somebody who is known, and need not log in.
    pub fn of(peer: Peer) -> Session {
        Session {
            peer: Arc::new(peer),
            standing: None,
        }
    }

    /// Of somebody who has logged in.
    pub fn logged_in(peer: Peer, standing: SaslSession) -> Session {
        Session {
            peer: Arc::new(peer),
            standing: Some(standing),
        }
    }

    /// Who it is.
    pub fn peer(&self) -> Arc<Peer> {
        Arc::clone(&self.peer)
    }

    /// What his login left behind, where he needed one.
    pub fn standing(&self) -> Option<&SaslSession> {
        self.standing.as_ref()
    }
}
