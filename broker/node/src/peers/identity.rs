//! Recognises the brokers of this cluster.
//!
//! Each broker process has a random secret, and sends it in the header of its requests to other brokers. Its incarnation
//! ID is the hash of that secret. So the metadata shows whose secret it is, on any listener and with any principal, and
//! reveals it to nobody.
//!
//! This module must not know what the connection requests.

use config::{NodeId, Role};
use ids::{BrokerId, IncarnationId, Uuid};
use metadata::image::Image;
use net::NodeSecurity;
use sha2::{Digest as _, Sha256};
use tls::Peer;
use wire::BrokerSecret;

/// The UUID version that RFC 9562 gives to a SHA-256 hash. Earlier releases have random IDs of version 4.
const HASH_UUID_VERSION: u8 = 8;

/// Returns the incarnation ID of the process that has `secret`.
pub fn incarnation_of(secret: BrokerSecret) -> IncarnationId {
    let hash = Sha256::digest(secret.0);
    let bits = hash.first_chunk().expect("a SHA-256 hash has 32 bytes");
    IncarnationId(Uuid::with_version(u128::from_be_bytes(*bits), HASH_UUID_VERSION))
}

/// Returns the registered broker whose current process has this ID, which must come from [`incarnation_of`].
pub fn find_broker(image: &Image, incarnation: IncarnationId) -> Option<BrokerId> {
    let mut brokers = image.brokers.iter();
    let (id, _) = brokers.find(|(_, broker)| broker.incarnation == incarnation)?;
    Some(*id)
}

/// Returns the registered brokers that run a release without secrets.
pub fn brokers_without_secret(image: &Image) -> impl Iterator<Item = BrokerId> + '_ {
    let brokers = image.brokers.iter();
    let earlier = brokers.filter(|(_, broker)| broker.incarnation.0.version() != HASH_UUID_VERSION);
    earlier.map(|(id, _)| *id)
}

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
