//! Elects and moves the leaders of diskless partitions. The ordinary election only takes their leaders away.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::{LeaderChange, PartitionChanged, Record};

use super::placement::{LeaderPlacer, can_lead};
use crate::command::Reply;
use crate::decision::{Atomicity, Decision};
use crate::directories::DirectoryAssigner;

/// Decides from the loads of two equally suitable brokers whether a partition moves from the first to the second.
type BalanceRule = fn((usize, usize), (usize, usize)) -> bool;

/// Each topic is spread first, because topics differ in traffic. The remainders then even out the totals.
const BALANCE_RULES: [BalanceRule; 2] = [
    |from, to| to.0 + 1 < from.0,
    |from, to| to.0 < from.0 && to.1 + 1 < from.1,
];

/// Elects successors in the same decision that takes leaders away, so that clients see no leaderless partition. After an
/// atomic decision, whose size is limited, [`place`] does that.
pub fn add_elections(image: &Image, decision: &mut Decision) {
    let deposes = |record: &Record| matches!(record, Record::PartitionChanged(it) if it.leader == Some(LeaderChange::Nobody) && image.is_diskless(it.partition.topic));
    if decision.atomicity == Atomicity::Splittable && decision.records.iter().any(deposes) {
        let mut after = image.clone();
        after
            .replay_all(&decision.records)
            .expect("records must replay on the image that they were decided on");
        decision.records.extend(place(&after, false).records);
    }
}

/// Elects leaders where there are none, and moves them away from unsuitable brokers. With `balances`, it also evens out
/// the number of leaders.
#[must_use]
pub fn place(image: &Image, balances: bool) -> Decision {
    let mut placer = LeaderPlacer::new(image);
    let mut moves = BTreeMap::new();
    let mut led = Vec::new();
    // A broker that follows the lost history may write to a WAL that the store does not show yet.
    let awaits_brokers = image.brokers_yet_to_rejoin().next().is_some();
    for id in image.diskless_partitions() {
        match image.partition(id).and_then(|state| valid_leader(image, state)) {
            Some(leader) => led.push((id, leader)),
            None if awaits_brokers && image.has_lost_wals(id) => {}
            None => moves.extend(placer.successor(id).map(|leader| (id, leader))),
        }
    }
    let never: [BalanceRule; 1] = [|_, _| false];
    for is_uneven in if balances { &BALANCE_RULES[..] } else { &never } {
        for (id, leader) in &mut led {
            let Some(other) = placer.alternative(id.topic, *leader) else {
                continue;
            };
            let [from, to] = [*leader, other].map(|candidate| {
                (
                    placer.penalty(id.topic, candidate),
                    placer.load(id.topic, candidate),
                )
            });
            if to.0 < from.0 || (to.0 == from.0 && is_uneven(from.1, to.1)) {
                placer.record_move(id.topic, Some(*leader), other);
                *leader = other;
                moves.insert(*id, other);
            }
        }
    }
    Decision {
        records: election_records(image, moves),
        ..Decision::new(Reply::Done)
            .splittable()
            .with_reason("placement of diskless leaders")
    }
}

/// The recovery from a rollback can add replicas.
fn valid_leader(image: &Image, state: &Partition) -> Option<BrokerId> {
    state
        .leader
        .filter(|leader| state.replicas.len() == 1 && can_lead(image, *leader))
}

pub(super) fn election_records(
    image: &Image,
    leaders: impl IntoIterator<Item = (PartitionId, BrokerId)>,
) -> Vec<Record> {
    let mut directories = DirectoryAssigner::new(image);
    let changes = leaders
        .into_iter()
        .filter_map(|(id, leader)| Some(election(id, image.partition(id)?, leader, &mut directories)));
    changes.map(Record::PartitionChanged).collect()
}

/// Returns the change that makes `leader` the only replica, in a new leader epoch.
pub(crate) fn election(
    id: PartitionId,
    before: &Partition,
    leader: BrokerId,
    directories: &mut DirectoryAssigner<'_>,
) -> PartitionChanged {
    let cleared = |members: &[BrokerId]| (!members.is_empty()).then(Vec::new);
    let is_moved = before.replicas != [leader];
    PartitionChanged {
        leader: Some(LeaderChange::To(leader)),
        isr: Some(vec![leader]),
        replicas: is_moved.then(|| vec![leader]),
        directories: is_moved.then(|| vec![directories.assign(leader)]),
        elr: cleared(&before.elr),
        adding_replicas: cleared(&before.adding_replicas),
        removing_replicas: cleared(&before.removing_replicas),
        ..PartitionChanged::new(id)
    }
}
