//! The end at which somebody logs in.
//!
//! What must never be in it: a password, or anything else that logins are checked by.

use std::fmt;
use std::sync::Arc;

use metadata::config::{SaslMechanism, SaslServerSettings};

use crate::SaslError;
use crate::exchange::Exchange;
use crate::fetch::Fetch;
use crate::known::{Credentials, Known};

/// Has callers log in.
pub struct Server(Arc<Known>);

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server")
            .field("mechanisms", &self.0.settings.mechanisms)
            .finish_non_exhaustive()
    }
}

impl Server {
    /// Gets ready. Keys for tokens are fetched from now on, so it must be called where tokio runs. As long as none have come,
    /// nobody logs in by a token.
    ///
    /// # Errors
    /// When OAUTHBEARER is enabled and nothing says how tokens are checked.
    pub fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn Credentials>,
        fetch: &Fetch,
    ) -> Result<Arc<Server>, SaslError> {
        let known = Known::open(settings, credentials, fetch)?;
        Ok(Arc::new(Server(Arc::new(known))))
    }

    /// What it was told.
    pub fn settings(&self) -> &SaslServerSettings {
        &self.0.settings
    }

    /// Begins with somebody who has chosen a mechanism; `None` where it is not enabled.
    pub fn begin(&self, mechanism: &str) -> Option<Exchange> {
        self.begin_for(mechanism, "authentication")
    }

    /// The same with somebody who is in, and renews his login.
    pub fn begin_again(&self, mechanism: &str) -> Option<Exchange> {
        self.begin_for(mechanism, "re-authentication")
    }

    fn begin_for(&self, mechanism: &str, purpose: &'static str) -> Option<Exchange> {
        let mechanism = SaslMechanism::from_name(mechanism)?;
        let is_enabled = self.0.settings.mechanisms.contains(&mechanism);
        is_enabled.then(|| Exchange::new(Arc::clone(&self.0), mechanism, purpose))
    }
}
