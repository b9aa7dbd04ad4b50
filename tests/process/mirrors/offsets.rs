//! The committed offsets that a mirror owns, and producers that are not restarted at a promotion.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::raw::{Batch, Connection};
use harness::session::run;
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

use super::fixture::{builder, catch_up, commit, committed, create_mirror, start_source};

#[test]
fn resets_and_deletions_follow_after_a_restart_but_local_offsets_stay() {
    let source = start_source(builder(1));
    let mut standby = builder(1).start().unwrap();
    let groups = ["reset", "deleted", "cleared", "moved"];
    for group in groups {
        commit(&source, group, 8);
    }
    create_mirror(&source, &standby, "");
    run(&standby, "mirror pause m").success();
    commit(&standby, "moved", 9);
    commit(&standby, "local", 3);
    standby.restart(broker(1)).unwrap();
    standby.wait_until_serving().unwrap();
    commit(&source, "reset", 2);
    commit(&source, "cleared", -1);
    run(&source, "group delete deleted").success();

    run(&standby, "mirror resume m").success();
    catch_up(&standby);

    assert_eq!(groups.map(|group| committed(&standby, group).0), [2, -1, -1, 9]);
    assert_eq!(committed(&standby, "local").0, 3);
    let promoted = run(&standby, "mirror promote m --quiet-period 0s --dry-run").success();
    assert!(
        promoted.contains("moved: the group has members or newer offsets here"),
        "{promoted}"
    );

    // A source that deletes a topic deletes its offsets too, but the copy keeps both.
    run(&source, "topic delete orders").success();
    run(&standby, "mirror status m --sync").success();
    assert_eq!(committed(&standby, "reset").0, 2);
    run(&standby, "mirror recopy m orders-0 --execute").expect_exit(1, "nothing was deleted");
}

#[test]
fn a_producer_of_the_source_is_rejected_and_shares_its_id_with_no_new_one() {
    let source = start_source(builder(1));
    let standby = builder(1).start().unwrap();
    let new_id = |cluster: &Cluster| {
        let init = || Connection::open(&cluster.bootstrap())?.init_producer_id();
        wait::until("a producer ID", TIMEOUT, init).unwrap().0
    };
    let write = |id| {
        let batch = Batch::new(&[b"value"]).with_producer(id, 0, 0);
        let mut leader = queries::leader(&standby.bootstrap(), "orders", 0).unwrap();
        let result = leader.produce("orders", 0, -1, &batch.bytes()).unwrap();
        (result.error, result.base_offset)
    };
    let theirs = new_id(&source);
    assert_eq!(new_id(&standby), theirs);
    create_mirror(&source, &standby, "");
    let before_promotion = new_id(&standby);

    run(&standby, "mirror promote m --quiet-period 0s").success();

    assert_eq!(write(theirs).0, ErrorCode::POLICY_VIOLATION.0);
    assert_eq!(write(before_promotion), (0, 10));
    assert_eq!(write(new_id(&standby)), (0, 11));
    run(&standby, "mirror delete m").success();
    assert_eq!(write(theirs), (0, 12));
    assert_eq!(write(new_id(&standby)), (0, 13));
}
