//! What follows the source, and the promotion.

use interop::mirror;
use tests::cluster::{Cluster, broker};
use tests::console::Console;
use tests::fixtures::mirrors::{
    builder, catch_up, create_mirror, start_source, try_write, wait_for_output, write,
};
use tests::fixtures::session::run;
use tests::load::transactional::{TxnProducer, TxnVersion};
use tests::raw::batch::Batch;
use tests::raw::transactions::{IsolationLevel, TxnResult};
use tests::{http_probe, queries};
use wire::ErrorCode;

use super::fixture::assert_same;

const ORDERS: (&str, i32) = ("orders", 0);

fn committed_values(cluster: &Cluster) -> String {
    let records = mirror::read_topic(&cluster.bootstrap(), "orders", IsolationLevel::Committed).unwrap();
    let values = records
        .into_iter()
        .map(|record| String::from_utf8(record.value.unwrap()).unwrap());
    values.collect::<Vec<_>>().join(" ")
}

#[test]
fn transactions_survive_a_failover_and_the_promotion_aborts_open_ones() {
    let source = start_source(builder(1));
    let mut standby = builder(2).start().unwrap();
    let mut theirs = TxnProducer::start(&source.bootstrap(), "app", TxnVersion::Second).unwrap();
    for (value, result) in [("committed", TxnResult::Commit), ("aborted", TxnResult::Abort)] {
        theirs.write(ORDERS, &[value]).unwrap();
        theirs.complete(result).unwrap();
    }
    create_mirror(&source, &standby, " --replication-factor 2");
    assert_eq!(
        try_write(&standby, "orders", "early").0,
        ErrorCode::POLICY_VIOLATION.0
    );

    let leader = queries::partitions(&standby.bootstrap(), "orders").unwrap()[0].leader;
    standby.kill(broker(leader.cast_unsigned())).unwrap();
    theirs.write(ORDERS, &["open"]).unwrap();
    write(&source, "orders", 10..12);
    standby.start_all().unwrap();
    catch_up(&standby);
    assert_same(&source, &standby, "orders", 15);
    assert_eq!(committed_values(&standby), "0 1 2 3 4 5 6 7 8 9 committed");
    run(&standby, "mirror verify m").success();

    let promoted = run(&standby, "mirror promote m --quiet-period 100ms").success();
    assert!(
        promoted.contains("open transactions are aborted in:\n  orders-0"),
        "{promoted}"
    );
    // A local producer never has the same ID as one of the source.
    let same_id = Batch::new(&[b"same-id"]).with_producer(theirs.identity.producer_id, 0, 0);
    let mut leader = queries::leader(&standby.bootstrap(), "orders", 0).unwrap();
    assert_eq!(
        leader.produce("orders", 0, -1, &same_id.bytes()).unwrap().error,
        ErrorCode::POLICY_VIOLATION.0
    );
    let mut ours = TxnProducer::start(&standby.bootstrap(), "app", TxnVersion::Second).unwrap();
    assert_ne!(ours.identity.producer_id, theirs.identity.producer_id);
    ours.write(ORDERS, &["ours"]).unwrap();
    ours.complete(TxnResult::Commit).unwrap();
    assert_eq!(
        committed_values(&standby),
        "0 1 2 3 4 5 6 7 8 9 committed 10 11 ours"
    );

    run(&standby, "mirror resume m").expect_exit(1, "is promoted");
    run(&standby, "mirror delete m").success();
    assert_eq!(try_write(&standby, "orders", "late"), (0, 20));
}

#[test]
fn a_paused_or_throttled_mirror_shows_its_lag_and_is_not_promoted() {
    let (source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    create_mirror(&source, &standby, "");
    let of_itself = format!("mirror create loop --include .* --source {}", standby.bootstrap());
    run(&standby, &of_itself).expect_exit(1, "the source is this cluster");
    let console = Console::start(&standby.bootstrap(), &[]).unwrap();
    wait_for_output(&standby, "explain topic orders", "mirror m copies it from");

    run(&standby, "mirror pause m").success();
    // At the throttled rate, each of these records takes ten minutes.
    for _ in 0..3 {
        assert_eq!(try_write(&source, "orders", &"x".repeat(600_000)).0, 0);
    }
    run(&standby, "mirror promote m").expect_exit(1, "millrace mirror resume m");
    run(&standby, "mirror update m --throttle 1KiB").success();
    run(&standby, "mirror resume m").success();

    wait_for_output(&standby, "mirror status m", "84% copied, 2 records");
    run(&standby, "mirror promote m --timeout 1ms").expect_exit(1, "2 records behind");
    let metrics = http_probe::scrape(&standby.metrics_address(broker(1)).unwrap()).unwrap();
    let lag = http_probe::value(&metrics.body, "millrace_broker_mirror_lag_records{mirror=\"m\"}");
    assert_eq!(lag.unwrap(), 2.0);
    let session = console.session().unwrap();
    assert!(session.wait_for("/mirrors", "84%").unwrap().contains(">copying<"));
    session
        .wait_for("/history?path=/mirrors", "mirror m paused")
        .unwrap();

    run(&standby, "mirror update m --no-throttle").success();
    catch_up(&standby);
    assert_same(&source, &standby, "orders", 13);
}
