//! The consumer lag metrics of group coordinators.
#![cfg(feature = "ci")]

use anyhow::ensure;
use harness::clients::millrace;
use harness::cluster::version_proxy::VersionProxy;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::batch::now_ms;
use harness::raw::transactions::TxnResult;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, orders, queries, wait};
use wire::ApiKey;

use crate::tiered_storage;

const HOUR_MS: i64 = 3_600_000;
const BILLING: &str = r#"{group="billing",topic="orders"}"#;

/// Starts two brokers. Each leads a partition of `orders` with 10 records, and broker 1 coordinates all groups.
fn start(builder: ClusterBuilder) -> Cluster {
    let builder = builder
        .brokers(2)
        .authorizer()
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
    produce_ten_at(cluster, partition, now_ms());
}

fn produce_ten_at(cluster: &Cluster, partition: i32, timestamp: i64) {
    let batch = Batch {
        base_timestamp: timestamp,
        max_timestamp: timestamp,
        ..Batch::new(&[b"x".as_slice(); 10])
    };
    let batch = batch.bytes();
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
        Ok(cluster.metric(broker(id), &series).ok())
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

/// Waits until the lag of `billing` in seconds is the age of a timestamp.
#[track_caller]
fn expect_age_of(cluster: &Cluster, timestamp: i64) {
    let series = format!("millrace_consumer_group_lag_seconds{BILLING}");
    wait::until(&series, TIMEOUT, || {
        let seconds = cluster.metric(broker(1), &series)?;
        let expected = (now_ms() - timestamp) as f64 / 1_000.0;
        ensure!(
            (seconds - expected).abs() < 5.0,
            "{seconds} s instead of {expected} s"
        );
        Ok(())
    })
    .unwrap();
}

#[test]
fn lag_in_seconds_is_the_age_of_the_oldest_unread_record_on_any_leader() {
    let cluster = start(Cluster::builder().set("allow.everyone.if.no.acl.found", true));
    let [oldest, older, old] = [3, 2, 1].map(|hours| now_ms() - hours * HOUR_MS);
    produce_ten_at(&cluster, 1, oldest);
    produce_ten_at(&cluster, 0, older);
    produce_ten_at(&cluster, 1, old);

    commit(&cluster, "billing", &[(0, 10), (1, 15)]);
    expect_age_of(&cluster, oldest);
    commit(&cluster, "billing", &[(1, 20)]);
    expect_age_of(&cluster, older);
    commit(&cluster, "billing", &[(0, 20), (1, 30)]);
    expect(&cluster, 1, &format!("_seconds{BILLING}"), Some(0.0));
}

#[test]
fn lag_in_seconds_counts_from_the_last_commit_if_the_unread_records_are_deleted() {
    let cluster = start(Cluster::builder().set("super.users", "User:ANONYMOUS"));
    commit(&cluster, "billing", &[(1, 5)]);
    let committed_at = now_ms();
    // Nothing is scraped until the next record is well apart from the commit.
    wait::until("time has passed", TIMEOUT, || {
        ensure!(now_ms() > committed_at + 6_000);
        Ok(())
    })
    .unwrap();
    produce_ten(&cluster, 1);
    millrace(
        &cluster.bootstrap(),
        "topic delete-records orders --partition 1 --before 10",
    )
    .unwrap();

    expect_age_of(&cluster, committed_at);
}

#[test]
fn record_from_the_future_does_not_hide_a_stopped_group() {
    let cluster = start(Cluster::builder().set("super.users", "User:ANONYMOUS"));
    produce_ten_at(&cluster, 1, now_ms() + HOUR_MS / 2);

    commit(&cluster, "billing", &[(1, 10)]);

    wait::until("a lag", TIMEOUT, || {
        let series = format!("millrace_consumer_group_lag_seconds{BILLING}");
        ensure!(cluster.metric(broker(1), &series)? >= 1.0);
        Ok(())
    })
    .unwrap();
}

#[test]
fn markers_and_aborted_records_are_no_lag_in_seconds() {
    let (cluster, bootstrap) = orders::start_with_topic(orders::brokers(1)).unwrap();
    let mut producer = TxnProducer::start(&bootstrap, "t", TxnVersion::First).unwrap();
    producer.add_partition(orders::ORDERS).unwrap();
    producer.send(orders::ORDERS, &["one"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    producer.add_partition(orders::ORDERS).unwrap();
    producer.send(orders::ORDERS, &["aborted"]).unwrap();
    producer.complete(TxnResult::Abort).unwrap();
    wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&cluster.bootstrap(), "billing")
    })
    .unwrap();
    commit(&cluster, "first", &[(0, 0)]);
    commit(&cluster, "billing", &[(0, 1)]);

    // By then the others are as old.
    wait::until("the record has aged", TIMEOUT, || {
        let series = r#"millrace_consumer_group_lag_seconds{group="first",topic="orders"}"#;
        ensure!(cluster.metric(broker(1), series)? >= 2.0);
        Ok(())
    })
    .unwrap();

    expect(&cluster, 1, BILLING, Some(3.0));
    expect(&cluster, 1, &format!("_seconds{BILLING}"), Some(0.0));
}

#[test]
fn lag_in_seconds_reads_the_time_of_a_record_that_only_the_object_store_has() {
    let builder = Cluster::builder()
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1);
    let store = tiered_storage::fixture::on_directory(builder);
    tiered_storage::fixture::create(&store, "orders", 1, &[1]);
    let written_at = now_ms() - HOUR_MS;
    produce_ten_at(&store.cluster, 0, written_at);
    tiered_storage::fixture::write_remote(&store, orders::ORDERS, 10..60);
    wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&store.bootstrap, "billing")
    })
    .unwrap();

    commit(&store.cluster, "billing", &[(0, 3)]);

    expect_age_of(&store.cluster, written_at);
}

#[test]
fn leader_of_an_earlier_release_gives_a_lag_in_records_only() {
    let mut cluster = start(Cluster::builder().set("super.users", "User:ANONYMOUS"));
    let proxy = VersionProxy::start(
        cluster.address(broker(2)).unwrap(),
        ApiKey::ListRecordTimes.code(),
    )
    .unwrap();
    proxy.set_max_version(-1);
    let advertised = format!("PLAINTEXT://{}", proxy.address);
    cluster
        .configure(broker(2), &[("advertised.listeners", &advertised)])
        .unwrap();
    cluster.restart(broker(2)).unwrap();

    commit(&cluster, "billing", &[(0, 10), (1, 2)]);

    expect(&cluster, 1, BILLING, Some(8.0));
    expect(&cluster, 1, "_seconds_series_unknown", Some(1.0));
    expect(&cluster, 1, &format!("_seconds{BILLING}"), None);
    assert!(proxy.take_seen_versions().is_empty());
}
