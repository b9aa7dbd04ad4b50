//! Elects and moves the leaders of diskless partitions. The ordinary election only takes their leaders away.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::diskless::handover_records;
use metadata::image::{Image, Partition};
use metadata::record::{LeaderChange, PartitionChanged, Record};
use metadata::wal::Handover;
use planner::diskless::{LeaderPlacer, can_lead, plan};

use super::handovers;
use crate::command::Reply;
use crate::decision::{Atomicity, Decision};
use crate::directories::DirectoryAssigner;

/// The reason of a batch that ends handovers before they have finished.
pub const HANDOVER_TIMED_OUT: &str = "a handover of diskless partitions timed out";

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
    let moves = plan(image, balances);
    let mut changes = BTreeMap::new();
    let mut elections = Vec::new();
    for (id, to) in &moves {
        let running = image.wal.running_handover(*id);
        match handovers::request(image, *id, *to) {
            Some(_) if running.is_some_and(|handover| handover.to == *to) => {}
            Some(handover) => {
                changes.insert(*id, Some(handover));
            }
            None => elections.push((*id, *to)),
        }
    }
    for id in image.wal.handovers.keys() {
        if image.wal.running_handover(*id).is_some() && !moves.contains_key(id) {
            changes.insert(*id, None);
        }
    }
    let mut records = handover_records(changes);
    records.extend(election_records(image, elections));
    let without_successor = image.diskless_partitions().filter(|id| !moves.contains_key(id));
    records.extend(without_successor.filter_map(|id| depose_if_shutting_down(image, id)));
    decision(records, "placement of diskless leaders")
}

/// Ends handovers that have taken too long. The partitions move anyway, unless that would only even out the load: the new
/// leader may be unable to read them.
#[must_use]
pub fn expire_handovers(image: &Image, partitions: &[PartitionId]) -> Decision {
    let placer = LeaderPlacer::new(image);
    let mut cancelled = Vec::new();
    let mut elections = Vec::new();
    for id in partitions.iter().copied() {
        let Some(Handover {
            to, is_reassignment, ..
        }) = image.wal.running_handover(id)
        else {
            continue;
        };
        let leader = image.partition(id).and_then(|state| state.leader);
        let is_better = || {
            leader
                .filter(|leader| can_lead(image, *leader))
                .is_none_or(|leader| placer.is_more_suitable(id.topic, leader, to))
        };
        if can_lead(image, to) && (is_reassignment || is_better()) {
            elections.push((id, to));
        } else {
            cancelled.push((id, None));
        }
    }
    let mut records = handover_records(cancelled);
    records.extend(election_records(image, elections));
    decision(records, HANDOVER_TIMED_OUT)
}

fn decision(records: Vec<Record>, reason: &'static str) -> Decision {
    Decision::with_records(records, Reply::Done)
        .splittable()
        .with_reason(reason)
}

/// A broker in controlled shutdown keeps its partitions only to hand them over.
fn depose_if_shutting_down(image: &Image, id: PartitionId) -> Option<Record> {
    let leader = image.brokers.get(&image.partition(id)?.leader?)?;
    leader.in_controlled_shutdown.then(|| {
        Record::PartitionChanged(PartitionChanged {
            leader: Some(LeaderChange::Nobody),
            isr: Some(Vec::new()),
            ..PartitionChanged::new(id)
        })
    })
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
