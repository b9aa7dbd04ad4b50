//! Sources that are lost, lose a broker, forbid a group, truncate a log, or create a topic again.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::raw::{Connection, NewTopic};
use harness::session::{run, wait_for_output};
use harness::{TIMEOUT, queries, wait};

#[cfg(feature = "librdkafka")]
use super::comparison::assert_same;
use super::fixture::{builder, catch_up, commit, committed, create_mirror, start_source, try_write, write};

#[test]
fn a_forced_promotion_reports_what_may_be_missing() {
    let (mut source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    commit(&source, "billing", 6);
    create_mirror(&source, &standby, "");

    source.kill(broker(1)).unwrap();

    wait_for_output(
        &standby,
        "mirror status m",
        "problem: orders-0: cannot fetch from the source",
    );
    run(&standby, "mirror promote m --timeout 1ms").expect_exit(1, "if the source is lost, use --force");
    let promoted = run(&standby, "mirror promote m --force").success();
    assert!(
        promoted.contains("orders-0: records from offset 10 on, written after 20"),
        "{promoted}"
    );
    assert_eq!(try_write(&standby, "orders", "ours"), (0, 10));
    assert_eq!(committed(&standby, "billing").0, 6);

    source.start_all().unwrap();
    write(&source, "orders", 10..12);
    let report = run(&standby, "mirror verify m").expect_exit(3, "");
    assert!(report.contains("orders-0"), "{report}");
}

#[test]
fn a_mirror_resumes_while_its_only_bootstrap_server_is_down() {
    let mut source = builder(2).start().unwrap();
    let standby = builder(1).start().unwrap();
    queries::create_topic(
        &source.bootstrap(),
        NewTopic::new("orders", -1, -1).assigned(&[(0, &[2])]),
    )
    .unwrap();
    write(&source, "orders", 0..3);
    let first = source.address(broker(1)).unwrap();
    run(
        &standby,
        &format!("mirror create m --source {first} --topic orders"),
    )
    .success();
    run(&standby, "mirror pause m").success();
    write(&source, "orders", 3..5);
    source.terminate(broker(1)).unwrap();

    run(&standby, "mirror resume m").success();

    catch_up(&standby);
    run(&standby, "mirror promote m --quiet-period 0s").success();
    assert_eq!(try_write(&standby, "orders", "ours"), (0, 5));
}

#[test]
fn a_forbidden_group_keeps_its_copy_and_holds_up_no_other() {
    let source = start_source(
        builder(1)
            .authorizer()
            .set("allow.everyone.if.no.acl.found", true),
    );
    let standby = builder(1).start().unwrap();
    commit(&source, "audit", 3);
    create_mirror(&source, &standby, "");

    run(
        &source,
        "acl add --deny User:ANONYMOUS --to describe --group audit",
    )
    .success();
    commit(&source, "billing", 6);

    wait_for_output(
        &standby,
        "mirror status m --sync",
        "cannot read the offsets of group audit",
    );
    assert_eq!(
        ["audit", "billing"].map(|group| committed(&standby, group).0),
        [3, 6]
    );
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_truncated_partition_and_a_new_topic_stop_until_they_are_copied_again() {
    let mut source = builder(2)
        .set("unclean.leader.election.enable", true)
        .start()
        .unwrap();
    let mut standby = builder(1).start().unwrap();
    standby.expect_in_logs("mirroring stopped");
    let topic = |name| NewTopic::new(name, -1, -1).assigned(&[(0, &[1, 2])]);
    for name in ["orders", "refunds"] {
        queries::create_topic(&source.bootstrap(), topic(name)).unwrap();
        write(&source, name, 0..5);
    }
    create_mirror(&source, &standby, "");
    source.terminate(broker(2)).unwrap();
    write(&source, "orders", 5..8);
    let mut mirrored = queries::leader(&standby.bootstrap(), "orders", 0).unwrap();
    wait::until_equal("the mirrored records", TIMEOUT, 8, || {
        Ok(mirrored.list_offset("orders", 0, -1)?.2)
    })
    .unwrap();

    source.kill(broker(1)).unwrap();
    source.start(broker(2)).unwrap();
    wait::until("the unclean election", TIMEOUT, || {
        Connection::open(&source.address(broker(2))?)?.elect_leader(1, "orders", 0)?;
        anyhow::ensure!(queries::partitions(&source.bootstrap(), "orders")?[0].leader == 2);
        Ok(())
    })
    .unwrap();
    write(&source, "orders", 50..55);
    source.start_all().unwrap();
    run(&source, "topic delete refunds").success();
    queries::create_topic(&source.bootstrap(), topic("refunds")).unwrap();
    write(&source, "refunds", 20..27);

    wait_for_output(&standby, "status", "orders-0: the source truncated its log");
    wait_for_output(
        &standby,
        "mirror status m",
        "refunds-0 stopped: the source deleted the topic and created it again",
    );
    standby.restart(broker(1)).unwrap();
    wait_for_output(&standby, "explain topic orders", "lost records below offset 8");
    wait::until_equal("the metric", TIMEOUT, 2.0, || {
        standby.metric(broker(1), "millrace_broker_mirror_problems")
    })
    .unwrap();
    run(&standby, "mirror promote m").expect_exit(1, "millrace mirror recopy m");

    run(&standby, "mirror recopy m --execute").expect_exit(1, "millrace topic delete refunds");
    run(&standby, "topic delete refunds").success();
    run(&standby, "mirror recopy m --execute").success();
    catch_up(&standby);
    assert_same(&source, &standby, "orders", 10);
    assert_same(&source, &standby, "refunds", 7);
}
