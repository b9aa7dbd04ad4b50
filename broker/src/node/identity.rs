//! Whom a connection by TLS may speak for.
//!
//! Must not: know what it asks.

use ids::BrokerId;
use metadata::config::{NodeId, Role};
use net::NodeSecurity;
use tls::Peer;

/// Whether somebody may speak for a broker: he must be a node, and where his certificate names one, that broker.
///
/// # Errors
/// Why not.
pub fn verify_broker(node_security: &NodeSecurity, peer: &Peer, broker: BrokerId) -> Result<(), String> {
    node_security.authorize_peer(peer)?;
    let (principal, named) = (&peer.principal, peer.node);
    match named {
        None => Ok(()),
        Some((Role::Broker, NodeId(id))) if id == broker.0 => Ok(()),
        Some((Role::Broker, id)) => Err(format!(
            "the certificate of {principal} belongs to broker {id}, not to broker {broker}"
        )),
        Some((Role::Controller, id)) => Err(format!(
            "the certificate of {principal} belongs to controller {id}, not to a broker"
        )),
    }
}
