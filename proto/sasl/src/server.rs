//! The server side of SASL.
//!
//! This module must not contain passwords or other credentials.

use std::fmt;
use std::sync::Arc;

use metadata::config::{SaslMechanism, SaslServerSettings};

use crate::SaslError;
use crate::credential_store::{CredentialProvider, CredentialStore};
use crate::fetch::FetchFn;
use crate::server_exchange::ServerExchange;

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
    /// OAUTHBEARER is enabled without token validation settings.
    pub fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn CredentialProvider>,
        fetch: &FetchFn,
    ) -> Result<Arc<SaslServer>, SaslError> {
        let store = CredentialStore::open(settings, credentials, fetch)?;
        Ok(Arc::new(SaslServer(Arc::new(store))))
    }

    /// Returns the server's settings.
    pub fn settings(&self) -> &SaslServerSettings {
        &self.0.settings
    }

    /// Returns the reason why the server cannot authenticate clients with all of its mechanisms yet.
    pub fn not_ready_reason(&self) -> Option<String> {
        self.0.missing_keys()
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
