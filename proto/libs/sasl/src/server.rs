//! The server side of SASL.
//!
//! This module must not contain passwords or other credentials.

use std::fmt;
use std::sync::Arc;

use config::{SaslMechanism, SaslServerSettings};
use host::WallMs;
use metadata::principal::Principal;

use crate::SaslError;
use crate::credential_store::{CredentialProvider, CredentialStore};
use crate::gssapi::Acceptor;
use crate::outcome::AuthenticatedUser;
use crate::scram_keys::{constant_time_eq, derive_credential};
use crate::server_exchange::ServerExchange;
use crate::url_fetch::FetchFn;

/// The SASL server of one listener.
pub struct SaslServer(Arc<CredentialStore>);

impl fmt::Debug for SaslServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslServer")
            .field("mechanisms", &self.0.settings.mechanisms)
            .finish_non_exhaustive()
    }
}

impl SaslServer {
    /// Creates a server and starts fetching the JWKS, so it must be called inside a Tokio runtime. OAUTHBEARER
    /// authentication fails until the JWKS arrives.
    ///
    /// # Errors
    /// OAUTHBEARER is enabled without token validation settings, or GSSAPI without its library or keys.
    pub fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn CredentialProvider>,
        fetch: &FetchFn,
    ) -> Result<Arc<SaslServer>, SaslError> {
        let store = CredentialStore::open(settings, credentials, fetch)?;
        Ok(Arc::new(SaslServer(Arc::new(store))))
    }

    /// Checks the files that [`Self::open`] needs.
    ///
    /// # Errors
    /// GSSAPI is enabled without its library or keys.
    pub fn check_files(settings: &SaslServerSettings) -> Result<(), SaslError> {
        settings.kerberos.as_ref().map(Acceptor::open).transpose()?;
        Ok(())
    }

    /// Returns the server's settings.
    pub fn settings(&self) -> &SaslServerSettings {
        &self.0.settings
    }

    /// Returns the reason why the server cannot authenticate clients with all of its mechanisms yet.
    pub fn not_ready_reason(&self) -> Option<String> {
        self.0.missing_keys()
    }

    /// Checks a password that a client has sent as it is, against every enabled mechanism that has passwords. It takes
    /// milliseconds, and as long for an unknown user as for a known one.
    ///
    /// # Errors
    /// The reason for the server's log.
    pub fn check_password(&self, user: &str, password: &str) -> Result<AuthenticatedUser, String> {
        let accepts = |mechanism: &SaslMechanism| match mechanism {
            SaslMechanism::Plain => {
                let stored = self.0.settings.plain_users.get(user);
                stored.is_some_and(|stored| constant_time_eq(password.as_bytes(), stored.reveal().as_bytes()))
            }
            SaslMechanism::Scram(mechanism) => {
                let (stored, user_exists) = self.0.scram(user, *mechanism);
                let derived = derive_credential(password, &stored.salt, stored.iterations, *mechanism);
                constant_time_eq(&derived.stored_key, &stored.stored_key) && user_exists
            }
            SaslMechanism::OauthBearer | SaslMechanism::Gssapi => false,
        };
        if !self.0.settings.mechanisms.iter().any(accepts) {
            return Err(format!("wrong password, or no user {}", user.escape_debug()));
        }
        Ok(AuthenticatedUser::new(Principal::user(user), None))
    }

    /// Checks a bearer token as OAUTHBEARER does.
    ///
    /// # Errors
    /// The reason for the server's log.
    pub fn check_token(&self, token: &str, now: WallMs) -> Result<AuthenticatedUser, String> {
        let bearer = self.0.validate_token(token, now).map_err(|error| error.reason)?;
        Ok(AuthenticatedUser::new(
            Principal::user(bearer.user),
            Some(bearer.expires_at),
        ))
    }

    /// Starts an exchange for a mechanism. Returns `None` if the mechanism is not enabled.
    pub fn start(&self, mechanism: &str) -> Option<ServerExchange> {
        self.start_exchange(mechanism, "authentication")
    }

    /// Like [`Self::start`], for re-authentication.
    pub fn start_reauthentication(&self, mechanism: &str) -> Option<ServerExchange> {
        self.start_exchange(mechanism, "re-authentication")
    }

    fn start_exchange(&self, mechanism: &str, purpose: &'static str) -> Option<ServerExchange> {
        let mechanism = SaslMechanism::from_name(mechanism)?;
        let is_enabled = self.0.settings.mechanisms.contains(&mechanism);
        is_enabled.then(|| ServerExchange::new(Arc::clone(&self.0), mechanism, purpose))
    }
}
