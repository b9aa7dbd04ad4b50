//! How long somebody who has logged in is heard, and when he may do so again on the same connection (S-4).
//!
//! Must not know who he is.

use std::time::Duration;

use metadata::config::SaslMechanism;

use ids::Moment;

/// Nobody logs in more often on one connection: it costs more than most requests do.
pub const MIN_REAUTH_INTERVAL: Duration = Duration::from_secs(1);

/// How long a login holds: until the earlier of the end of its token and the configured time. `None` is for ever.
#[must_use]
pub fn session_lifetime(token: Option<Duration>, configured: Option<Duration>) -> Option<Duration> {
    let configured = configured.filter(|time| !time.is_zero());
    match (token, configured) {
        (Some(token), Some(configured)) => Some(token.min(configured)),
        (token, configured) => token.or(configured),
    }
}

/// What a login left behind on its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SaslSession {
    /// By which mechanism it was, and will be.
    pub mechanism: SaslMechanism,
    /// Whoever asks for something later than this is not heard; `None` is never.
    pub expires_at: Option<Moment>,
    /// When he last began to log in again.
    pub last_reauth_at: Option<Moment>,
}

/// What becomes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionDecision {
    /// It goes on to its handler.
    Serve,
    /// It begins another login.
    Reauthenticate,
    /// It is not answered, and the connection ends.
    Expired,
}

impl SaslSession {
    /// What becomes of a request that comes now. A handshake is in time however late it comes; where logins do not end, or so
    /// soon after the last one, it is a request like any other, and its handler refuses it.
    #[must_use]
    pub fn check_request(&self, is_handshake: bool, now: Moment) -> SessionDecision {
        let Some(expires_at) = self.expires_at else {
            return SessionDecision::Serve;
        };
        let can_reauthenticate = self
            .last_reauth_at
            .is_none_or(|last| MIN_REAUTH_INTERVAL <= now.since(last));
        if is_handshake && can_reauthenticate {
            SessionDecision::Reauthenticate
        } else if expires_at < now {
            SessionDecision::Expired
        } else {
            SessionDecision::Serve
        }
    }
}
