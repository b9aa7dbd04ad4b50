//! Records that are too large, and leaders that hang or change.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, brokers, numbers, run, run_with_input};

#[test]
fn only_an_oversized_record_is_rejected_with_its_size_and_the_limit() {
    let cluster = brokers(1).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", 1, 1).with("max.message.bytes", "1000"),
    )
    .unwrap();
    let small = numbers(0..5000);
    run_with_input(&cluster, "produce t --compression lz4", &small).success();
    let rejected = run_with_input(
        &cluster,
        "produce t",
        format!("{small}{}\nbehind\n", "x".repeat(2000)),
    );
    rejected.expect_exit(
        1,
        "MESSAGE_TOO_LARGE: line 5001 has 2000 bytes (2070 bytes as a batch), but max.message.bytes is 1000;",
    );
    assert_eq!(
        run(&cluster, "consume t --from-beginning --exit-at-end").success(),
        small.repeat(2)
    );
}

/// A connection times out after 40 s, later than both commands' timeouts.
#[test]
fn produce_and_consume_switch_from_a_hung_leader_to_the_new_one() {
    let mut cluster = brokers(2).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).assigned(&[(0, &[1, 2])]),
    )
    .unwrap();
    let hanging = cluster.address(broker(1)).unwrap();
    let mut writer = RunningCommand::spawn(&hanging, "produce t --timeout 38");
    let mut reader = RunningCommand::spawn(
        &hanging,
        "consume t --from-beginning --max-messages 2 --timeout 38",
    );
    writer.write_stdin("first\n");
    assert_eq!(reader.lines(1), "first\n");
    cluster.pause(broker(1)).unwrap();
    writer.write_stdin("second\n");
    writer.finish().success();
    assert_eq!(reader.finish().success(), "second\n");
}
