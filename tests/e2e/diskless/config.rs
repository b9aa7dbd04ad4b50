//! The placement of leaders, the topic and broker keys, and the feature level.

use tests::clients::millrace;
use tests::diskless::diskless_topic;
use tests::fixtures::diskless::{
    EVICTED, FLUSHED, UNFLUSHED, assert_rejected, leader, start, try_write, write,
};
use tests::fixtures::tiered::{self, ORDERS, TIMEOUT};
use tests::scenarios::transactions::brokers;
use tests::tiered::partition::{OffsetSpec, offset, wait_for_offset};
use tests::{queries, wait};
use wire::ErrorCode;

#[test]
fn diskless_topics_need_feature_level_6_which_cannot_be_lowered_while_they_exist() {
    let tiered = tiered::on_directory(brokers(1).set("initial.feature.levels", "millrace.version=5"));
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
