//! The harness for diskless topics, in addition to that for tiered storage: leaders, wiped nodes, and restores.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use grpc::backup::Backup;

use crate::cluster::{Cluster, NodeId, broker};
use crate::raw::requests::NewTopic;
use crate::tiered::TieredCluster;
use crate::{TIMEOUT, queries, wait};

/// Describes a diskless topic. Its replication factor of 3 must be accepted with any number of brokers.
pub fn diskless_topic(name: &str, partitions: i32) -> NewTopic {
    NewTopic::new(name, partitions, 3).with("diskless.enable", "true")
}

/// Returns the partitions of a topic that a broker leads.
pub fn led_by(bootstrap: &str, topic: &str, id: NodeId) -> Result<BTreeSet<i32>> {
    let partitions = queries::partitions(bootstrap, topic)?.into_iter();
    Ok(partitions
        .filter(|partition| partition.leader == id.0.cast_signed())
        .map(|partition| partition.index)
        .collect())
}

/// Kills the nodes at once and empties their disks.
pub fn kill_and_wipe(cluster: &mut Cluster, ids: &[NodeId]) -> Result<()> {
    cluster.kill_all(ids)?;
    ids.iter().try_for_each(|id| cluster.wipe(*id))
}

/// Kills all brokers at once and starts them with empty disks.
pub fn replace_brokers(cluster: &mut Cluster) -> Result<()> {
    let brokers = cluster.brokers();
    kill_and_wipe(cluster, &brokers)?;
    cluster.start_all()
}

/// Kills all brokers and controllers and empties their disks.
pub fn delete_nodes(cluster: &mut Cluster) -> Result<()> {
    let nodes = [cluster.controllers(), cluster.brokers()].concat();
    kill_and_wipe(cluster, &nodes)
}

/// Waits until the bucket's newest metadata copy has this many topics.
pub fn wait_for_metadata_copy(tiered: &TieredCluster, topics: usize) -> Result<()> {
    wait::until("a metadata copy with every topic", TIMEOUT, || {
        let newest = tiered.bucket.list("metadata/")?.pop_last().context("no copy")?;
        let image = Backup::decode(&tiered.bucket.read(&newest)?)?.image()?;
        ensure!(image.topics.len() == topics, "{newest} is too old");
        Ok(())
    })
}

/// Starts deleted nodes and runs a restore command. The brokers start last, or they would join the empty cluster.
pub fn restore(tiered: &mut TieredCluster, command: &str) -> Result<()> {
    for id in tiered.cluster.controllers() {
        tiered.cluster.start(id)?;
    }
    tiered
        .cli
        .run(&format!("{command} --without-missing-brokers --execute"))?;
    tiered.cluster.start_all()
}

/// Starts deleted nodes and runs `millrace cluster restore`.
pub fn restore_from_bucket(tiered: &mut TieredCluster) -> Result<()> {
    let config = tiered.cluster.config_path(broker(1))?;
    restore(
        tiered,
        &format!("cluster restore --store-config {}", config.display()),
    )
}
