//! The goals of mode full, and their thresholds.

use controller_core::command::Command;
use ids::BrokerId;
use metadata::balancer::Goal;
use metadata::record::ConfigResource;

use super::cluster::Cluster;

fn skewed(mode: &str) -> Cluster {
    let mut cluster = Cluster::new(mode, "ab", &[&[1, 2][..]; 4]);
    cluster.write_rate = 100_000;
    cluster
}

#[test]
fn leaders_move_once_the_traffic_has_stayed_uneven_and_no_election_moves_them_back() {
    let mut cluster = skewed("full");
    cluster.run(4);
    cluster.assert_waits("if the traffic is still uneven");
    assert_eq!(cluster.led_by(2), 0);
    cluster.run(4);
    assert_eq!(cluster.led_by(2), 2);

    let balanced = cluster.fixture.image().topics.clone();
    cluster.fixture.call(Command::ElectPreferredLeaders).unwrap();
    cluster.run(30);
    assert_eq!(cluster.fixture.image().topics, balanced);
}

#[test]
fn each_of_these_settings_keeps_the_leaders_in_place() {
    for (key, value) in [
        ("balancer.mode", "repair"),
        ("balancer.interval.ms", "10000"),
        ("balancer.imbalance.percent", "100"),
        ("balancer.imbalance.min.bytes.per.second", "200000"),
    ] {
        let mut cluster = skewed("full");
        cluster.set(key, value);
        cluster.run(15);
        assert_eq!(cluster.led_by(2), 0, "{key}");
    }
}

#[test]
fn a_key_of_the_balancer_is_rejected_for_a_single_broker() {
    assert!(!skewed("off").set_on(ConfigResource::Broker(BrokerId(1)), "balancer.mode", "full"));
}

#[test]
fn a_preferred_leader_rack_outranks_even_traffic() {
    let mut cluster = skewed("full");
    assert!(cluster.set_on(
        ConfigResource::Topic("orders".to_owned()),
        "preferred.leader.rack",
        "b"
    ));
    cluster.run(30);
    assert_eq!(cluster.led_by(2), 4);
    cluster.assert_waits("broker 2 stays at 200% of the mean traffic");
}

#[test]
fn a_restart_pauses_the_filling_of_a_new_broker() {
    let mut cluster = Cluster::new("full", "----", &[&[1, 2, 3][..]; 4]);
    let mut heartbeat = cluster.fixture.heartbeat(BrokerId(3));
    heartbeat.want_shutdown = true;
    heartbeat.wants_restart_lease = true;
    cluster.fixture.advance(std::time::Duration::from_secs(3));
    cluster.fixture.send_heartbeat(heartbeat).unwrap();
    cluster.stop(3);
    cluster.run(10);
    cluster.assert_waits("until its restart lease expires");

    cluster.fixture.start(&[3]);
    cluster.catch_up(3);
    cluster.run(6);
    assert_eq!(cluster.moves().len(), 3, "{:?}", cluster.status());
}

#[test]
fn bytes_count_only_above_their_minimum() {
    let unmet_goals = |bytes_min| {
        let mut cluster = Cluster::new("full", "--", &[&[1]]);
        cluster.set("balancer.imbalance.min.bytes", bytes_min);
        cluster.run(2);
        Vec::from_iter(cluster.status().unmet_goals.iter().map(|unmet| unmet.goal))
    };
    assert_eq!(unmet_goals("50"), []);
    assert_eq!(unmet_goals("49"), [Goal::Storage]);
}

#[test]
fn a_disk_is_relieved_once_although_its_report_is_older_than_the_moves() {
    let mut cluster = Cluster::new("full", "--", &[&[1][..]; 7]);
    cluster.set("balancer.imbalance.percent", "100");
    cluster.run(2);
    assert_eq!(cluster.moves(), []);

    cluster.set("balancer.disk.limit.percent", "60");
    cluster.run(3);
    assert_eq!(cluster.moves(), [(1, 2); 2]);

    cluster.sends_reports = false;
    cluster.catch_up(2);
    cluster.run(1);
    assert_eq!((cluster.moves(), cluster.status().waits.len()), (vec![], 0));
}

#[test]
fn after_a_failover_storage_moves_wait_until_the_traffic_is_known() {
    let mut cluster = Cluster::new("advise", "--", &[&[1], &[1], &[1], &[1], &[1], &[2], &[2]]);
    cluster.run(10);
    cluster.fixture.lose_leadership();
    cluster.fixture.become_leader();
    cluster.set("balancer.mode", "full");
    cluster.run(4);
    cluster.assert_waits("until the traffic is known");
    cluster.run(4);
    assert_eq!(cluster.moves(), [(1, 2)]);
}
