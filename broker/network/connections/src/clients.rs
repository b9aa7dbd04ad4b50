//! The connections of all listeners, with their limits and rates. Every key can change while the broker runs (R4.22).

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_core::quota::QuotaWindows;
use broker_requests::connected_clients::ClientRegistry;
use broker_requests::quotas::{ConnectionRateLimits, QuotaManager};
use broker_state::Node;
use config::{NodeKey, keys, listener_value, parse_per_ip_limits};
use metadata::image::Image;
use metadata::record::ConfigResource;

use crate::connection_limits::{ConnectionCounts, ConnectionLimits, ExcessConnections};

/// What the listeners of a broker share.
pub struct Clients {
    pub node: Arc<Node>,
    pub connections: Arc<ConnectionCounts>,
    pub(crate) excess_connections: ExcessConnections,
    pub registry: Arc<ClientRegistry>,
    pub quotas: Arc<QuotaManager>,
}

impl Clients {
    /// Creates the state before any connection.
    pub fn new(node: &Arc<Node>) -> Clients {
        let windows = QuotaWindows {
            count: node.settings.limits.quota_windows,
            size: node.settings.limits.quota_window,
        };
        Clients {
            node: Arc::clone(node),
            connections: Arc::default(),
            excess_connections: ExcessConnections::default(),
            registry: Arc::default(),
            quotas: QuotaManager::new(windows, Arc::clone(&node.clock)),
        }
    }

    /// Returns the current connection limits, in total, for this listener and for this address.
    pub fn connection_limits(&self, listener: &str, host: IpAddr) -> ConnectionLimits {
        let image = &self.node.published.load().image;
        let count = |limit: i64| usize::try_from(limit).unwrap_or(usize::MAX);
        let overrides = self
            .node
            .dynamic_config(image, keys::MAX_CONNECTIONS_PER_IP_OVERRIDES);
        let overrides = parse_per_ip_limits(&overrides.unwrap_or_default()).unwrap_or_default();
        let ip_override = overrides.get(&host.to_canonical()).copied();
        ConnectionLimits {
            total: if self.is_dedicated_inter_broker(listener) {
                usize::MAX
            } else {
                count(self.node.dynamic_config(image, keys::MAX_CONNECTIONS))
            },
            per_listener: count(self.listener_limit(image, listener, keys::MAX_CONNECTIONS)),
            per_ip: ip_override.map_or_else(
                || count(self.node.dynamic_config(image, keys::MAX_CONNECTIONS_PER_IP)),
                |limit| limit as usize,
            ),
        }
    }

    /// Records a new connection and returns the time for which the listener must stop accepting.
    pub fn record_connection(&self, listener: &str) -> Duration {
        let image = &self.node.published.load().image;
        let rate = |rate: i64| {
            let rate = u32::try_from(rate).ok();
            rate.filter(|rate| *rate < i32::MAX as u32)
        };
        let rates = ConnectionRateLimits {
            listener: rate(self.listener_limit(image, listener, keys::MAX_CONNECTION_CREATION_RATE)),
            broker: if self.is_dedicated_inter_broker(listener) {
                None
            } else {
                rate(
                    self.node
                        .dynamic_config(image, keys::MAX_CONNECTION_CREATION_RATE),
                )
            },
        };
        self.quotas.record_connection(listener, rates)
    }

    /// Checks a new connection against its IP address's connection rate quota.
    ///
    /// # Errors
    /// The time to hold the connection before closing it.
    pub fn check_ip_connection_rate(&self, listener: &str, host: IpAddr) -> Result<(), Duration> {
        if self.is_dedicated_inter_broker(listener) {
            Ok(())
        } else {
            self.quotas
                .check_ip_connection_rate(&self.node.published.load().image, host)
        }
    }

    fn listener_limit(&self, image: &Image, listener: &str, key: NodeKey<i64>) -> i64 {
        let broker = image.configs.get(&ConfigResource::Broker(self.node.id));
        let cluster = image.configs.get(&ConfigResource::ClusterDefault);
        listener_value(key, listener, &self.node.config, &broker, &cluster)
    }

    /// Returns true if this is the inter-broker listener and clients have other listeners.
    fn is_dedicated_inter_broker(&self, listener: &str) -> bool {
        self.node.settings.listeners.len() > 1 && listener == self.node.settings.inter_broker_listener
    }
}
