//! Sources that are lost, truncate a log, or create a topic again.

use tests::cluster::broker;
use tests::fixtures::mirrors::{TIMEOUT, builder, catch_up, create_mirror, wait_for_output, write};
use tests::fixtures::session::run;
use tests::raw::Connection;
use tests::raw::requests::NewTopic;
use tests::{http_probe, queries, wait};

use super::fixture::assert_same;

#[test]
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
        let metrics = http_probe::scrape(&standby.metrics_address(broker(1))?)?;
        http_probe::value(&metrics.body, "millrace_broker_mirror_problems")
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
