//! Compares the restart rule with a brute-force search, which tries every combination of the events that the cluster
//! must survive.

use std::collections::BTreeSet;

use controller_core::command::VoterHealth;
use controller_core::restart::safety::{BrokerRestart, quorum_objection};
use ids::{BrokerId, ControllerId, DirectoryId, PartitionId, PartitionIndex};
use metadata::image::Partition;
use metadata::record::{PartitionCreated, Record};
use proptest::prelude::*;

use crate::fixture::{Fixture, settings};
use crate::rollback::{create, first_partition, state};

/// A set of the nodes 0 to 5, with one bit each. Node 0 requests the lease.
type Nodes = u8;
const ALL: Nodes = 0b11_1111;
const REQUESTER: Nodes = 1;

fn ids<T, C: FromIterator<T>>(nodes: Nodes, id: fn(i32) -> T) -> C {
    (0..6).filter(|bit| nodes >> bit & 1 == 1).map(id).collect()
}

/// Returns true if `needed` members survive whichever of the `doubtful` nodes are lost with the requester.
fn survives(members: Nodes, doubtful: Nodes, needed: u32) -> bool {
    (0..=ALL)
        .filter(|lost| lost & !doubtful == 0)
        .all(|lost| needed <= (members & !lost & !REQUESTER).count_ones())
}

/// Returns true if the members fall short of a goal, and some other state of the same nodes would come closer to it.
fn waiting_helps(all: Nodes, members: Nodes, doubtful: Nodes, goal: u32) -> bool {
    (1..=goal).any(|needed| {
        !survives(members, doubtful, needed) && (0..=ALL).any(|better| survives(better & all, 0, needed))
    })
}

proptest! {
    #[test]
    fn a_broker_is_blocked_exactly_where_waiting_helps(
        partitions in prop::collection::vec([0..=ALL, 0..=ALL, 0..=ALL, 0..=ALL, 0..=ALL], 1..20),
        doubtful in 0..=ALL,
        min_isr in 1..4_u32,
        margin in 0..3_u32,
    ) {
        check_partitions(&partitions, doubtful, min_isr, margin);
    }
}

fn check_partitions(partitions: &[[Nodes; 5]], doubtful: Nodes, min_isr: u32, margin: u32) {
    let mut cluster = Fixture::new(settings(&[]));
    cluster.start(&[10, 11, 12]);
    create(
        &mut cluster,
        "t",
        &[("min.insync.replicas", &min_isr.to_string())],
    );
    cluster.start(&[0, 1, 2, 3, 4, 5]);
    let mut image = cluster.image().clone();
    let (mut blocking, mut never_safe) = (BTreeSet::new(), BTreeSet::new());
    for (index, &[isr, lagging, one, other, third]) in
        (1..).zip(partitions.iter().filter(|partition| partition[0] != 0))
    {
        let replicas = isr | lagging;
        let removing = replicas & one & other;
        let adding = replicas & !removing & other & third;
        let elr = if isr.count_ones() < min_isr {
            replicas & !isr & one
        } else {
            0
        };
        let partition = PartitionId {
            index: PartitionIndex(index),
            ..first_partition(&image, "t")
        };
        let state = Partition {
            replicas: ids(replicas, BrokerId),
            directories: ids(replicas, |_| DirectoryId::UNASSIGNED),
            isr: ids(isr, BrokerId),
            elr: ids(elr, BrokerId),
            removing_replicas: ids(removing, BrokerId),
            adding_replicas: ids(adding, BrokerId),
            leader: ids::<_, Vec<_>>(isr, BrokerId).pop(),
            ..state(&cluster, "t").clone()
        };
        image
            .replay(&Record::PartitionCreated(PartitionCreated { partition, state }))
            .unwrap();
        if (isr | elr) & REQUESTER != 0 {
            let target = replicas & !removing;
            let original = replicas & !adding;
            let needs = |nodes: Nodes| waiting_helps(nodes, isr & nodes, doubtful, min_isr + margin);
            let gains_a_spare = original.count_ones() <= min_isr && min_isr < target.count_ones();
            let is_blocked = elr & REQUESTER != 0 || (needs(target) && (needs(original) || gains_a_spare));
            blocking.extend(is_blocked.then_some(partition));
            let has_spare = |nodes| survives(nodes, 0, min_isr.min(original.count_ones()));
            let can_be_safe = has_spare(target) && (has_spare(original) || gains_a_spare);
            never_safe.extend((!can_be_safe).then_some(partition));
        }
    }
    let restart = BrokerRestart {
        broker: BrokerId(0),
        staying: ids(!doubtful, BrokerId),
        unusable: [].into(),
        margin: margin as usize,
    };
    let impact = restart.impact(&image);
    assert_eq!((impact.blocking, impact.never_safe), (blocking, never_safe));
}

#[test]
fn a_voter_is_blocked_exactly_where_waiting_helps() {
    for voters in [0b1, 0b11, 0b111, 0b1111, 0b1_1111] {
        for (available, holders) in (0..=voters).flat_map(|one| (0..=voters).map(move |other| (one, other))) {
            let quorum = VoterHealth {
                voters: ids(voters, ControllerId),
                available: ids(available, ControllerId),
                is_changing: false,
            };
            let objection = quorum_objection(&quorum, ControllerId(0), |id| holders >> id.0 & 1 == 1);
            assert_eq!(
                objection.is_some(),
                waiting_helps(voters, available, holders, voters.count_ones() / 2 + 1),
                "{quorum:?} {holders:b}"
            );
        }
    }
}
