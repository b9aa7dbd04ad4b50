//! The placement of leaders, the topic and broker keys, and the feature level.

use tests::cluster::broker;
use tests::diskless::{diskless_topic, led_by};
use tests::fixtures::diskless::{assert_rejected, leader, write};
use tests::fixtures::tiered::{self, TIMEOUT};
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::brokers;
use tests::tiered::partition::reassign;
use tests::{queries, wait};

use crate::tiered::fixture::assert_reads;

#[test]
fn leaders_follow_a_new_broker_a_reassignment_maintenance_and_the_rack_key() {
    let mut tiered = tiered::on_directory(brokers(2));
    let first = tiered.cluster.address(broker(1)).unwrap();
    let second_leads = |count: usize| {
        wait::until_equal("the partitions of broker 2", TIMEOUT, count, || {
            Ok(led_by(&first, "orders", broker(2))?.len())
        })
    };
    tiered.cluster.terminate(broker(2)).unwrap();
    tiered.cluster.wipe(broker(2)).unwrap();
    queries::create_topic(&first, diskless_topic("orders", 4)).unwrap();
    write(&first, 0..10);

    tiered
        .cluster
        .configure(broker(2), &[("broker.rack", "east")])
        .unwrap();
    tiered.cluster.start_all().unwrap();
    second_leads(2).unwrap();
    write(&first, 10..20);

    let other = 3 - leader(&tiered).0.0.cast_signed();
    reassign(&first, "orders", &[other]).unwrap();
    write(&first, 20..30);

    tiered.cli.run("broker maintenance on 2").unwrap();
    second_leads(0).unwrap();
    write(&first, 30..40);
    tiered.cli.run("broker maintenance off 2").unwrap();
    second_leads(2).unwrap();

    tiered::set_topic_key(&tiered, "orders", "diskless.leader.rack", "east");
    second_leads(4).unwrap();
    assert_reads(&tiered, "orders", 0..40);
}

#[test]
fn three_kinds_of_topic_coexist_and_an_ephemeral_broker_hosts_only_diskless_ones() {
    let mut tiered = tiered::on_directory(brokers(2));
    tiered.cluster.terminate(broker(2)).unwrap();
    tiered
        .cluster
        .configure(broker(2), &[("log.dirs.ephemeral", "true")])
        .unwrap();
    tiered.cluster.start_all().unwrap();

    queries::create_topic(&tiered.bootstrap, NewTopic::new("classic", 4, 1)).unwrap();
    tiered::create(&tiered, "history", 1, &[1]);
    queries::create_topic(
        &tiered.bootstrap,
        diskless_topic("orders", 1).assigned(&[(0, &[2, 1])]),
    )
    .unwrap();
    tiered::write(&tiered, ("classic", 0), 0..20);
    tiered::write_remote(&tiered, ("history", 0), 0..20);
    write(&tiered.bootstrap, 0..20);

    for topic in ["classic", "history", "orders"] {
        assert_reads(&tiered, topic, 0..20);
    }
    assert_eq!(led_by(&tiered.bootstrap, "classic", broker(1)).unwrap().len(), 4);
    assert_eq!(
        queries::partitions(&tiered.bootstrap, "orders").unwrap()[0].replicas,
        [2]
    );
    assert_rejected(&tiered, NewTopic::new("wide", 1, 2), "ephemeral");
    assert_rejected(&tiered, tiered::small_segments("pinned", 1, &[2]), "ephemeral");
    assert_rejected(
        &tiered,
        diskless_topic("both", 1).with("remote.storage.enable", "true"),
        "diskless",
    );
    for change in ["orders diskless.enable=false", "classic diskless.enable=true"] {
        tiered
            .cli
            .expect_exit(&format!("config set topic:{change}"), 1, &["cannot be changed"])
            .unwrap();
    }
}
