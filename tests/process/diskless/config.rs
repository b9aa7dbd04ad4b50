//! The placement of leaders, the topic and broker keys, and the feature level.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::cluster::broker;
use harness::diskless::{diskless_topic, led_by};
use harness::orders::{ORDERS, brokers};
use harness::raw::NewTopic;
use harness::tiered::partition::{OffsetSpec, offset, reassign, wait_for_offset};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

use super::fixture::{EVICTED, FLUSHED, UNFLUSHED, assert_rejected, leader, start, try_write, write};
use crate::tiered_storage;
#[cfg(feature = "librdkafka")]
use crate::tiered_storage::reader::assert_reads;

#[test]
fn diskless_topics_need_feature_level_6_which_cannot_be_lowered_while_they_exist() {
    let tiered =
        tiered_storage::fixture::on_directory(brokers(1).set("initial.feature.levels", "millrace.version=5"));
    let cli = &tiered.cli;
    assert_rejected(&tiered, diskless_topic("orders", 1), "features upgrade");

    cli.wait_for_output(
        "features upgrade --feature millrace.version=6",
        "went from 5 to 6",
    )
    .unwrap();
    queries::create_topic(&tiered.bootstrap, diskless_topic("orders", 1)).unwrap();
    write(&tiered.bootstrap, 0..10);

    let downgrade = "features downgrade --feature millrace.version=5";
    cli.expect_exit(&format!("{downgrade} --unsafe"), 1, &["diskless"])
        .unwrap();
    cli.run("topic delete orders").unwrap();
    cli.wait_for_output(downgrade, "went from 6 to 5").unwrap();
}

#[test]
fn the_wal_interval_delays_every_write_but_the_first() {
    let tiered = start(
        brokers(1),
        &[("diskless.wal.interval.ms", "3600000"), UNFLUSHED[0]],
    );
    write(&tiered.bootstrap, 0..10);

    assert_eq!(
        try_write(&mut leader(&tiered).1, 10),
        ErrorCode::REQUEST_TIMED_OUT
    );
}

#[test]
fn the_flush_interval_and_the_cache_size_decide_where_records_are() {
    let [cached, evicted] = [FLUSHED, EVICTED].map(|keys| start(brokers(1), keys));
    let mut end = 0;

    // With the default interval, five flushes take twice the timeout.
    wait::until_equal("the flushed records", TIMEOUT, 50, || {
        write(&cached.bootstrap, end..end + 10);
        end += 10;
        wait_for_offset(&cached.bootstrap, ORDERS, OffsetSpec::LatestTiered, end - 1)?;
        Ok(end)
    })
    .unwrap();
    write(&evicted.bootstrap, 0..50);

    wait_for_offset(&evicted.bootstrap, ORDERS, OffsetSpec::EarliestLocal, 20).unwrap();
    assert_eq!(
        offset(&cached.bootstrap, ORDERS, OffsetSpec::EarliestLocal).unwrap(),
        0
    );
}

#[test]
fn a_roll_plan_warns_of_a_diskless_partition_only_if_no_other_broker_can_lead_it() {
    for (count, is_warned) in [(1, true), (2, false)] {
        let tiered = start(brokers(count), UNFLUSHED);
        write(&tiered.bootstrap, 0..1);

        // A plan is refused until the other broker has reported that its store works.
        let plan = wait::until("a plan", TIMEOUT, || millrace(&tiered.bootstrap, "roll plan")).unwrap();

        assert_eq!(plan.contains("too few replicas"), is_warned, "{plan}");
    }
}

#[test]
#[cfg(feature = "librdkafka")]
fn leaders_follow_a_new_broker_a_reassignment_maintenance_and_the_rack_key() {
    let mut tiered = tiered_storage::fixture::on_directory(brokers(2));
    let first = tiered.cluster.address(broker(1)).unwrap();
    let second_leads = |count: usize| {
        wait::until_equal("the partitions of broker 2", TIMEOUT, count, || {
            Ok(led_by(&first, "orders", broker(2))?.len())
        })
    };
    tiered.cluster.terminate(broker(2)).unwrap();
    tiered.cluster.wipe(broker(2)).unwrap();
    queries::create_topic(&first, diskless_topic("orders", 4)).unwrap();
    write(&first, 0..10);

    tiered
        .cluster
        .configure(broker(2), &[("broker.rack", "east")])
        .unwrap();
    tiered.cluster.start_all().unwrap();
    second_leads(2).unwrap();
    write(&first, 10..20);

    let other = 3 - leader(&tiered).0.0.cast_signed();
    reassign(&first, "orders", &[other]).unwrap();
    write(&first, 20..30);

    tiered.cli.run("broker maintenance on 2").unwrap();
    second_leads(0).unwrap();
    write(&first, 30..40);
    tiered.cli.run("broker maintenance off 2").unwrap();
    second_leads(2).unwrap();

    tiered_storage::fixture::set_topic_key(&tiered, "orders", "diskless.leader.rack", "east");
    second_leads(4).unwrap();
    assert_reads(&tiered, "orders", 0..40);
}

#[test]
#[cfg(feature = "librdkafka")]
fn three_kinds_of_topic_coexist_and_an_ephemeral_broker_hosts_only_diskless_ones() {
    let mut tiered = tiered_storage::fixture::on_directory(brokers(2));
    tiered.cluster.terminate(broker(2)).unwrap();
    tiered
        .cluster
        .configure(broker(2), &[("log.dirs.ephemeral", "true")])
        .unwrap();
    tiered.cluster.start_all().unwrap();

    queries::create_topic(&tiered.bootstrap, NewTopic::new("classic", 4, 1)).unwrap();
    tiered_storage::fixture::create(&tiered, "history", 1, &[1]);
    queries::create_topic(
        &tiered.bootstrap,
        diskless_topic("orders", 1).assigned(&[(0, &[2, 1])]),
    )
    .unwrap();
    tiered_storage::fixture::write(&tiered, ("classic", 0), 0..20);
    tiered_storage::fixture::write_remote(&tiered, ("history", 0), 0..20);
    write(&tiered.bootstrap, 0..20);

    for topic in ["classic", "history", "orders"] {
        assert_reads(&tiered, topic, 0..20);
    }
    assert_eq!(led_by(&tiered.bootstrap, "classic", broker(1)).unwrap().len(), 4);
    assert_eq!(
        queries::partitions(&tiered.bootstrap, "orders").unwrap()[0].replicas,
        [2]
    );
    assert_rejected(&tiered, NewTopic::new("wide", 1, 2), "ephemeral");
    assert_rejected(
        &tiered,
        tiered_storage::fixture::small_segments("pinned", 1, &[2]),
        "ephemeral",
    );
    assert_rejected(
        &tiered,
        diskless_topic("both", 1).with("remote.storage.enable", "true"),
        "diskless",
    );
    for change in ["orders diskless.enable=false", "classic diskless.enable=true"] {
        tiered
            .cli
            .expect_exit(&format!("config set topic:{change}"), 1, &["cannot be changed"])
            .unwrap();
    }
}
