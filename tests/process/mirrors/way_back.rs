//! The return to the source after a promotion.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::queries;
use harness::raw::transactions::TxnResult;
use harness::session::run;

use super::fixture::{builder, commit, committed, create_mirror, start_source, write};

fn values_from(cluster: &Cluster, offset: i64) -> String {
    let line = format!("consume orders --offset {offset} --exit-at-end --timeout 30 --format %v,");
    let output = run(cluster, &line).success();
    output
        .rsplit_once(',')
        .map(|(values, _)| values.to_owned())
        .unwrap_or_default()
}

#[test]
fn records_and_groups_go_back_once_however_often_the_command_runs() {
    let source = start_source(builder(1));
    let mut standby = builder(1).start().unwrap();
    create_mirror(&source, &standby, "");
    run(&standby, "mirror copy-back m").expect_exit(1, "is not promoted");
    run(&standby, "mirror promote m --quiet-period 0s").success();
    standby.restart(broker(1)).unwrap();
    standby.wait_until_serving().unwrap();
    write(&source, "orders", 99..100);
    let mut producer = TxnProducer::start(&standby.bootstrap(), "app", TxnVersion::Second).unwrap();
    // The records get the offsets 10, 12 and 14.
    for (value, result) in [
        ("aborted", TxnResult::Abort),
        ("first", TxnResult::Commit),
        ("second", TxnResult::Commit),
    ] {
        producer.write(("orders", 0), &[value]).unwrap();
        producer.complete(result).unwrap();
    }
    write(&standby, "orders", 16..17);
    let groups = ["early", "middle", "done"];
    for (group, offset) in groups.into_iter().zip([7, 13, 17]) {
        commit(&standby, group, offset);
    }

    let plan = run(&standby, "mirror copy-back m").success();
    assert!(plan.contains("--execute writes 3 records"), "{plan}");
    assert!(plan.contains("the source has got other records"), "{plan}");
    run(&standby, "mirror copy-back m --execute").expect_exit(1, "--force accepts that");
    assert_eq!(values_from(&source, 10), "99");
    run(&standby, "mirror copy-back m --execute --force").success();
    commit(&source, "early", 9);
    write(&standby, "orders", 17..18);
    let again = run(&standby, "mirror copy-back m --execute --force").success();

    assert!(again.contains("wrote 1 record to the source"), "{again}");
    assert_eq!(values_from(&source, 10), "99,first,second,16,17");
    assert_eq!(groups.map(|group| committed(&source, group).0), [9, 12, 14]);

    // As after a compaction, only the last copy is left.
    let mut leader = queries::leader(&source.bootstrap(), "orders", 0).unwrap();
    assert_eq!(leader.delete_records("orders", 0, 14).unwrap(), (0, 14));
    let last = run(&standby, "mirror copy-back m --execute").success();
    assert!(last.contains("wrote 0 records"), "{last}");

    run(&source, "topic delete orders").success();
    run(&source, "topic create orders --partitions 1").success();
    run(&standby, "mirror copy-back m --execute --force").expect_exit(1, "before the promotion at 10");
}

#[test]
fn a_former_primary_becomes_the_standby_and_takes_over_again() {
    let first = start_source(builder(1));
    let second = builder(1).start().unwrap();
    commit(&first, "billing", 4);
    create_mirror(&first, &second, "");
    run(&second, "mirror promote m --force").success();
    write(&second, "orders", 10..12);
    let again = run(&second, "mirror promote m").success();
    assert!(again.contains("orders-0: records from offset 10 on"), "{again}");
    commit(&second, "billing", 11);

    run(&first, "topic delete orders").success();
    create_mirror(&second, &first, "");
    run(&first, "mirror promote m --quiet-period 0s").success();

    write(&first, "orders", 12..13);
    assert_eq!(values_from(&first, 9), "9,10,11,12");
    assert_eq!(committed(&first, "billing").0, 11);
}
