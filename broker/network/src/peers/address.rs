//! The address of one process of a broker.

use ids::{BrokerEpoch, BrokerId};
use metadata::image::Image;

/// The address of a broker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerAddress {
    pub broker: BrokerId,
    /// A hostname or IP address.
    pub host: String,
    pub port: u16,
    /// Tells a broker's processes apart. A host that is lost closes no connection, and its successor may have the same name
    /// but another IP address, so a request on an old connection would wait for its timeout. `None` in another cluster.
    pub epoch: Option<BrokerEpoch>,
}

impl BrokerAddress {
    /// Returns a broker's address on a listener, if it has that listener.
    pub fn from_image(image: &Image, broker: BrokerId, listener: &str) -> Option<BrokerAddress> {
        let registration = image.brokers.get(&broker)?;
        let endpoint = registration.endpoint(listener)?;
        Some(BrokerAddress {
            broker,
            host: endpoint.host.clone(),
            port: endpoint.port,
            epoch: Some(registration.epoch),
        })
    }

    /// Returns true if the image shows this process as fenced, replaced or unregistered.
    pub fn is_gone_in(&self, image: &Image) -> bool {
        let registration = image.brokers.get(&self.broker);
        registration.is_none_or(|broker| broker.fenced || Some(broker.epoch) != self.epoch)
    }
}
