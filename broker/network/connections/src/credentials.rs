//! Looks up SCRAM credentials and delegation tokens in the latest metadata, so a deleted user cannot authenticate again.
//!
//! This module must not cache credentials.

use std::sync::Arc;

use broker_state::Node;
use metadata::security::{DelegationToken, ScramCredential, ScramMechanism};
use sasl::{CredentialProvider, FetchFn, SaslError, SaslServer};

use super::authenticator::SaslAuthenticator;

struct MetadataCredentials(Arc<Node>);

impl CredentialProvider for MetadataCredentials {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let published = self.0.published.load();
        published.image.security.scram.get(user, mechanism).cloned()
    }

    fn delegation_token(&self, id: &str) -> Result<Arc<DelegationToken>, &'static str> {
        let token = self.0.published.load().image.security.tokens.get(id).cloned();
        token.ok_or("there is no such delegation token; it may have expired or been revoked")
    }
}

/// Returns true if a delegation token has expired or was revoked, which ends its sessions.
pub fn has_token_ended(node: &Node, id: &str) -> bool {
    let published = node.published.load();
    published
        .image
        .security
        .tokens
        .get(id)
        .is_none_or(|token| token.is_expired(node.clock.wall().0))
}

/// Builds the SASL authenticator of each listener, in listener order.
///
/// # Errors
/// A listener's SASL settings are invalid.
pub fn build_authenticators(
    node: &Arc<Node>,
    fetch: &FetchFn,
) -> Result<Vec<Option<Arc<SaslAuthenticator>>>, SaslError> {
    let listeners = node.settings.listeners.iter().map(|listener| {
        let Some(settings) = &listener.sasl else {
            return Ok(None);
        };
        let credentials = Arc::new(MetadataCredentials(Arc::clone(node)));
        let server = SaslServer::open(settings, credentials, fetch)?;
        Ok(Some(SaslAuthenticator::new(
            &listener.bind.name,
            server,
            &node.metrics,
        )))
    });
    listeners.collect()
}
