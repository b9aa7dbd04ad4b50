//! `consume` while brokers go, hang, or no longer have what is asked for.

use std::time::Duration;

use tests::cluster::broker;
use tests::raw::requests::NewTopic;
use tests::{ask, wait};

use super::session::{Running, brokers, fed, holding, numbers, run};

#[test]
fn a_member_outlives_the_restart_of_every_broker_and_reads_each_record_once() {
    for count in [1, 3] {
        let mut cluster = brokers(count).start().unwrap();
        ask::create(
            &cluster.bootstrap(),
            NewTopic::new("t", 1, count.try_into().unwrap()),
        )
        .unwrap();
        let line = format!(
            "consume t --group g --from-beginning --timeout 90 --max-messages {}",
            10 * (count + 1)
        );
        let mut member = Running::begin(&cluster.address(broker(1)).unwrap(), &line);
        for round in 0..=count {
            if 0 < round {
                cluster.term(broker(round)).unwrap();
                cluster.start_all().unwrap();
            }
            let records = numbers(10 * round..10 * round + 10);
            fed(&cluster, "produce t", &records).done();
            assert_eq!(member.lines(10), records);
        }
        member.end().done();
        let group = run(&cluster, "group describe g").done();
        assert!(
            group.contains("0 members") && group.contains("lag 0") && group.contains("committed"),
            "{group}"
        );
    }
}

/// The leader that hangs is also the broker that the command asks for everything else.
#[test]
fn a_leader_that_hangs_holds_up_no_other_and_no_timeout() {
    let mut cluster = brokers(2)
        .set("broker.session.timeout.ms", 600_000)
        .start()
        .unwrap();
    ask::create(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).on(&[(0, &[1]), (1, &[2])]),
    )
    .unwrap();
    let [hanging, other] = [1, 2].map(|id| cluster.address(broker(id)).unwrap());
    let mut member = Running::begin(&hanging, "consume t --group g --from-beginning --timeout 10");
    let mut writer = Running::begin(&other, "produce t --partition 1");
    writer.feed("first\n");
    assert_eq!(member.lines(1), "first\n");
    cluster.stop(broker(1)).unwrap();

    let mut late = Running::begin(
        &other,
        "consume t --from-beginning --max-messages 21 --timeout 10",
    );
    assert_eq!(late.lines(1), "first\n");
    for number in 0..20 {
        writer.feed(numbers(number..number + 1));
        assert_eq!(late.lines(1), member.lines(1));
    }
    late.end().done();
    member.end().says(1, "no record for 10 s; 21 records read");
}

/// `consume | less`: the time in which one answer was printed counted as the silence of the other leader.
#[test]
fn a_slow_output_is_not_blamed_on_a_leader() {
    let cluster = brokers(2).start().unwrap();
    ask::create(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).on(&[(0, &[1]), (1, &[2])]),
    )
    .unwrap();
    // Each fills an answer.
    let large = ("x".repeat(600_000) + "\n").repeat(4);
    for partition in [0, 1] {
        fed(&cluster, &format!("produce t --partition {partition}"), &large).done();
    }
    let mut reader = Running::begin(&cluster.bootstrap(), "consume t --from-beginning --exit-at-end");
    for _ in 0..5 {
        reader.lines(1);
        wait::pass(Duration::from_secs(2));
    }
    let told = reader.end().err;
    assert!(
        !told.contains("is silent") && told.contains("8 records read"),
        "{told}"
    );
}

#[test]
fn a_topic_that_is_made_anew_is_read_from_its_beginning() {
    let cluster = holding(&[30_000]);
    // More than a pipe holds: the reader asks nothing while there is no topic.
    let mut reader = Running::begin(
        &cluster.bootstrap(),
        "consume t --from-beginning --max-messages 30001 --timeout 60",
    );
    reader.lines(1);
    run(&cluster, "topic delete t").done();
    ask::create(&cluster.bootstrap(), NewTopic::new("t", 1, 1)).unwrap();
    fed(&cluster, "produce t", "new\n").done();
    assert!(
        reader
            .end()
            .says(0, "t was deleted and made anew")
            .ends_with("29999\nnew\n")
    );
}

#[test]
fn a_damaged_batch_costs_only_what_is_behind_it() {
    let mut cluster = holding(&[10, 10]);
    fed(&cluster, "produce t --partition 0", "damaged\n").done();
    cluster.term(broker(1)).unwrap();
    let log = cluster
        .data(broker(1))
        .unwrap()
        .join("t-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&log).unwrap();
    *bytes.iter_mut().nth_back(3).unwrap() ^= 1;
    std::fs::write(&log, bytes).unwrap();
    cluster.start_all().unwrap();
    fed(&cluster, "produce t --partition 0", "behind\n").done();

    let line = "consume t --group g --from-beginning --exit-at-end";
    assert_eq!(
        run(&cluster, line)
            .says(1, "t-0 is damaged at offset 10")
            .lines()
            .count(),
        20
    );
    assert_eq!(run(&cluster, line).says(1, "t-0 is damaged at offset 10"), "");
    assert_eq!(
        run(&cluster, "consume t --partition 0 --offset 11 --exit-at-end").done(),
        "behind\n"
    );
}

#[test]
fn an_offset_past_the_end_is_told_and_never_committed() {
    let cluster = holding(&[37, 5]);
    for how in ["--timeout 60", "--exit-at-end", "--group g --timeout 60"] {
        assert_eq!(
            run(&cluster, &format!("consume t --offset 5000 {how}"))
                .says(1, "no offset 5000, the end is at 37"),
            ""
        );
    }
    assert_eq!(
        run(&cluster, "consume t --group g --from-beginning --exit-at-end")
            .done()
            .lines()
            .count(),
        42
    );
    assert_eq!(
        run(&cluster, "consume t --offset 35 --exit-at-end").says(0, "t-1: there is no offset 35"),
        numbers(35..37)
    );
}

#[test]
fn a_group_whose_place_is_deleted_goes_on_at_the_oldest_record_and_says_so() {
    let cluster = holding(&[100]);
    run(&cluster, "consume t --group g --from-beginning --max-messages 17").done();
    assert_eq!(
        ask::leader(&cluster.bootstrap(), "t", 0)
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
            read.says(0, "t-0: 43 records skipped: offsets 17 to 59 are deleted"),
            numbers(60..100)
        );
    }
}
