//! The data against which clients are authenticated: passwords, SCRAM credentials and the JWKS.
//!
//! This module must not contain the messages of any mechanism.

use std::sync::Arc;

use bytes::Bytes;
use config::{JwtSettings, SaslMechanism, SaslServerSettings};
use host::{Entropy as _, OsEntropy, WallMs};
use metadata::security::{DelegationToken, ScramCredential, ScramMechanism, TOKEN_SECRET_KEY};

use crate::delegation_token::{TokenCredentials, token_fingerprint, token_hmac};
use crate::gssapi::Acceptor;
use crate::jwks_refresh::JwksRefresher;
use crate::jwt::{TokenError, ValidatedToken};
use crate::url_fetch::FetchFn;
use crate::{SaslError, jwt, scram_keys};

/// A source of the cluster's SCRAM credentials.
pub trait CredentialProvider: Send + Sync {
    /// Returns the current credential of a user.
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential>;

    /// Returns the delegation token with this ID.
    ///
    /// # Errors
    /// The reason why there is none.
    fn delegation_token(&self, _id: &str) -> Result<Arc<DelegationToken>, &'static str> {
        Err("only brokers accept delegation tokens")
    }
}

/// All credentials of one listener.
#[doc(alias = "CredentialCache")]
pub(crate) struct CredentialStore {
    pub(crate) settings: SaslServerSettings,
    credentials: Arc<dyn CredentialProvider>,
    /// The secret from which decoy credentials for unknown users are derived.
    decoy_secret: [u8; 32],
    oauth: Option<(JwtSettings, JwksRefresher)>,
    pub(crate) kerberos: Option<Acceptor>,
    token_credentials: TokenCredentials,
}

impl CredentialStore {
    /// Creates the store, and starts fetching the JWKS if OAUTHBEARER is enabled.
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
        let tokens = if is_oauth_enabled {
            settings.oauth.as_ref()
        } else {
            None
        };
        let mut secret = [0; 32];
        OsEntropy.fill(&mut secret);
        Ok(CredentialStore {
            settings: settings.clone(),
            credentials,
            decoy_secret: secret,
            kerberos: settings.kerberos.as_ref().map(Acceptor::open).transpose()?,
            token_credentials: TokenCredentials::default(),
            oauth: tokens.map(|tokens| (tokens.clone(), JwksRefresher::new(tokens, fetch))),
        })
    }

    /// Returns a user's credential, and whether the user exists. An unknown user gets a decoy that no password matches.
    pub(crate) fn scram(&self, user: &str, mechanism: ScramMechanism) -> (ScramCredential, bool) {
        match self.credentials.scram(user, mechanism) {
            Some(credential) => (credential, true),
            None => (
                scram_keys::decoy_credential(mechanism, &self.decoy_secret, user),
                false,
            ),
        }
    }

    /// Like [`Self::scram`], for the ID of a delegation token.
    pub(crate) fn token_scram(
        &self,
        id: &str,
        mechanism: ScramMechanism,
        now: WallMs,
    ) -> (ScramCredential, bool) {
        match self.delegation_token(id, now) {
            Ok((_, hmac)) => (self.token_credentials.get(hmac, mechanism), true),
            // With the decoy of a user of this name, equal salts would show that there is no such user.
            Err(_) => (
                scram_keys::decoy_credential(mechanism, &token_fingerprint(&self.decoy_secret), id),
                false,
            ),
        }
    }

    /// Returns a valid delegation token with its HMAC.
    ///
    /// # Errors
    /// The reason why it is not valid.
    pub(crate) fn delegation_token(
        &self,
        id: &str,
        now: WallMs,
    ) -> Result<(Arc<DelegationToken>, Bytes), String> {
        let secret = self.settings.token_secret.as_ref();
        let secret = secret.ok_or_else(|| {
            format!("delegation tokens are disabled, because {TOKEN_SECRET_KEY} is not set")
        })?;
        let token = self.credentials.delegation_token(id)?;
        if token.is_expired(now.0) {
            return Err("the delegation token has expired".to_owned());
        }
        let hmac = token_hmac(secret, id);
        if token_fingerprint(&hmac) != token.fingerprint {
            return Err(format!(
                "the delegation token was created with another {TOKEN_SECRET_KEY}"
            ));
        }
        Ok((token, hmac))
    }

    /// Returns the reason why no token can be validated, while OAUTHBEARER is enabled and has had no keys.
    pub(crate) fn missing_keys(&self) -> Option<String> {
        let (settings, refresher) = self.oauth.as_ref()?;
        let reason = refresher.keys().err()?;
        Some(format!(
            "{reason} (sasl.oauthbearer.jwks.endpoint.url={})",
            settings.jwks_url
        ))
    }

    /// Validates a token and returns its user.
    ///
    /// # Errors
    /// The reason why the token is invalid.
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
