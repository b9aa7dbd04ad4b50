//! Smoke tests of the controller quorum.

use harness::orders::{brokers, start_with_topic};
use harness::session::{numbers, run, run_with_input, wait_for_values};
use harness::{TIMEOUT, queries, quorum};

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
