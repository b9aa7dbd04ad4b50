//! What logins are checked by: passwords, what a cluster keeps of them, and the keys of whoever signs tokens.
//!
//! What must never be in it: a message of any mechanism.

use std::sync::Arc;

use host::{Entropy as _, OsEntropy, WallMs};
use metadata::access::{ScramCredential, ScramMechanism};
use metadata::config::{JwtSettings, SaslMechanism, SaslServerSettings};

use crate::fetch::Fetch;
use crate::keeper::Keeper;
use crate::tokens::{Bad, Bearer};
use crate::{SaslError, keys, tokens};

/// Where credentials are found that a cluster keeps.
pub trait Credentials: Send + Sync {
    /// That of a user, as it is now.
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential>;
}

/// All of it.
pub(crate) struct Known {
    pub(crate) settings: SaslServerSettings,
    credentials: Arc<dyn Credentials>,
    /// Behind what unknown users are asked.
    secret: [u8; 32],
    tokens: Option<(JwtSettings, Keeper)>,
}

impl Known {
    /// Gets ready. Keys are fetched from now on.
    pub(crate) fn open(
        settings: &SaslServerSettings,
        credentials: Arc<dyn Credentials>,
        fetch: &Fetch,
    ) -> Result<Known, SaslError> {
        let takes_tokens = settings.mechanisms.contains(&SaslMechanism::OauthBearer);
        if takes_tokens && settings.oauth.is_none() {
            let why = "OAUTHBEARER is enabled without sasl.oauthbearer.jwks.endpoint.url";
            return Err(SaslError(why.to_owned()));
        }
        let tokens = settings.oauth.as_ref().filter(|_| takes_tokens);
        let mut secret = [0; 32];
        OsEntropy.fill(&mut secret);
        Ok(Known {
            settings: settings.clone(),
            credentials,
            secret,
            tokens: tokens.map(|tokens| (tokens.clone(), Keeper::new(tokens, fetch))),
        })
    }

    /// The credential of a user, and whether there is one: who has none gets one that no password fits.
    pub(crate) fn scram(&self, user: &str, mechanism: ScramMechanism) -> (ScramCredential, bool) {
        match self.credentials.scram(user, mechanism) {
            Some(credential) => (credential, true),
            None => (keys::decoy(mechanism, &self.secret, user), false),
        }
    }

    /// Whom a token stands for.
    ///
    /// # Errors
    /// Why it is not good.
    pub(crate) fn bearer(&self, token: &str, now: WallMs) -> Result<Bearer, Bad> {
        let (settings, keeper) = self
            .tokens
            .as_ref()
            .ok_or_else(|| Bad::because("no tokens are taken"))?;
        let keys = keeper.keys().map_err(Bad::because)?;
        let judged = tokens::judge(token, &keys, settings, now);
        if judged.as_ref().is_err_and(|bad| bad.unknown_key) {
            keeper.hurry();
        }
        judged
    }
}
