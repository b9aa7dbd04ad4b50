//! Consumer groups on the smallest cluster.

use std::time::Duration;

use tests::cluster::Cluster;
use tests::consumers::{ConsumerKind, ConsumerProcess, Subscription};
use tests::load::{Load, LoadConfig};
use tests::raw::requests::NewTopic;
use tests::scenarios::{groups, offset_expiry};
use tests::{queries, wait};

fn minimal_cluster() -> Cluster {
    let builder = Cluster::builder().set("offsets.topic.replication.factor", 1);
    builder
        .set("group.initial.rebalance.delay.ms", 100)
        .start()
        .unwrap()
}

#[test]
fn member_reads_everything_and_its_successor_resumes_at_the_committed_offset() {
    let cluster = minimal_cluster();
    let (bootstrap, dir) = (cluster.bootstrap(), tempfile::tempdir().unwrap());
    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 2)).unwrap();
    load.wait_for_more(100, Duration::from_secs(20)).unwrap();
    let sent = load.finish().unwrap().sends.len();
    let place = Subscription {
        bootstrap: &bootstrap,
        topic: "orders",
        group: "readers",
        output_dir: dir.path(),
    };
    let limit = Duration::from_secs(40);

    let first = ConsumerProcess::start(ConsumerKind::Kcat, place, 1).unwrap();
    wait::until("all is read", limit, || {
        let read = first.read()?.len();
        anyhow::ensure!(read == sent, "{read} of {sent}");
        Ok(())
    })
    .unwrap();
    wait::until("all is committed", limit, || {
        let (_, address) = queries::coordinator(&bootstrap, "readers")?;
        let committed = tests::raw::Connection::open(&address)?.committed("readers", "orders", 2)?;
        let sum: i64 = committed.iter().map(|one| one.offset).sum();
        anyhow::ensure!(sum == i64::try_from(sent)?, "{committed:?} of {sent}");
        Ok(())
    })
    .unwrap();
    drop(first);

    let more = Load::start(LoadConfig {
        producer: 1,
        ..LoadConfig::new(&bootstrap, "orders", 2)
    })
    .unwrap();
    more.wait_for_more(100, Duration::from_secs(20)).unwrap();
    more.finish().unwrap();
    let second = ConsumerProcess::start(ConsumerKind::Kcat, place, 2).unwrap();
    wait::until("the rest is read", limit, || {
        let read = second.read()?.len();
        anyhow::ensure!(read >= 100, "{read}");
        Ok(())
    })
    .unwrap();
}

#[test]
fn a_coordinator_that_was_killed_forgets_nothing() {
    let mut cluster = minimal_cluster();
    groups::state_survives_kill(&mut cluster, 40, 5).unwrap();
}

#[test]
fn offset_fetch_returns_what_was_committed() {
    groups::offset_fetch_matches_commit(&minimal_cluster()).unwrap();
}

#[test]
fn offsets_do_not_expire_while_they_may_be_in_use() {
    offset_expiry::retained_while_in_use().unwrap();
}

#[test]
fn offsets_and_groups_expire_by_the_times_in_the_log() {
    offset_expiry::expires_by_log_timestamps().unwrap();
}
