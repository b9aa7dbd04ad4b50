//! Restart leases and maintenance mode, through the driver.

use std::time::Duration;

use controller_core::command::{
    AcquireRestartLease, AlterPartition, AlterPartitionEntry, Command, FeatureUpdate, Heartbeat, IsrMember,
    Reply, UpdateFeatures, UpgradeType, VoterHealth,
};
use controller_core::liveness::StreamEnd;
use ids::{BrokerId, ControllerId};
use metadata::restart::ClusterNode;

use crate::fixture::{Fixture, settings};
use crate::rollback::{create, first_partition, state};

const SECOND: Duration = Duration::from_secs(1);

/// Returns three brokers with the topic `orders`, which has three replicas.
fn cluster(min_isr: &str, keys: &[(&str, &str)]) -> Fixture {
    let mut cluster = Fixture::new(settings(keys));
    cluster.start(&[1, 2, 3]);
    create(&mut cluster, "orders", &[("min.insync.replicas", min_isr)]);
    cluster
}

fn denial(reply: Reply) -> Option<String> {
    match reply {
        Reply::LeaseDenied(denial) => Some(denial.reason),
        _ => None,
    }
}

/// Requests a lease, and returns the reason if it is denied. The controllers are 101 to 103.
pub fn acquire(cluster: &mut Fixture, id: i32, tool: Option<&str>) -> Option<String> {
    let voters = [101, 102, 103].map(ControllerId);
    let command = AcquireRestartLease {
        node: if id < 100 {
            ClusterNode::Broker(BrokerId(id))
        } else {
            ClusterNode::Controller(ControllerId(id))
        },
        tool: tool.map(str::to_owned),
        isr_margin: 0,
        quorum: VoterHealth {
            voters: voters.into(),
            available: voters.into(),
            is_changing: false,
        },
    };
    denial(cluster.call(Command::AcquireRestartLease(command)).unwrap())
}

fn shut_down(cluster: &mut Fixture, id: i32) -> Option<String> {
    let heartbeat = Heartbeat {
        want_shutdown: true,
        wants_restart_lease: true,
        ..cluster.heartbeat(BrokerId(id))
    };
    denial(cluster.send_heartbeat(heartbeat).unwrap())
}

fn expand_isr(cluster: &mut Fixture) {
    let current = state(cluster, "orders");
    let leader = current.leader.unwrap();
    let isr = current.replicas.iter().map(|id| IsrMember {
        broker: *id,
        epoch: Some(cluster.brokers[id].epoch),
    });
    let entry = AlterPartitionEntry {
        partition: first_partition(cluster.image(), "orders"),
        leader_epoch: current.leader_epoch,
        partition_epoch: current.epoch,
        isr: isr.collect(),
        recovery: current.recovery,
    };
    cluster
        .call(Command::AlterPartition(AlterPartition {
            broker: leader,
            epoch: cluster.brokers[&leader].epoch,
            partitions: vec![entry],
        }))
        .unwrap();
}

fn holders(cluster: &Fixture) -> usize {
    cluster.image().restarts.leases.len()
}

#[test]
fn a_second_shutdown_waits_until_the_first_broker_is_back_in_the_isr() {
    let mut cluster = cluster("2", &[]);
    assert_eq!(shut_down(&mut cluster, 1), None);
    assert_eq!(
        shut_down(&mut cluster, 2).unwrap(),
        "orders-0 would have too few in-sync replicas without broker 1; broker 1 holds a restart lease for a graceful shutdown"
    );
    cluster.close(BrokerId(1), StreamEnd::Goodbye);
    cluster.start(&[1]);
    cluster.advance(SECOND);
    assert_eq!(holders(&cluster), 1);
    assert!(shut_down(&mut cluster, 2).is_some());
    expand_isr(&mut cluster);
    cluster.advance(SECOND);
    assert_eq!(holders(&cluster), 0);
    assert_eq!(shut_down(&mut cluster, 2), None);
}

#[test]
fn a_broker_whose_replica_is_unusable_may_restart_during_another_restart() {
    let mut cluster = cluster("2", &[]);
    assert_eq!(acquire(&mut cluster, 1, Some("ann")), None);
    assert!(acquire(&mut cluster, 2, Some("bob")).is_some());

    let heartbeat = Heartbeat {
        unusable_replicas: [first_partition(cluster.image(), "orders")].into(),
        ..cluster.heartbeat(BrokerId(2))
    };
    cluster.send_heartbeat(heartbeat).unwrap();

    assert_eq!(acquire(&mut cluster, 2, Some("bob")), None);
}

#[test]
fn an_eligible_replica_may_restart_if_its_partition_has_no_leader() {
    let mut cluster = cluster("2", &[]);
    let fence = |cluster: &mut Fixture, id| {
        let heartbeat = Heartbeat {
            want_fence: true,
            ..cluster.heartbeat(BrokerId(id))
        };
        cluster.send_heartbeat(heartbeat).unwrap();
    };
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    assert_eq!(state(&cluster, "orders").elr, [BrokerId(2)]);
    assert!(acquire(&mut cluster, 1, Some("ann")).is_some());

    fence(&mut cluster, 1);

    assert_eq!(acquire(&mut cluster, 1, Some("ann")), None);
}

