//! Commands that query several brokers, while the broker with the lowest ID is unresponsive but not fenced.

use tests::cluster::broker;
use tests::fixtures::session::{brokers, run, run_with_input};
use tests::queries;
use tests::raw::requests::NewTopic;

#[test]
fn commands_use_the_brokers_that_respond() {
    let builder = brokers(2)
        .set("offsets.topic.num.partitions", 2)
        .set("offsets.topic.replication.factor", 1)
        .set("broker.session.timeout.ms", 600_000);
    let mut cluster = builder.start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("t", 1, 2)).unwrap();
    run_with_input(&cluster, "produce t", "1\n").success();
    // These names hash to different partitions.
    let groups = ["a", "b"].map(|group| {
        run(
            &cluster,
            &format!("group reset-offsets {group} --topic t --to-earliest --execute"),
        )
        .success();
        (
            group,
            queries::coordinator(&cluster.bootstrap(), group).unwrap().0,
        )
    });
    cluster.pause(broker(1)).unwrap();

    let listed = run(&cluster, "group list").expect_exit(1, "incomplete: broker 1");
    let dry_run = run(&cluster, "config set topic:t retention.ms=1000 --dry-run").success();

    let listed: Vec<&str> = listed.lines().skip(1).map(|line| &line[..1]).collect();
    let reachable = groups.iter().find(|(_, coordinator)| *coordinator == 2).unwrap();
    assert_eq!(listed, [reachable.0]);
    assert!(dry_run.contains("1 change would be accepted"), "{dry_run}");
    cluster.kill(broker(1)).unwrap();
}
