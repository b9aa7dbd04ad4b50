//! A cluster whose balancer plans every second, its load, and its metrics.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::Result;
use harness::cluster::{Cluster, ClusterBuilder, NodeId};
use harness::raw::NewTopic;
use harness::tools::load::{Load, LoadConfig, under_load};
use harness::{http_probe, wait};

use crate::monitoring::cluster_metrics::{scrape_all, sum};

pub const TIMEOUT: Duration = Duration::from_secs(120);
pub const TOPIC: &str = "orders";
pub const PARTITIONS: i32 = 30;
pub const PRODUCED: &str = "kafka_server_brokertopicmetrics_bytesin_total{topic=\"orders\"}";
pub const REPLICATED: &str = "kafka_server_brokertopicmetrics_replicationbytesin_total";
pub const CHANGES: &str = "millrace_balancer_changes_total";
const ROUNDS: &str = "millrace_balancer_rounds_total";

pub fn builder(mode: &str) -> ClusterBuilder {
    Cluster::builder()
        .set("balancer.mode", mode)
        .set("balancer.interval.ms", 1000)
        .set("balancer.repair.delay.ms", 3000)
}

pub fn start_load(bootstrap: &str, kilobytes_per_second: u32) -> Result<Load> {
    Load::start(LoadConfig {
        records_per_second: kilobytes_per_second,
        payload_bytes: 1000,
        ..LoadConfig::new(bootstrap, TOPIC, PARTITIONS).with_defaults()
    })
}

pub fn verify(bootstrap: &str, load: Load) -> Result<String> {
    under_load::verify(&bootstrap.into(), TOPIC, PARTITIONS, load.finish()?)
}

pub fn assigned_topic(replicas: impl Fn(i32) -> Vec<i32>) -> NewTopic {
    let lists: Vec<Vec<i32>> = (0..PARTITIONS).map(replicas).collect();
    NewTopic::new(TOPIC, PARTITIONS, 1).assigned(&Vec::from_iter((0..).zip(lists.iter().map(Vec::as_slice))))
}

pub fn controller_metric(cluster: &Cluster, name: &str) -> Result<f64> {
    Ok(sum(&scrape_all(cluster, &cluster.controllers())?, name))
}

pub fn wait_for_rounds(cluster: &Cluster, count: u32) -> Result<()> {
    let end = controller_metric(cluster, ROUNDS)? + f64::from(count);
    wait::until_equal("further rounds", TIMEOUT, true, || {
        Ok(end <= controller_metric(cluster, ROUNDS)?)
    })
}

pub fn produced_bytes(cluster: &Cluster, id: NodeId) -> Result<f64> {
    Ok(http_probe::value(&scrape_all(cluster, &[id])?, PRODUCED).unwrap_or(0.0))
}
