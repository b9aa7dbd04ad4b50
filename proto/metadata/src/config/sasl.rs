//! How callers log in at a listener, and how a node or a tool logs in elsewhere.

use std::collections::BTreeMap;
use std::time::Duration;

use super::tls::{Secret, TlsSettings};
use crate::security::ScramMechanism;

/// The mechanisms of a listener.
pub(super) const ENABLED_MECHANISMS: &str = "sasl.enabled.mechanisms";
/// Passwords and more, for one mechanism.
pub(super) const JAAS: &str = "sasl.jaas.config";
/// How long a login lasts.
pub(super) const MAX_REAUTH_MS: &str = "connections.max.reauth.ms";

/// A way to log in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SaslMechanism {
    /// A password, as it is.
    Plain,
    /// A proof that one knows the password.
    Scram(ScramMechanism),
    /// A token that somebody else has signed.
    OauthBearer,
}

impl SaslMechanism {
    /// All that are spoken.
    pub const ALL: [Self; 4] = [
        Self::Plain,
        Self::Scram(ScramMechanism::Sha256),
        Self::Scram(ScramMechanism::Sha512),
        Self::OauthBearer,
    ];

    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(scram) => scram.name(),
            Self::OauthBearer => "OAUTHBEARER",
        }
    }

    /// The mechanism of this name, if it is spoken.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }
}

/// How callers log in at a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaslServerSettings {
    /// What stands before the keys of this listener, for whoever says what is wrong.
    pub prefix: String,
    /// `sasl.enabled.mechanisms`, in the order given; never empty.
    pub mechanisms: Vec<SaslMechanism>,
    /// The passwords of PLAIN: `user_NAME` of its `sasl.jaas.config`.
    pub plain_users: BTreeMap<String, Secret>,
    /// How tokens are checked; given where OAUTHBEARER is among the mechanisms.
    pub oauth: Option<JwtSettings>,
    /// `connections.max.reauth.ms` of each mechanism that has it: so long a login lasts.
    pub session_lifetimes: BTreeMap<SaslMechanism, Duration>,
    /// `sasl.server.max.receive.size`.
    pub receive_bytes_max: u32,
    /// `connection.failed.authentication.delay.ms`: so late a failed login is answered.
    pub failure_delay: Duration,
}

/// How tokens are checked: `sasl.oauthbearer.*`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwtSettings {
    /// `…jwks.endpoint.url`: the keys of whoever signs them, as `https:`, `http:` or `file:`.
    pub jwks_url: String,
    /// Whom an `https:` address must be.
    pub tls: Option<TlsSettings>,
    /// `…expected.audience`; empty where any is allowed.
    pub audiences: Vec<String>,
    /// `…expected.issuer`; `None` where any is allowed.
    pub issuer: Option<String>,
    /// `…scope.claim.name`.
    pub scope_claim: String,
    /// `…scope`: what must be among those of a token.
    pub scopes: Vec<String>,
    /// `…sub.claim.name`: who he is.
    pub subject_claim: String,
    /// `…clock.skew.seconds`.
    pub clock_skew: Duration,
    /// `…jwks.endpoint.refresh.ms`.
    pub refresh: Duration,
    /// `…jwks.endpoint.retry.backoff.ms` and `….max.ms`.
    pub retry_backoff: (Duration, Duration),
}

/// How somebody logs in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaslClientSettings {
    /// By which mechanism.
    pub mechanism: SaslMechanism,
    /// With what.
    pub credentials: SaslCredentials,
}

/// What somebody logs in with.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "a node holds only one or two of these")]
pub enum SaslCredentials {
    /// `username` and `password` of a `sasl.jaas.config`.
    Password {
        /// Who he is.
        user: String,
        /// What proves it.
        password: Secret,
    },
    /// A token from `sasl.oauthbearer.token.endpoint.url`.
    Token(TokenEndpoint),
}

/// Where tokens come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenEndpoint {
    /// `file:`, `https:` or `http:`.
    pub url: String,
    /// Whom an `https:` address must be.
    pub tls: Option<TlsSettings>,
    /// The id and the secret with which a token is asked for; a file needs none.
    pub client_credentials: Option<(String, Secret)>,
    /// What the token is to be good for.
    pub scope: Option<String>,
}
