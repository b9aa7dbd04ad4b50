//! Clusters, records and members for the tests of share groups.

use std::time::Duration;

use anyhow::ensure;
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder};
use harness::orders::brokers;
use harness::raw::{Batch, NewTopic};
use harness::{queries, wait};

use super::member::ShareMember;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns a builder for brokers that assign at once and allow short locks.
pub fn builder(count: u32) -> ClusterBuilder {
    brokers(count)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
        .set("group.share.min.record.lock.duration.ms", 1_000)
}

/// Starts a cluster with a topic `jobs`, whose only batch has the values 0 to 9, and a group `g` with this configuration.
pub fn start(builder: ClusterBuilder, group_config: &str) -> Cluster {
    let cluster = builder.start().unwrap();
    let replicas = cluster.brokers().len().try_into().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("jobs", 1, replicas)).unwrap();
    produce(&cluster, b"0123456789".chunks(1));
    run(
        &cluster,
        format!("config set group:g share.auto.offset.reset=earliest {group_config}").trim(),
    );
    cluster
}

/// Appends a batch to `jobs`.
pub fn produce<'a>(cluster: &Cluster, values: impl IntoIterator<Item = &'a [u8]>) {
    let batch = Batch::new(&values.into_iter().collect::<Vec<_>>());
    queries::append(&cluster.bootstrap(), ("jobs", 0), &batch).unwrap();
}

/// Joins the group `g`.
pub fn join(cluster: &Cluster, member: &str) -> ShareMember {
    ShareMember::join(&cluster.bootstrap(), "g", member, "jobs").unwrap()
}

/// Runs `millrace` and returns its standard output.
#[track_caller]
pub fn run(cluster: &Cluster, line: &str) -> String {
    millrace(&cluster.bootstrap(), line).unwrap()
}

/// Waits until a command succeeds and prints `part`.
#[track_caller]
pub fn wait_for(cluster: &Cluster, line: &str, part: &str) {
    let check = || {
        let text = millrace(&cluster.bootstrap(), line)?;
        ensure!(text.contains(part), "{text}");
        Ok(())
    };
    wait::until(line, TIMEOUT, check).unwrap();
}
