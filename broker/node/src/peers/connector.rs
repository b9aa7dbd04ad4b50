//! Opens connections to the brokers of this cluster and of a mirror's source.

use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use host::Clock;
use net::NodeSecurity;
use sasl::SaslClient;
use tls::Tls;

use super::broker_client::{BrokerAddress, BrokerClient, Network};

/// The settings for connections to other brokers.
pub struct Connector {
    pub node_security: Option<NodeSecurity>,
    pub clock: Arc<dyn Clock>,
    /// Replaces TCP in the simulator.
    pub network: Option<Arc<dyn Network>>,
}

impl Connector {
    /// Connects to a broker of this cluster. See [`BrokerClient::connect`].
    pub fn connect(&self, address: BrokerAddress) -> BoxFuture<'_, io::Result<BrokerClient>> {
        Box::pin(async move {
            match &self.network {
                Some(network) => Ok(BrokerClient::over_network(network, address)),
                None => BrokerClient::connect(address, self.node_security.as_ref(), &*self.clock).await,
            }
        })
    }

    /// Connects to a broker of another cluster. See [`BrokerClient::connect_as_client`].
    pub async fn connect_as_client(
        &self,
        address: BrokerAddress,
        tls: Option<&Tls>,
        sasl_client: Option<&SaslClient>,
    ) -> io::Result<BrokerClient> {
        match &self.network {
            Some(network) => Ok(BrokerClient::over_network(network, address)),
            None => BrokerClient::connect_as_client(address, tls, sasl_client, &*self.clock).await,
        }
    }
}
