//! The end at which somebody logs in.
//!
//! What must never be in it: a password, or anything else that logins are checked by.

use std::fmt;
use std::sync::Arc;

use metadata::config::{SaslMechanism, SaslServerSettings};

use crate::SaslError;
use crate::credential_store::{CredentialProvider, CredentialStore};
use crate::fetch::FetchFn;
use crate::server_exchange::ServerExchange;

/// Has callers log in.
pub struct SaslServer(Arc<CredentialStore>);

impl fmt::Debug for SaslServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslServer")
            .field("mechanisms", &self.0.settings.mechanisms)
            .finish_non_exhaustive()
    }
}

impl SaslServer {
    /// Gets ready. Keys for tokens are fetched from now on, so it must be called where tokio runs. As long as none have come,
    /// nobody logs in by a token.
    ///
    /// # Errors
    /// When OAUTHBEARER is enabled and nothing says how tokens are checked.
    pub fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn CredentialProvider>,
        fetch: &FetchFn,
    ) -> Result<Arc<SaslServer>, SaslError> {
        let store = CredentialStore::open(settings, credentials, fetch)?;
        Ok(Arc::new(SaslServer(Arc::new(store))))
    }

    /// What it was told.
    pub fn settings(&self) -> &SaslServerSettings {
        &self.0.settings
    }

    /// Begins with somebody who has chosen a mechanism; `None` where it is not enabled.
    pub fn start(&self, mechanism: &str) -> Option<ServerExchange> {
        self.start_exchange(mechanism, "authentication")
    }

    /// The same with somebody who is in, and renews his login.
    pub fn start_reauthentication(&self, mechanism: &str) -> Option<ServerExchange> {
        self.start_exchange(mechanism, "re-authentication")
    }

    fn start_exchange(&self, mechanism: &str, purpose: &'static str) -> Option<ServerExchange> {
        let mechanism = SaslMechanism::from_name(mechanism)?;
        let is_enabled = self.0.settings.mechanisms.contains(&mechanism);
        is_enabled.then(|| ServerExchange::new(Arc::clone(&self.0), mechanism, purpose))
    }
}
