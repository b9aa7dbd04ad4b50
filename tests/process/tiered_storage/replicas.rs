//! Replicas that start without the history: wiped followers, reassignments, log moves and unclean elections.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::cluster::broker;
use harness::orders::{ORDERS, brokers};
use harness::raw::code;
use harness::tiered::partition::{OffsetSpec, reassign, wait_for_offset};
use harness::tiered::{TieredCluster, orphans, tiered_topic};
use harness::{TIMEOUT, queries, wait};
use wire::messages::AlterReplicaLogDirsRequest;
use wire::messages::alter_replica_log_dirs::{AlterReplicaLogDir, AlterReplicaLogDirTopic};

use super::fixture::{
    batch, create, first_local_segment, on_directory, produce, set_topic_key, write, write_remote,
};
use super::reader::assert_reads;

/// Wipes the follower of a log whose local part starts at 60 and whose remote part ends at 150, and makes it the
/// leader. Returns the offset at which its log restarted.
fn wipe_the_follower_and_elect_it(mut tiered: TieredCluster) -> i64 {
    create(&tiered, "orders", 1, &[1, 2]);
    let (id, epoch) = queries::producer_id(&tiered.cluster.address(broker(1)).unwrap()).unwrap();
    let idempotent = |offset, sequence| batch(offset).with_producer(id, epoch, sequence);
    assert_eq!(produce(&tiered, ORDERS, &idempotent(0, 0)), (code::NONE, 0));
    assert_eq!(produce(&tiered, ORDERS, &idempotent(10, 10)), (code::NONE, 10));
    tiered.cluster.terminate(broker(1)).unwrap();
    write_remote(&tiered, ORDERS, 20..60);
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 60..160);
    wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::LatestTiered, 149).unwrap();

    tiered.cluster.wipe(broker(1)).unwrap();
    tiered.cluster.start_all().unwrap();
    queries::wait_for_full_isr(&tiered.bootstrap, "orders", TIMEOUT).unwrap();
    tiered.cluster.terminate(broker(2)).unwrap();

    let mut leader = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    assert_eq!(
        leader.offset_for_leader_epoch("orders", 0, -1, 0).unwrap(),
        (code::NONE, 0, 20)
    );
    assert_eq!(
        produce(&tiered, ORDERS, &idempotent(10, 10)),
        (code::NONE, 10),
        "a duplicate"
    );
    assert_eq!(
        produce(&tiered, ORDERS, &idempotent(160, 30)).0,
        code::OUT_OF_ORDER_SEQUENCE_NUMBER
    );
    assert_eq!(produce(&tiered, ORDERS, &idempotent(160, 20)), (code::NONE, 160));
    assert_reads(&tiered, "orders", 0..170);
    first_local_segment(&tiered.cluster.data_dir(broker(1)).unwrap()).unwrap()
}

#[test]
fn a_wiped_follower_copies_the_local_log_and_leads_with_all_producers_and_epochs() {
    assert_eq!(wipe_the_follower_and_elect_it(on_directory(brokers(2))), 60);
}

#[test]
fn a_wiped_follower_can_start_at_the_end_of_the_remote_log() {
    let builder = brokers(2).set("follower.fetch.last.tiered.offset.enable", true);
    assert_eq!(wipe_the_follower_and_elect_it(on_directory(builder)), 150);
}

#[test]
fn a_reassignment_and_a_move_between_log_directories_copy_only_local_records() {
    let tiered = on_directory(brokers(2).directories(2));
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..60);
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 60..80);

    reassign(&tiered.bootstrap, "orders", &[2]).unwrap();
    assert_reads(&tiered, "orders", 0..80);
    let mut dirs = tiered.cluster.directories(broker(2)).unwrap();
    dirs.sort_by_key(|dir| dir.join("orders-0").exists());
    let (target, source) = (&dirs[0], &dirs[1]);
    assert_eq!(first_local_segment(source).unwrap(), 60);

    let topics = vec![AlterReplicaLogDirTopic {
        name: "orders".to_owned(),
        partitions: vec![0],
    }];
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: target.display().to_string(),
            topics,
        }],
    };
    queries::leader(&tiered.bootstrap, "orders", 0)
        .unwrap()
        .call(2, &request)
        .unwrap();
    wait::until_equal("the moved log", TIMEOUT, 60, || first_local_segment(target)).unwrap();
    assert_reads(&tiered, "orders", 0..80);

    set_topic_key(&tiered, "orders", "local.retention.ms", "1");
    write_remote(&tiered, ORDERS, 80..100);
    assert_reads(&tiered, "orders", 0..100);
}

/// Stops the only running broker, and elects the other, which is not in the ISR.
fn fail_over_uncleanly(tiered: &mut TieredCluster, from: u32, to: u32) {
    tiered.cluster.terminate(broker(from)).unwrap();
    tiered.cluster.start(broker(to)).unwrap();
    tiered.cluster.wait_until_serving().unwrap();
    for topic in ["short", "diverged"] {
        let recover = format!("partition recover {topic}-0 --execute");
        wait::until(&recover, TIMEOUT, || tiered.cli.run(&recover)).unwrap();
    }
}

#[test]
fn the_committed_remote_log_wins_an_unclean_election() {
    let mut tiered = on_directory(brokers(2));
    let topics = ["short", "diverged"];
    for topic in topics {
        queries::create_topic(&tiered.bootstrap, tiered_topic(topic, 1, &[1, 2])).unwrap();
        write(&tiered, (topic, 0), 0..10);
    }
    tiered.cluster.terminate(broker(1)).unwrap();
    for offset in [10, 20, 30, 40] {
        assert_eq!(
            produce(&tiered, ("diverged", 0), &batch(9_000)),
            (code::NONE, offset)
        );
    }
    fail_over_uncleanly(&mut tiered, 2, 1);
    for topic in topics {
        set_topic_key(&tiered, topic, "local.retention.ms", "1");
        write_remote(&tiered, (topic, 0), 10..30);
    }

    fail_over_uncleanly(&mut tiered, 1, 2);

    tiered.cluster.start_all().unwrap();
    for topic in topics {
        write_remote(&tiered, (topic, 0), 30..40);
        assert_reads(&tiered, topic, 0..40);
        queries::wait_for_full_isr(&tiered.bootstrap, topic, TIMEOUT).unwrap();
    }
    orphans::wait_for_none(&tiered).unwrap();
}
