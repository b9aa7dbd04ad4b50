//! The part of a node's readiness that depends on its keys and certificates.

use std::sync::Arc;

use sasl::SaslServer;
use tls::Tls;

use crate::node_security::NodeSecurity;

/// The security components without which a node cannot do its job.
#[derive(Debug, Clone, Default)]
pub struct SecurityHealth {
    sasl_servers: Vec<Arc<SaslServer>>,
    /// The TLS configuration of the listener that other nodes of the same role connect to.
    peer_tls: Option<Arc<Tls>>,
}

impl SecurityHealth {
    /// Watches these SASL servers, and the certificate of the listener for other nodes.
    pub fn new(sasl_servers: Vec<Arc<SaslServer>>, for_peers: Option<&NodeSecurity>) -> Self {
        Self {
            sasl_servers,
            peer_tls: for_peers.and_then(NodeSecurity::tls).cloned(),
        }
    }

    /// Returns the reason why clients cannot authenticate or, if the node has peers, why they cannot connect.
    pub fn problem(&self, has_peers: bool) -> Option<String> {
        let of_certificate = || {
            if !has_peers {
                return None;
            }
            Some(self.peer_tls.as_ref()?.own_certificate_problem()?.message)
        };
        let mut servers = self.sasl_servers.iter();
        servers
            .find_map(|server| server.not_ready_reason())
            .or_else(of_certificate)
    }
}
