//! Smoke tests of leader failover.

use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, numbers, wait_for_values};

#[test]
fn a_producer_loses_and_duplicates_nothing_when_its_leader_is_killed() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    let topic = NewTopic::new("orders", -1, -1).assigned(&[(0, &[1, 2, 3])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    let mut producer = RunningCommand::spawn(&cluster.bootstrap(), "produce orders");
    producer.write_stdin(numbers(0..100));
    wait_for_values(&cluster, &numbers(0..100));

    producer.write_stdin(numbers(100..5_000));
    cluster.kill(broker(1)).unwrap();
    producer.write_stdin(numbers(5_000..6_000));

    producer.finish().success();
    wait_for_values(&cluster, &numbers(0..6_000));
}
