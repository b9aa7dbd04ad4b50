//! Commands that query several brokers, while the broker with the lowest ID is unresponsive but not fenced.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, brokers, run, run_with_input};
use serde_json::Value;

use super::fixture;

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
    fixture::create_topic(&cluster, "stuck", &[1]);
    fixture::create_topic(&cluster, "well", &[2]);
    for (group, _) in groups {
        run(
            &cluster,
            &format!("group reset-offsets {group} -t stuck --to-earliest --execute"),
        )
        .success();
    }
    cluster.pause(broker(1)).unwrap();

    let mut others = ["topic describe stuck well --json", "broker list --json"]
        .map(|line| RunningCommand::spawn(&cluster.bootstrap(), line));
    let listed = run(&cluster, "group list").expect_exit(1, "incomplete: broker 1");
    let dry_run = run(&cluster, "config set topic:t retention.ms=1000 --dry-run").success();

    let [topics, nodes] = others
        .each_mut()
        .map(|command| serde_json::from_str::<Value>(&command.finish().success()).unwrap());
    for field in ["log_end", "bytes"] {
        assert_eq!(topics[0]["partitions"][0][field], Value::Null);
        assert_eq!(topics[1]["partitions"][0][field], 0);
    }
    assert_eq!([&nodes[0]["state"], &nodes[1]["state"]], ["unresponsive", "up"]);
    assert!(listed.contains("unknown"), "{listed}");
    let listed: Vec<&str> = listed.lines().skip(1).map(|line| &line[..1]).collect();
    let reachable = groups.iter().find(|(_, coordinator)| *coordinator == 2).unwrap();
    assert_eq!(listed, [reachable.0]);
    assert!(dry_run.contains("1 change would be accepted"), "{dry_run}");
    cluster.kill(broker(1)).unwrap();
}