#[test]
fn a_holder_counts_as_gone_and_belongs_to_one_tool() {
    let mut cluster = cluster("2", &[]);
    assert_eq!(acquire(&mut cluster, 1, Some("ann")), None);
    cluster.advance(SECOND);
    assert!(
        acquire(&mut cluster, 2, Some("ann"))
            .unwrap()
            .ends_with("broker 1 holds a restart lease for ann")
    );
    assert_eq!(
        acquire(&mut cluster, 1, Some("bob")).unwrap(),
        "it is already restarting for ann"
    );
    for (tool, remaining) in [("bob", 1), ("ann", 0)] {
        cluster
            .call(Command::ReleaseRestartLease {
                node: ClusterNode::Broker(BrokerId(1)),
                tool: Some(tool.to_owned()),
            })
            .unwrap();
        assert_eq!(holders(&cluster), remaining);
    }
}

#[test]
fn a_holder_waits_if_another_broker_lost_its_connection_after_the_grant() {
    let mut cluster = cluster("2", &[]);
    assert_eq!(acquire(&mut cluster, 1, Some("ann")), None);
    cluster.close(BrokerId(3), StreamEnd::Broken);
    assert!(shut_down(&mut cluster, 1).unwrap().ends_with("without broker 3"));
}

#[test]
fn all_brokers_stop_together_unless_a_tool_is_restarting_one() {
    for has_tool in [false, true] {
        let mut cluster = cluster("2", &[]);
        if has_tool {
            acquire(&mut cluster, 1, Some("ann"));
        }
        assert_eq!(
            [1, 2, 3, 2].map(|id| shut_down(&mut cluster, id).is_some()),
            [false, true, has_tool, has_tool]
        );
    }
}

#[test]
fn a_second_controller_waits_until_all_want_to_stop() {
    let mut cluster = cluster("2", &[]);
    assert_eq!(acquire(&mut cluster, 101, None), None);
    assert!(
        acquire(&mut cluster, 102, None)
            .unwrap()
            .starts_with("only 1 of 3 voters would be available; controller 101 holds")
    );
    assert_eq!(acquire(&mut cluster, 103, None), None);
}

#[test]
fn the_margin_raises_the_requirement_up_to_the_other_replicas() {
    for (margin, second_waits) in [("0", false), ("1", true), ("9", true)] {
        let mut cluster = cluster("1", &[("restart.lease.isr.margin", margin)]);
        assert_eq!(
            [1, 2].map(|id| shut_down(&mut cluster, id).is_some()),
            [false, second_waits]
        );
    }
}

#[test]
fn a_failover_only_delays_the_expiry() {
    let mut cluster = cluster("2", &[("restart.lease.timeout.ms", "5000")]);
    acquire(&mut cluster, 1, Some("ann"));
    cluster.advance(4 * SECOND);
    cluster.become_leader();
    cluster.advance(4 * SECOND);
    assert_eq!(holders(&cluster), 1);
    cluster.advance(2 * SECOND);
    assert_eq!(holders(&cluster), 0);
}

#[test]
fn a_downgrade_releases_the_leases_and_shutdowns_no_longer_wait() {
    let mut cluster = cluster("2", &[]);
    shut_down(&mut cluster, 1);
    let updates = vec![FeatureUpdate {
        name: "millrace.version".to_owned(),
        level: 3,
        kind: Some(UpgradeType::SafeDowngrade),
    }];
    cluster
        .call(Command::UpdateFeatures(UpdateFeatures {
            unresponsive: [].into(),
            updates,
            validate_only: false,
            controllers: [].into(),
        }))
        .unwrap();
    assert_eq!(shut_down(&mut cluster, 2), None);
    assert_eq!(holders(&cluster), 0);
}

#[test]
fn a_broker_in_maintenance_leads_only_as_the_last_resort() {
    let mut cluster = cluster("1", &[]);
    let replicas = state(&cluster, "orders").replicas.clone();
    let leader_after = |cluster: &mut Fixture, command| {
        cluster.call(command).unwrap();
        state(cluster, "orders").leader.unwrap()
    };
    let set = |is_on| Command::SetMaintenance {
        broker: replicas[0],
        is_on,
    };
    assert_eq!(leader_after(&mut cluster, set(true)), replicas[1]);
    assert_eq!(leader_after(&mut cluster, set(false)), replicas[0]);
    leader_after(&mut cluster, set(true));
    assert_eq!(
        leader_after(&mut cluster, Command::ElectPreferredLeaders),
        replicas[1]
    );
    assert_eq!(
        leader_after(&mut cluster, Command::UnregisterBroker(replicas[1])),
        replicas[2]
    );
    assert_eq!(
        leader_after(&mut cluster, Command::UnregisterBroker(replicas[2])),
        replicas[0]
    );
    cluster.start(&[replicas[1].0, replicas[2].0]);
    expand_isr(&mut cluster);
    cluster.advance(SECOND);
    assert_eq!(state(&cluster, "orders").leader, Some(replicas[1]));
}
