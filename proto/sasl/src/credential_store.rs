//! What logins are checked by: passwords, what a cluster keeps of them, and the keys of whoever signs tokens.
//!
//! What must never be in it: a message of any mechanism.

use std::sync::Arc;

use host::{Entropy as _, OsEntropy, WallMs};
use metadata::config::{JwtSettings, SaslMechanism, SaslServerSettings};
use metadata::security::{ScramCredential, ScramMechanism};

use crate::fetch::FetchFn;
use crate::jwks_refresh::JwksRefresher;
use crate::jwt::{TokenError, ValidatedToken};
use crate::{SaslError, jwt, scram_keys};

/// Where credentials are found that a cluster keeps.
pub trait CredentialProvider: Send + Sync {
    /// That of a user, as it is now.
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential>;
}

/// All of it.
#[doc(alias = "CredentialCache")]
pub(crate) struct CredentialStore {
    pub(crate) settings: SaslServerSettings,
    credentials: Arc<dyn CredentialProvider>,
    /// Behind what unknown users are asked.
    decoy_secret: [u8; 32],
    oauth: Option<(JwtSettings, JwksRefresher)>,
}

impl CredentialStore {
    /// Gets ready. Keys are fetched from now on.
    pub(crate) fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn CredentialProvider>,
        fetch: &FetchFn,
    ) -> Result<CredentialStore, SaslError> {
        let is_oauth_enabled = settings.mechanisms.contains(&SaslMechanism::OauthBearer);
        if is_oauth_enabled && settings.oauth.is_none() {
            let reason = "OAUTHBEARER is enabled without sasl.oauthbearer.jwks.endpoint.url";
            return Err(SaslError(reason.to_owned()));
        }
        let tokens = settings.oauth.as_ref().filter(|_| is_oauth_enabled);
        let mut secret = [0; 32];
        OsEntropy.fill(&mut secret);
        Ok(CredentialStore {
            settings: settings.clone(),
            credentials,
            decoy_secret: secret,
            oauth: tokens.map(|tokens| (tokens.clone(), JwksRefresher::new(tokens, fetch))),
        })
    }

    /// The credential of a user, and whether there is one: who has none gets one that no password fits.
    pub(crate) fn scram(&self, user: &str, mechanism: ScramMechanism) -> (ScramCredential, bool) {
        match self.credentials.scram(user, mechanism) {
            Some(credential) => (credential, true),
            None => (
                scram_keys::decoy_credential(mechanism, &self.decoy_secret, user),
                false,
            ),
        }
    }

    /// Whom a token stands for.
    ///
    /// # Errors
    /// Why it is not good.
    pub(crate) fn validate_token(&self, token: &str, now: WallMs) -> Result<ValidatedToken, TokenError> {
        let (settings, refresher) = self
            .oauth
            .as_ref()
            .ok_or_else(|| TokenError::new("OAUTHBEARER is not enabled"))?;
        let keys = refresher.keys().map_err(TokenError::new)?;
        let result = jwt::validate(token, &keys, settings, now);
        if result.as_ref().is_err_and(|error| error.unknown_key) {
            refresher.request_refresh();
        }
        result
    }
}
