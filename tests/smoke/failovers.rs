//! A cluster keeps its records and its metadata when a leader is killed.

use tests::cluster::{Cluster, broker};
use tests::fixtures::session::{RunningCommand, numbers, run, run_with_input, wait_for_values};
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::{TIMEOUT, brokers, start_with_topic};
use tests::{queries, quorum};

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

#[test]
fn another_controller_takes_over_with_the_metadata_of_a_killed_one() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1).controllers(3)).unwrap();
    let killed = quorum::active(&cluster).unwrap();

    cluster.kill(killed).unwrap();

    assert_ne!(quorum::active(&cluster).unwrap(), killed);
    run(&cluster, "topic create payments --partitions 1").success();
    queries::wait_for_full_isr(&bootstrap, "payments", TIMEOUT).unwrap();
    run(&cluster, "topic create orders").expect_exit(1, "already exists");
    run_with_input(&cluster, "produce orders", numbers(0..10)).success();
    wait_for_values(&cluster, &numbers(0..10));
}
