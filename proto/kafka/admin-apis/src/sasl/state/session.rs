//! The lifetime of a SASL session, and when a client may re-authenticate on the same connection (S-4).
//!
//! This module must not know the principal.

use std::time::Duration;

use config::SaslMechanism;
use ids::Moment;

/// The minimum time between re-authentications on one connection. They cost more than most requests.
pub const MIN_REAUTH_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the session lifetime: the shorter of the token's lifetime and the configured one. `None` means unlimited.
#[must_use]
pub fn session_lifetime(token: Option<Duration>, configured: Option<Duration>) -> Option<Duration> {
    let configured = configured.filter(|time| !time.is_zero());
    match (token, configured) {
        (Some(token), Some(configured)) => Some(token.min(configured)),
        (token, configured) => token.or(configured),
    }
}

/// The SASL session of an authenticated connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SaslSession {
    /// The mechanism used, which re-authentication must use too.
    pub mechanism: SaslMechanism,
    /// Requests after this time are rejected. `None` means never.
    pub expires_at: Option<Moment>,
    /// The start of the last re-authentication.
    pub last_reauth_at: Option<Moment>,
}

/// The handling of a request on an authenticated connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionDecision {
    /// Pass the request to its handler.
    Serve,
    /// Start re-authentication.
    Reauthenticate,
    /// Close the connection without a response.
    Expired,
}

impl SaslSession {
    /// Decides how to handle a request. A handshake is accepted even after the session has expired. If sessions do not
    /// expire, or the last re-authentication was too recent, a handshake is treated as an ordinary request, which its
    /// handler rejects.
    #[must_use]
    pub fn check_request(&self, is_handshake: bool, now: Moment) -> SessionDecision {
        let Some(expires_at) = self.expires_at else {
            return SessionDecision::Serve;
        };
        let can_reauthenticate = self
            .last_reauth_at
            .is_none_or(|last| now.since(last) >= MIN_REAUTH_INTERVAL);
        if is_handshake && can_reauthenticate {
            SessionDecision::Reauthenticate
        } else if expires_at < now {
            SessionDecision::Expired
        } else {
            SessionDecision::Serve
        }
    }
}
