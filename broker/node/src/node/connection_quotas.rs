//! Connection limits and rates. Every key can change while the broker runs (R4.22).
//!
//! This module must not count connections.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use config::{Value, broker_value, listener_value, parse_per_ip_limits};
use metadata::image::Image;
use metadata::record::ConfigResource;

use super::Node;
use crate::quotas::ConnectionRateLimits;
use crate::sockets::connection_limits::ConnectionLimits;

const MAX: &str = "max.connections";
const RATE: &str = "max.connection.creation.rate";

/// Dynamic config overrides, for one broker or for all.
type Overrides<'a> = Option<&'a BTreeMap<String, String>>;

impl Node {
    /// Returns the current connection limits, in total, for this listener and for this address.
    pub fn connection_limits(&self, listener: &str, host: IpAddr) -> ConnectionLimits {
        let image = &self.published.load().image;
        let (broker_config, cluster) = self.dynamic_configs(image);
        let value = |key| broker_value(key, &self.config, &broker_config, &cluster);
        let overrides = value("max.connections.per.ip.overrides").text();
        let overrides = parse_per_ip_limits(&overrides.unwrap_or_default()).unwrap_or_default();
        let ip_override = overrides.get(&host.to_canonical()).copied();
        ConnectionLimits {
            total: count(&value(MAX)),
            per_listener: count(&listener_value(
                MAX,
                listener,
                &self.config,
                &broker_config,
                &cluster,
            )),
            per_ip: ip_override
                .map_or_else(|| count(&value("max.connections.per.ip")), |limit| limit as usize),
        }
    }

    /// Records a new connection and returns the time for which the listener must stop accepting.
    pub fn record_connection(&self, listener: &str) -> Duration {
        let image = &self.published.load().image;
        let (broker_config, cluster) = self.dynamic_configs(image);
        let rate = |value: Value| {
            let rate = value.integer().and_then(|rate| u32::try_from(rate).ok());
            rate.filter(|rate| *rate < i32::MAX as u32)
        };
        let rates = ConnectionRateLimits {
            listener: rate(listener_value(
                RATE,
                listener,
                &self.config,
                &broker_config,
                &cluster,
            )),
            broker: if self.is_dedicated_inter_broker(listener) {
                None
            } else {
                rate(broker_value(RATE, &self.config, &broker_config, &cluster))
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
                .check_ip_connection_rate(&self.published.load().image, host)
        }
    }

    /// Returns true if this is the inter-broker listener and clients have other listeners.
    fn is_dedicated_inter_broker(&self, listener: &str) -> bool {
        self.settings.listeners.len() > 1 && listener == self.settings.inter_broker_listener
    }

    fn dynamic_configs<'a>(&self, image: &'a Image) -> (Overrides<'a>, Overrides<'a>) {
        let overrides = |resource| image.configs.get(&resource).map(AsRef::as_ref);
        (
            overrides(ConfigResource::Broker(self.id)),
            overrides(ConfigResource::ClusterDefault),
        )
    }
}

fn count(value: &Value) -> usize {
    let count = value.integer().and_then(|count| usize::try_from(count).ok());
    count.unwrap_or(usize::MAX)
}
