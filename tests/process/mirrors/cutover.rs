//! What follows the source, and the promotion.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::console::Console;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::transactions::{IsolationLevel, TxnResult};
use harness::raw::{Batch, NewTopic};
use harness::session::{run, wait_for_output};
use harness::{TIMEOUT, http_probe, queries, wait};
use wire::ErrorCode;

#[cfg(feature = "librdkafka")]
use super::comparison::{self, assert_same};
use super::fixture::{builder, catch_up, commit, committed, create_mirror, start_source, try_write, write};

#[test]
fn topics_partitions_configs_log_starts_and_offsets_follow() {
    let (source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    let selection = format!("--source {} --include .* --exclude tmp.*", source.bootstrap());
    run(
        &source,
        "config set topic:orders unclean.leader.election.enable=true",
    )
    .success();
    commit(&source, "billing", 4);
    let plan = run(&standby, &format!("mirror plan {selection}")).success();
    assert!(
        plan.contains("to copy: 1 topic") && plan.contains("offsets of 1 group"),
        "{plan}"
    );
    assert!(
        plan.contains(r#"unclean.leader.election.enable is "true" at the source and "false" here"#),
        "{plan}"
    );
    create_mirror(&source, &standby, " --exclude tmp.* --groups b.*");
    assert_eq!(
        committed(&standby, "billing"),
        (4, Some(-1), Some("checkpoint".to_owned()))
    );

    for name in ["refunds", "tmp-1"] {
        queries::create_topic(&source.bootstrap(), NewTopic::new(name, 2, 1)).unwrap();
    }
    let mut leader = queries::leader(&source.bootstrap(), "orders", 0).unwrap();
    assert_eq!(leader.create_partitions("orders", 3).unwrap(), 0);
    assert_eq!(leader.delete_records("orders", 0, 3).unwrap(), (0, 3));
    run(&source, "config set topic:orders retention.ms=123456789").success();
    let mut coordinator = queries::loaded_coordinator(&standby.bootstrap(), "busy").unwrap();
    coordinator.join_alone("busy", 600_000).unwrap();
    for (group, offset) in [("billing", 2), ("beyond", 99), ("busy", 5), ("other", 5)] {
        commit(&source, group, offset);
    }
    catch_up(&standby);

    let count =
        |topic| queries::partitions(&standby.bootstrap(), topic).map_or(0, |partitions| partitions.len());
    assert_eq!(["orders", "refunds", "tmp-1"].map(count), [3, 2, 0]);
    let mut local = queries::leader(&standby.bootstrap(), "orders", 0).unwrap();
    assert_eq!(
        local.describe_config(2, "orders", "retention.ms").unwrap().value,
        "123456789"
    );
    wait::until_equal("the log start", TIMEOUT, 3, || {
        Ok(local.list_offset("orders", 0, -2)?.2)
    })
    .unwrap();
    let offset = |group| committed(&standby, group).0;
    assert_eq!(
        ["billing", "beyond", "busy", "other"].map(offset),
        [2, 10, -1, -1]
    );
    assert_ne!(local.create_partitions("orders", 4).unwrap(), 0);
    wait_for_output(&standby, "mirror status", "keep their own offsets: busy");

    run(&standby, "mirror delete m").expect_exit(1, "--delete-topics");
    run(&standby, "features downgrade --feature millrace.version=6").expect_exit(1, "mirror");
    run(&standby, "mirror delete m --delete-topics").success();
    assert_eq!(["orders", "refunds"].map(count), [0, 0]);
}

const ORDERS: (&str, i32) = ("orders", 0);

#[cfg(feature = "librdkafka")]
fn committed_values(cluster: &Cluster) -> String {
    let records = comparison::read_topic(&cluster.bootstrap(), "orders", IsolationLevel::Committed).unwrap();
    let values = records
        .into_iter()
        .map(|record| String::from_utf8(record.value.unwrap()).unwrap());
    values.collect::<Vec<_>>().join(" ")
}

#[test]
#[cfg(feature = "librdkafka")]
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
#[cfg(feature = "librdkafka")]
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
    let seconds = http_probe::value(&metrics.body, "millrace_broker_mirror_lag_seconds{mirror=\"m\"}");
    assert!(seconds.unwrap() > 0.0);
    let session = console.session().unwrap();
    assert!(session.wait_for("/mirrors", "84%").unwrap().contains(">copying<"));
    session
        .wait_for("/history?path=/mirrors", "mirror m paused")
        .unwrap();

    run(&standby, "mirror update m --no-throttle").success();
    catch_up(&standby);
    assert_same(&source, &standby, "orders", 13);
}
