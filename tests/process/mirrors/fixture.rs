//! A source cluster and a cluster that mirrors it.

use std::ops::Range;
use std::time::Duration;

use anyhow::Result;
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder};
use harness::queries;
use harness::raw::{Batch, NewTopic};
use harness::session::run;

use crate::console::fixture::unreplicated;

pub const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// Waits until a mirror has the records, topics, configs and committed offsets of a source that nothing writes to.
pub fn wait_until_caught_up(bootstrap: &str, mirror: &str) -> Result<()> {
    millrace(
        bootstrap,
        &format!("mirror promote {mirror} --dry-run --quiet-period 0s --timeout 90s"),
    )
    .map(drop)
}

/// Returns a builder for a source or standby cluster.
pub fn builder(brokers: u32) -> ClusterBuilder {
    unreplicated(Cluster::builder().brokers(brokers)).set("group.initial.rebalance.delay.ms", 0)
}

/// Starts a cluster whose topic `orders` has one partition with ten records.
pub fn start_source(builder: ClusterBuilder) -> Cluster {
    let source = builder.start().unwrap();
    queries::create_topic(&source.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    write(&source, "orders", 0..10);
    source
}

/// Creates the mirror `m` of every topic, and waits until it has caught up.
pub fn create_mirror(source: &Cluster, standby: &Cluster, options: &str) {
    let line = format!(
        "mirror create m --source {} --include .*{options}",
        source.bootstrap()
    );
    run(standby, &line).success();
    catch_up(standby);
}

/// Waits until the mirror `m` has caught up.
#[track_caller]
pub fn catch_up(standby: &Cluster) {
    wait_until_caught_up(&standby.bootstrap(), "m").unwrap();
}

/// Sends one record to partition 0, and returns the error code and the offset.
pub fn try_write(cluster: &Cluster, topic: &str, value: &str) -> (i16, i64) {
    let mut leader = queries::leader(&cluster.bootstrap(), topic, 0).unwrap();
    let result = leader
        .produce(topic, 0, -1, &Batch::new(&[value.as_bytes()]).bytes())
        .unwrap();
    (result.error, result.base_offset)
}

/// Writes a batch for each number to partition 0.
#[track_caller]
pub fn write(cluster: &Cluster, topic: &str, numbers: Range<i64>) {
    for number in numbers {
        assert_eq!(try_write(cluster, topic, &number.to_string()).0, 0);
    }
}

/// Commits a group's offset in `orders`, with a leader epoch and metadata.
#[track_caller]
pub fn commit(cluster: &Cluster, group: &str, offset: i64) {
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), group).unwrap();
    let code = coordinator.commit_with_metadata(group, ("orders", 0), (offset, 7), Some("checkpoint"));
    assert_eq!(code.unwrap(), 0);
}

/// Returns a group's offset in `orders`, with its leader epoch and metadata.
pub fn committed(cluster: &Cluster, group: &str) -> (i64, Option<i32>, Option<String>) {
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), group).unwrap();
    let found = coordinator
        .fetch_offsets(5, group, Some(("orders", &[0])))
        .unwrap()
        .remove(0);
    (found.offset, found.leader_epoch, found.metadata)
}

/// The password of the user `mirror` at a secured source.
pub const PASSWORD: &str = "correct-horse";

/// Adds TLS, SASL and ACLs to a source.
pub fn secured(builder: ClusterBuilder) -> ClusterBuilder {
    let login = format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_mirror=\"{PASSWORD}\";"
    );
    (builder.tls().sasl())
        .authorizer()
        .set("super.users", "User:CN=node;User:ANONYMOUS")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.sasl_ssl.plain.sasl.jaas.config", &login)
        .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &login)
}
