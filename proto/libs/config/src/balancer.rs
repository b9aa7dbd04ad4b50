//! Reads the balancer's keys.

use std::time::Duration;

use metadata::balancer::{BalancerMode, BalancerSettings};
use metadata::image::Image;
use metadata::record::ConfigResource;

use crate::describe::broker_value;
use crate::node::NodeConfig;
use crate::typed_key::{NodeKey, keys};

/// Returns the cluster-wide overrides, with this node's configuration for the other keys.
#[must_use]
pub fn balancer_settings(image: &Image, node: &NodeConfig) -> BalancerSettings {
    let cluster = image.configs.get(&ConfigResource::ClusterDefault);
    let number = |key: NodeKey<i64>| broker_value(key, node, &(), &cluster).unsigned_abs();
    let name = broker_value(keys::BALANCER_MODE, node, &(), &cluster).unwrap_or_default();
    let mode = BalancerMode::ALL
        .into_iter()
        .find(|mode| mode.name().eq_ignore_ascii_case(&name));
    BalancerSettings {
        mode: mode.unwrap_or(BalancerMode::Advise),
        interval: Duration::from_millis(number(keys::BALANCER_INTERVAL_MS)),
        repair_delay: Duration::from_millis(number(keys::BALANCER_REPAIR_DELAY_MS)),
        missing_percent_max: number(keys::BALANCER_MAX_MISSING_BROKERS_PERCENT),
        disk_limit_percent: number(keys::BALANCER_DISK_LIMIT_PERCENT),
        imbalance_percent: number(keys::BALANCER_IMBALANCE_PERCENT),
        imbalance_bytes_min: number(keys::BALANCER_IMBALANCE_MIN_BYTES),
        imbalance_traffic_min: number(keys::BALANCER_IMBALANCE_MIN_BYTES_PER_SECOND),
        moves_max: number(keys::BALANCER_MAX_CONCURRENT_MOVES),
        throttle: number(keys::BALANCER_THROTTLE_BYTES_PER_SECOND),
    }
}
