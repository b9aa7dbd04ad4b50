//! Restart leases while partitions move.

use super::cluster::Cluster;
use crate::restart::acquire;

const TOOL: Option<&str> = Some("a roll");

fn moving(min_isr: &str, original: &[i32], target: &[i32]) -> Cluster {
    let mut cluster = Cluster::new("advise", "----", &[original]);
    cluster.set_on_topic("min.insync.replicas", min_isr);
    cluster.reassign(0, Some(target));
    cluster
}

#[test]
fn a_move_blocks_no_restart_that_is_allowed_without_it() {
    for (min_isr, original, target) in [
        ("2", &[1, 2, 3][..], &[1, 2, 4][..]),
        ("1", &[1, 2], &[3, 4]),
        ("2", &[1, 2], &[1, 3]),
        ("1", &[1], &[2]),
    ] {
        for broker in 1..=4 {
            let denial = acquire(&mut moving(min_isr, original, target).fixture, broker, TOOL);
            assert_eq!(denial, None, "{original:?} to {target:?}");
        }
    }
}

#[test]
fn a_replica_that_is_being_added_lets_no_second_broker_restart() {
    let mut cluster = moving("2", &[1, 2, 3], &[1, 2, 4]);
    assert_eq!(acquire(&mut cluster.fixture, 1, TOOL), None);
    assert!(acquire(&mut cluster.fixture, 2, TOOL).is_some());
    assert!(acquire(&mut cluster.fixture, 3, TOOL).is_some());
}

#[test]
fn a_restart_waits_for_the_replica_that_makes_it_safe() {
    let mut cluster = moving("2", &[1, 2], &[1, 2, 3]);
    assert!(acquire(&mut cluster.fixture, 1, TOOL).is_some());
    cluster.catch_up(3);
    assert_eq!(acquire(&mut cluster.fixture, 1, TOOL), None);
}

#[test]
fn a_new_broker_is_not_filled_while_a_broker_waits_for_its_lease() {
    let mut cluster = Cluster::new("advise", "----", &[&[1, 2, 3][..]; 4]);
    cluster.set_on_topic("min.insync.replicas", "2");
    cluster.stop(3);
    cluster.fixture.start(&[3]);
    cluster.run(2);
    assert!(acquire(&mut cluster.fixture, 1, TOOL).is_some());
    cluster.catch_up(3);
    cluster.set("balancer.mode", "full");
    cluster.run(1);
    cluster.assert_waits("broker 1 waits for its restart lease");
}
