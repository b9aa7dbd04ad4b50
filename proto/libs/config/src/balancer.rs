//! Reads the balancer's keys.

use std::time::Duration;

use metadata::balancer::{BalancerMode, BalancerSettings};
use metadata::image::Image;
use metadata::record::ConfigResource;

use crate::describe::broker_value;
use crate::node::NodeConfig;

/// Returns the cluster-wide overrides, with this node's configuration for the other keys.
#[must_use]
pub fn balancer_settings(image: &Image, node: &NodeConfig) -> BalancerSettings {
    let cluster = image.configs.get(&ConfigResource::ClusterDefault);
    let value = |key| broker_value(key, node, &(), &cluster);
    let number = |key| value(key).integer().unwrap_or(0).unsigned_abs();
    let name = value("balancer.mode").text().unwrap_or_default();
    let mode = BalancerMode::ALL
        .into_iter()
        .find(|mode| mode.name().eq_ignore_ascii_case(&name));
    BalancerSettings {
        mode: mode.unwrap_or(BalancerMode::Advise),
        interval: Duration::from_millis(number("balancer.interval.ms")),
        repair_delay: Duration::from_millis(number("balancer.repair.delay.ms")),
        missing_percent_max: number("balancer.max.missing.brokers.percent"),
        disk_limit_percent: number("balancer.disk.limit.percent"),
        imbalance_percent: number("balancer.imbalance.percent"),
        imbalance_bytes_min: number("balancer.imbalance.min.bytes"),
        imbalance_traffic_min: number("balancer.imbalance.min.bytes.per.second"),
        moves_max: number("balancer.max.concurrent.moves"),
        throttle: number("balancer.throttle.bytes.per.second"),
    }
}
