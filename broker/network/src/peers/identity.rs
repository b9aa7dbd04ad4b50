//! Recognises the brokers of this cluster.
//!
//! Each broker process has a random secret, and sends it in the header of its requests to other brokers. Its incarnation
//! ID is the hash of that secret. So the metadata shows whose secret it is, with any principal, and reveals it to nobody.
//!
//! A secret ends with a tag of the listener to which its broker connects. The metadata lacks that listener, and it differs
//! among brokers while `inter.broker.listener.name` changes. The hash covers the tag, so a thief cannot change it.
//!
//! This module must not know what the connection requests.

use config::{NodeId, Role};
use host::Entropy;
use ids::{BrokerId, IncarnationId, Uuid};
use metadata::image::Image;
use net::NodeSecurity;
use sha2::{Digest as _, Sha256};
use tls::Peer;
use wire::BrokerSecret;

/// The UUID version that RFC 9562 gives to a SHA-256 hash. Earlier releases have random IDs of version 4.
const HASH_UUID_VERSION: u8 = 8;
/// This leaves 96 random bits.
const LISTENER_TAG_BYTES: usize = 4;

/// Returns a secret for a broker process with this inter-broker listener.
pub fn new_secret(entropy: &dyn Entropy, listener: &str) -> BrokerSecret {
    let mut bytes = [0; 16];
    let (random, tag) = bytes.split_at_mut(16 - LISTENER_TAG_BYTES);
    entropy.fill(random);
    tag.copy_from_slice(&listener_tag(listener));
    BrokerSecret(bytes)
}

/// Returns true if `broker`, which has this secret, may connect to `listener`. The secret of an earlier release has no
/// tag, so its broker may connect to any listener.
pub fn may_connect_to(image: &Image, broker: BrokerId, secret: BrokerSecret, listener: &str) -> bool {
    let is_tagged_for = |listener: &str| secret.0.ends_with(&listener_tag(listener));
    let mut endpoints = image
        .brokers
        .get(&broker)
        .into_iter()
        .flat_map(|broker| &broker.endpoints);
    is_tagged_for(listener) || !endpoints.any(|endpoint| is_tagged_for(&endpoint.listener))
}

fn listener_tag(listener: &str) -> [u8; LISTENER_TAG_BYTES] {
    let hash = Sha256::digest(listener);
    *hash.first_chunk().expect("a SHA-256 hash has 32 bytes")
}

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

#[cfg(test)]
mod tests {
    use host::OsEntropy;

    use super::*;

    /// Brokers of other releases compare the tag.
    #[test]
    fn a_secret_is_random_and_ends_with_the_tag_of_its_listener() {
        let [first, second] = [(); 2].map(|()| new_secret(&OsEntropy, "PLAINTEXT"));

        assert_ne!(first, second);
        assert_eq!(first.0[12..], [203, 64, 231, 218]);
    }
}
