//! Starts the copy of single partitions again.
//!
//! The partition gets a new leader epoch and keeps its ISR. Every replica deletes the log of the earlier epochs before it
//! takes a role in a later one, so no replica has to confirm the deletion.

use std::collections::BTreeSet;

use ids::{BrokerId, LeaderEpoch, MetadataOffset, PartitionId, PartitionIndex};
use metadata::diskless::release_records;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::mirror::{Mirror, MirrorChange, MirrorState, RECOPY_PARTITIONS_MAX, Recopy};
use metadata::record::{LeaderChange, PartitionChanged, Record};
use metadata::remote_log::RemoteLog;
use metadata::tiering::pointer_records;

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::features::gate;
use crate::refusal::Refusal;

/// The broker has checked that the source still has these partitions.
pub(super) fn recopy(
    context: &DecisionContext<'_>,
    name: &str,
    mirror: &Mirror,
    partitions: &[(String, i32)],
) -> Result<Decision, Refusal> {
    let image = context.image;
    gate::require_levels(image, &[RequiredLevel::FOR_MIRROR_HISTORY])?;
    if mirror.state != MirrorState::Running {
        let state = mirror.state.name();
        return Err(Refusal::InvalidRequest(format!(
            "mirror {name} is {state}, so it would copy nothing"
        )));
    }
    if partitions.len() > RECOPY_PARTITIONS_MAX {
        return Err(Refusal::InvalidRequest(format!(
            "one request may name at most {RECOPY_PARTITIONS_MAX} partitions"
        )));
    }
    let mut records = Vec::new();
    let mut pointers = Vec::new();
    for (topic, index) in BTreeSet::from_iter(partitions) {
        let (id, leader, last_epoch) = find_leader(image, name, topic, *index)?;
        let recopy = Recopy {
            leader_epoch: LeaderEpoch(last_epoch.0 + 1),
            started_ms: context.wall_time_ms,
        };
        records.push(Record::MirrorChanged(
            name.to_owned(),
            MirrorChange::PartitionRecopied(id, recopy),
        ));
        records.push(Record::PartitionChanged(PartitionChanged {
            leader: Some(LeaderChange::To(leader)),
            ..PartitionChanged::new(id)
        }));
        if image.is_tiered(id.topic) {
            pointers.push((id, Some(empty_pointer(image, recopy))));
        }
    }
    // The new leader epochs close WALs, which must be released too.
    let after_elections = MetadataOffset(image.next_offset.0 + i64::try_from(records.len()).unwrap_or(0));
    let diskless = pointers.iter().filter(|(id, _)| image.is_diskless(id.topic));
    records.extend(release_records(diskless.map(|(id, _)| (*id, after_elections))));
    records.extend(pointer_records(pointers));
    Ok(Decision::with_records(records, Reply::Done)
        .with_reason(format!("mirror {name} copies partitions again")))
}

fn find_leader(
    image: &Image,
    name: &str,
    topic: &str,
    index: i32,
) -> Result<(PartitionId, BrokerId, LeaderEpoch), Refusal> {
    let unknown = || Refusal::InvalidRequest(format!("mirror {name} has no partition {topic}-{index}"));
    let id = PartitionId {
        topic: image.topic_by_name(topic).ok_or_else(unknown)?.id,
        index: PartitionIndex(index),
    };
    if image
        .mirrors
        .owner_of(id.topic)
        .is_none_or(|(owner, _)| owner != name)
    {
        return Err(unknown());
    }
    let state = image.partition(id).ok_or_else(unknown)?;
    let leader = state.leader.ok_or_else(|| {
        Refusal::InvalidRequest(format!(
            "{topic}-{index} has no leader; `millrace status` shows why"
        ))
    })?;
    Ok((id, leader, state.leader_epoch))
}

/// The new version rejects the commits in flight. The epoch keeps a takeover from using older records of a WAL.
fn empty_pointer(image: &Image, recopy: Recopy) -> RemoteLog {
    RemoteLog {
        version: image.next_offset,
        last_epoch: Some(recopy.leader_epoch),
        ..RemoteLog::default()
    }
}
