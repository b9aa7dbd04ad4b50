//! `consume` while brokers restart, hang, or no longer have the requested offsets.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::broker;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, brokers, cluster_with_records, numbers, run, run_with_input};
use harness::{queries, wait};

#[test]
fn a_member_outlives_the_restart_of_every_broker_and_reads_each_record_once() {
    for count in [1, 3] {
        let mut cluster = brokers(count).start().unwrap();
        queries::create_topic(
            &cluster.bootstrap(),
            NewTopic::new("t", 1, count.try_into().unwrap()),
        )
        .unwrap();
        let line = format!(
            "consume t --group g --from-beginning --timeout 90 --max-messages {}",
            10 * (count + 1)
        );
        let mut member = RunningCommand::spawn(&cluster.address(broker(1)).unwrap(), &line);
        for round in 0..=count {
            if round > 0 {
                cluster.terminate(broker(round)).unwrap();
                cluster.start_all().unwrap();
            }
            let records = numbers(10 * round..10 * round + 10);
            run_with_input(&cluster, "produce t", &records).success();
            assert_eq!(member.lines(10), records);
        }
        member.finish().success();
        let group = run(&cluster, "group describe g").success();
        assert!(
            group.contains("0 members") && group.contains("lag 0") && group.contains("committed"),
            "{group}"
        );
    }
}

/// The hung leader is also the command's bootstrap broker.
#[test]
fn hung_leader_blocks_neither_other_partitions_nor_the_timeout() {
    let mut cluster = brokers(2)
        .set("broker.session.timeout.ms", 600_000)
        .start()
        .unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).assigned(&[(0, &[1]), (1, &[2])]),
    )
    .unwrap();
    let [hanging, other] = [1, 2].map(|id| cluster.address(broker(id)).unwrap());
    let mut member = RunningCommand::spawn(&hanging, "consume t --group g --from-beginning --timeout 10");
    let mut writer = RunningCommand::spawn(&other, "produce t --partition 1");
    writer.write_stdin("first\n");
    assert_eq!(member.lines(1), "first\n");
    cluster.pause(broker(1)).unwrap();

    let mut late = RunningCommand::spawn(
        &other,
        "consume t --from-beginning --max-messages 21 --timeout 10",
    );
    assert_eq!(late.lines(1), "first\n");
    for number in 0..20 {
        writer.write_stdin(numbers(number..number + 1));
        assert_eq!(late.lines(1), member.lines(1));
    }
    late.finish().success();
    member
        .finish()
        .expect_exit(1, "no record received for 10 s; 21 records read");
}

/// Regression: with `consume | less`, the time spent printing one response made the other leader look unresponsive.
#[test]
fn a_slow_output_is_not_blamed_on_a_leader() {
    let cluster = brokers(2).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).assigned(&[(0, &[1]), (1, &[2])]),
    )
    .unwrap();
    // Each partition fills a whole response.
    let large = ("x".repeat(600_000) + "\n").repeat(4);
    for partition in [0, 1] {
        run_with_input(&cluster, &format!("produce t --partition {partition}"), &large).success();
    }
    let mut reader = RunningCommand::spawn(&cluster.bootstrap(), "consume t --from-beginning --exit-at-end");
    for _ in 0..5 {
        reader.lines(1);
        wait::sleep(Duration::from_secs(2));
    }
    let output = reader.finish().err;
    assert!(
        !output.contains("is not responding") && output.contains("8 records read"),
        "{output}"
    );
}

#[test]
fn recreated_topic_is_read_from_the_beginning() {
    let cluster = cluster_with_records(&[30_000]);
    // More than a pipe holds, so the blocked reader sends no request while the topic is missing.
    let mut reader = RunningCommand::spawn(
        &cluster.bootstrap(),
        "consume t --from-beginning --max-messages 30001 --timeout 60",
    );
    reader.lines(1);
    run(&cluster, "topic delete t").success();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("t", 1, 1)).unwrap();
    run_with_input(&cluster, "produce t", "new\n").success();
    assert!(
        reader
            .finish()
            .expect_exit(0, "t was deleted and recreated")
            .ends_with("29999\nnew\n")
    );
}

#[test]
fn corrupt_batch_blocks_only_the_records_after_it() {
    let mut cluster = cluster_with_records(&[10, 10]);
    run_with_input(&cluster, "produce t --partition 0", "damaged\n").success();
    cluster.terminate(broker(1)).unwrap();
    let log = cluster
        .data_dir(broker(1))
        .unwrap()
        .join("t-0/00000000000000000000.log");
    let batches = wire::batch::Batches::new(std::fs::read(&log).unwrap().into());
    let mut batches: Vec<_> = batches.map(|batch| batch.unwrap().bytes.to_vec()).collect();
    // The length of the record. A broker does not serve a batch with a wrong checksum.
    let mut last = batches.pop().unwrap();
    last[wire::batch::HEADER_SIZE] ^= 1;
    batches.push(harness::raw::batch::with_length_and_crc(last));
    std::fs::write(&log, batches.concat()).unwrap();
    cluster.start_all().unwrap();
    run_with_input(&cluster, "produce t --partition 0", "behind\n").success();

    let line = "consume t --group g --from-beginning --exit-at-end";
    assert_eq!(
        run(&cluster, line)
            .expect_exit(1, "t-0 is corrupt at offset 10")
            .lines()
            .count(),
        20
    );
    assert_eq!(
        run(&cluster, line).expect_exit(1, "t-0 is corrupt at offset 10"),
        ""
    );
    assert_eq!(
        run(&cluster, "consume t --partition 0 --offset 11 --exit-at-end").success(),
        "behind\n"
    );
}

#[test]
fn offset_past_the_end_is_reported_and_never_committed() {
    let cluster = cluster_with_records(&[37, 5]);
    for how in ["--timeout 60", "--exit-at-end", "--group g --timeout 60"] {
        assert_eq!(
            run(&cluster, &format!("consume t --offset 5000 {how}"))
                .expect_exit(1, "offset 5000 is out of range (the end offset is 37)"),
            ""
        );
    }
    assert_eq!(
        run(&cluster, "consume t --group g --from-beginning --exit-at-end")
            .success()
            .lines()
            .count(),
        42
    );
    assert_eq!(
        run(&cluster, "consume t --offset 35 --exit-at-end").expect_exit(0, "t-1: offset 35 is out of range"),
        numbers(35..37)
    );
}

#[test]
fn consumer_at_a_deleted_offset_resumes_at_the_log_start_and_warns() {
    let cluster = cluster_with_records(&[100]);
    run(&cluster, "consume t --group g --from-beginning --max-messages 17").success();
    assert_eq!(
        queries::leader(&cluster.bootstrap(), "t", 0)
            .unwrap()
            .delete_records("t", 0, 60)
            .unwrap(),
        (0, 60)
    );
    for how in ["--group g", "--offset 17"] {
        let read = run(
            &cluster,
            &format!("consume t {how} --max-messages 40 --timeout 60"),
        );
        assert_eq!(
            read.expect_exit(0, "t-0: 43 records skipped: offsets 17 to 59 have been deleted"),
            numbers(60..100)
        );
    }
}
