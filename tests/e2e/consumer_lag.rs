//! The consumer lag metrics of group coordinators.

use std::time::Duration;

use tests::clients::millrace;
use tests::cluster::{Cluster, ClusterBuilder, broker};
use tests::raw::Connection;
use tests::raw::batch::Batch;
use tests::raw::requests::{NewTopic, code};
use tests::{http_probe, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const BILLING: &str = r#"{group="billing",topic="orders"}"#;

/// Starts two brokers. Each leads a partition of `orders` with 10 records, and broker 1 coordinates all groups.
fn start(builder: ClusterBuilder) -> Cluster {
    let builder = builder
        .brokers(2)
        .set("authorizer.class.name", AUTHORIZER)
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1);
    let cluster = builder.start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new("orders", 2, 1).assigned(&[(0, &[1]), (1, &[2])]),
    )
    .unwrap();
    (0..2).for_each(|partition| produce_ten(&cluster, partition));
    wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&bootstrap, "billing")
    })
    .unwrap();
    millrace(&bootstrap, "partition move __consumer_offsets-0 --to 1").unwrap();
    cluster
}

fn produce_ten(cluster: &Cluster, partition: i32) {
    let batch = Batch::new(&[b"x".as_slice(); 10]).bytes();
    wait::until_equal("a write", TIMEOUT, code::NONE, || {
        let mut leader = queries::leader(&cluster.bootstrap(), "orders", partition)?;
        Ok(leader.produce("orders", partition, 1, &batch)?.error)
    })
    .unwrap();
}

fn commit(cluster: &Cluster, group: &str, offsets: &[(i32, i64)]) {
    wait::until_equal("a commit", TIMEOUT, vec![code::NONE; offsets.len()], || {
        Connection::open(&cluster.address(broker(1))?)?.commit(group, "orders", offsets)
    })
    .unwrap();
}

/// Waits for the series `millrace_consumer_group_lag<suffix>` to have a value, or to be absent.
#[track_caller]
fn expect(cluster: &Cluster, id: u32, suffix: &str, value: Option<f64>) {
    let series = format!("millrace_consumer_group_lag{suffix}");
    wait::until_equal(&series, TIMEOUT, value, || {
        let scrape = http_probe::scrape(&cluster.metrics_address(broker(id))?)?;
        Ok(http_probe::value(&scrape.body, &series).ok())
    })
    .unwrap();
}

#[test]
fn lag_covers_all_leaders_and_follows_the_coordinator() {
    let cluster = start(Cluster::builder().tls().set("super.users", "User:ANONYMOUS"));
    commit(&cluster, "billing", &[(0, 7), (1, 2)]);
    commit(&cluster, "ahead", &[(0, 500), (1, 9)]);
    expect(&cluster, 1, BILLING, Some(11.0));
    expect(&cluster, 1, r#"{group="ahead",topic="orders"}"#, Some(1.0));

    produce_ten(&cluster, 0);
    millrace(&cluster.bootstrap(), "partition move __consumer_offsets-0 --to 2").unwrap();
    expect(&cluster, 2, BILLING, Some(21.0));
    expect(&cluster, 1, BILLING, None);

    millrace(&cluster.bootstrap(), "group delete billing").unwrap();
    expect(&cluster, 2, BILLING, None);
}

#[test]
fn lag_needs_no_topic_permission_and_is_unknown_while_a_leader_hangs() {
    let builder = Cluster::builder()
        .set("allow.everyone.if.no.acl.found", true)
        .set("broker.session.witnesses.enable", false)
        .set("broker.session.timeout.ms", 600_000);
    let mut cluster = start(builder);
    commit(&cluster, "billing", &[(0, 7), (1, 2)]);
    commit(&cluster, "local", &[(0, 4)]);
    let leader = cluster.address(broker(2)).unwrap();
    millrace(&leader, "acl add --allow User:alice --to read --topic orders").unwrap();
    expect(&cluster, 1, BILLING, Some(11.0));

    cluster.pause(broker(2)).unwrap();
    expect(&cluster, 1, "_series_unknown", Some(1.0));
    expect(&cluster, 1, BILLING, None);
    expect(&cluster, 1, r#"{group="local",topic="orders"}"#, Some(6.0));

    cluster.resume(broker(2)).unwrap();
    expect(&cluster, 1, BILLING, Some(11.0));
}

#[test]
fn only_the_largest_lags_are_exported() {
    let cluster = start(Cluster::builder().set("super.users", "User:ANONYMOUS"));
    commit(&cluster, "a", &[(1, 10)]);
    (0..1_001).for_each(|number| commit(&cluster, &format!("audit-{number}"), &[(1, 9)]));
    commit(&cluster, "billing", &[(1, 0)]);

    expect(&cluster, 1, "_series_omitted", Some(3.0));
    expect(&cluster, 1, BILLING, Some(10.0));
    expect(&cluster, 1, r#"{group="a",topic="orders"}"#, None);
}
