//! Share groups on real brokers: delivery, dead letters, failovers, ACLs and the CLI.

mod commands;
mod dead_letters;
mod delivery;
mod faults;

use std::time::Duration;

use anyhow::ensure;
use tests::clients::millrace;
use tests::cluster::{Cluster, ClusterBuilder};
use tests::raw::batch::Batch;
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::brokers;
use tests::share_member::ShareMember;
use tests::{queries, wait};

const TIMEOUT: Duration = Duration::from_secs(30);

fn builder(count: u32) -> ClusterBuilder {
    brokers(count)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
        .set("group.share.min.record.lock.duration.ms", 1_000)
}

/// Starts a cluster with a topic `jobs`, whose only batch has the values 0 to 9, and a group `g` with this configuration.
fn start(builder: ClusterBuilder, group_config: &str) -> Cluster {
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

fn produce<'a>(cluster: &Cluster, values: impl IntoIterator<Item = &'a [u8]>) {
    let batch = Batch::new(&values.into_iter().collect::<Vec<_>>()).bytes();
    let mut leader = queries::leader(&cluster.bootstrap(), "jobs", 0).unwrap();
    assert_eq!(leader.produce("jobs", 0, -1, &batch).unwrap().error, 0);
}

fn join(cluster: &Cluster, member: &str) -> ShareMember {
    ShareMember::join(&cluster.bootstrap(), "g", member, "jobs").unwrap()
}

#[track_caller]
fn run(cluster: &Cluster, line: &str) -> String {
    millrace(&cluster.bootstrap(), line).unwrap()
}

/// Waits until a command succeeds and prints `part`.
#[track_caller]
fn wait_for(cluster: &Cluster, line: &str, part: &str) {
    let check = || {
        let text = millrace(&cluster.bootstrap(), line)?;
        ensure!(text.contains(part), "{text}");
        Ok(())
    };
    wait::until(line, TIMEOUT, check).unwrap();
}
