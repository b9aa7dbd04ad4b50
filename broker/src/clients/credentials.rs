//! What users log in with, as the newest metadata have it: whoever was deleted does not come in again.
//!
//! Must not: keep any of it.

use std::sync::Arc;

use metadata::access::{ScramCredential, ScramMechanism};
use sasl::{CredentialProvider, FetchFn, SaslError, SaslServer};

use super::desk::Desk;
use crate::node::Node;

struct OfTheCluster(Arc<Node>);

impl CredentialProvider for OfTheCluster {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let published = self.0.published.load();
        published.image.security.scram.get(user, mechanism).cloned()
    }
}

/// Where clients log in, of each listener in their order.
///
/// # Errors
/// What is wrong with the settings of one.
pub fn desks(node: &Arc<Node>, fetch: &FetchFn) -> Result<Vec<Option<Arc<Desk>>>, SaslError> {
    let listeners = node.settings.listeners.iter().map(|listener| {
        let Some(settings) = &listener.sasl else {
            return Ok(None);
        };
        let credentials = Arc::new(OfTheCluster(Arc::clone(node)));
        let server = SaslServer::open(settings, credentials, fetch)?;
        Ok(Some(Desk::new(&listener.bind.name, server, &node.metrics)))
    });
    listeners.collect()
}
