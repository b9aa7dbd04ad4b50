//! Checks which broker a TLS connection may act as.
//!
//! This module must not know what the connection requests.

use config::{NodeId, Role};
use ids::BrokerId;
use net::NodeSecurity;
use tls::Peer;

/// Checks that a peer may act as `broker`: it must be a node, and if its certificate names a node, that node must be
/// `broker`.
///
/// # Errors
/// The reason that it may not.
pub fn verify_broker(node_security: &NodeSecurity, peer: &Peer, broker: BrokerId) -> Result<(), String> {
    node_security.authorize_peer(peer)?;
    let principal = &peer.principal;
    let named = peer.node;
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
