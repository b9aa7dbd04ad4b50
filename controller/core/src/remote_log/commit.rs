//! Commits pointers to remote logs. A commit is a compare-and-set on the pointer's version, so a retry changes nothing.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionId};
use metadata::image::Image;
use metadata::record::{LeaderChange, PartitionChanged, Record};
use metadata::remote_log::{AttachedStore, COMMIT_CHANGES_MAX, RemoteChange, RemoteLog};
use metadata::tiering::pointer_records;
use metadata::wal::WalRequest;

use crate::command::Reply;
use crate::decision::{Decision, check_broker_epoch};
use crate::diskless::wal::WalCommit;
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Accepts or rejects each change on its own.
///
/// # Errors
/// The broker epoch is stale, or there are too many changes.
pub fn commit(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    changes: &[RemoteChange],
) -> Result<Decision, Refusal> {
    check_broker_epoch(image, broker, epoch)?;
    if changes.len() > COMMIT_CHANGES_MAX {
        return Err(Refusal::InvalidRequest(format!(
            "a commit may have at most {COMMIT_CHANGES_MAX} changes"
        )));
    }
    let mut logs = BTreeMap::new();
    let mut store = image.remote.store;
    let mut wal = WalCommit::default();
    let mut accept = |change: &RemoteChange| match *change {
        RemoteChange::Wal(WalRequest::Leader(id, epoch, _)) if !is_leader(image, id, broker, epoch) => false,
        RemoteChange::Wal(request) => wal.accept(image, broker, request),
        RemoteChange::Log {
            partition,
            leader_epoch,
            log,
        } => {
            let is_valid = is_leader(image, partition, broker, leader_epoch)
                && can_replace(image, partition, &log)
                && !logs.contains_key(&partition);
            if is_valid {
                let version = image.next_offset;
                logs.insert(partition, Some(RemoteLog { version, ..log }));
            }
            is_valid
        }
        RemoteChange::Store(new) => {
            let is_older = |old: AttachedStore| old.id == new.id && old.copied_offset < new.copied_offset;
            let is_valid = new.copied_offset <= image.next_offset && store.is_none_or(is_older);
            if is_valid {
                store = Some(new);
            }
            is_valid
        }
    };
    let reply = Reply::RemoteCommitted(changes.iter().map(&mut accept).collect());
    let new_packs = logs.values().filter_map(|log| Some(log.as_ref()?.packs?.oldest));
    let wal_records = wal.into_records(image, broker, new_packs);
    let mut records = pointer_records(logs);
    if store != image.remote.store {
        records.push(Record::ObjectStoreSet(store));
    }
    records.extend(wal_records);
    Ok(Decision::with_records(records, reply))
}

/// Replaces a pointer on behalf of an operator. The new leader epoch ends the leader's work on the old remote log, and
/// makes it compare its local log with the new one.
///
/// # Errors
/// The partition is not tiered, or its pointer has changed.
pub fn replace(image: &Image, partition: PartitionId, log: &RemoteLog) -> Result<Decision, Refusal> {
    let state = match image.partition(partition) {
        Some(state) if image.is_tiered(partition.topic) => state,
        _ => {
            return Err(Refusal::InvalidRequest(
                "the partition has no remote log".to_owned(),
            ));
        }
    };
    if !can_replace(image, partition, log) {
        return Err(Refusal::InvalidRequest(
            "the remote log has changed meanwhile; run the command again".to_owned(),
        ));
    }
    let version = image.next_offset;
    let mut records = pointer_records([(partition, Some(RemoteLog { version, ..*log }))]);
    if let Some(leader) = state.leader {
        records.push(Record::PartitionChanged(PartitionChanged {
            leader: Some(LeaderChange::To(leader)),
            ..PartitionChanged::new(partition)
        }));
    }
    Ok(Decision::with_records(records, Reply::Done).with_reason("an operator rebuilt the manifest"))
}

fn is_leader(image: &Image, partition: PartitionId, broker: BrokerId, epoch: LeaderEpoch) -> bool {
    image.partition(partition).is_some_and(|state| {
        (state.leader == Some(broker) && state.leader_epoch == epoch)
            || mutants::is_selected(Mutant::RemoteCommitIgnoresEpoch)
    })
}

fn can_replace(image: &Image, partition: PartitionId, log: &RemoteLog) -> bool {
    let is_current = image.remote.log(partition).version == log.version
        || mutants::is_selected(Mutant::RemoteCommitIgnoresVersion);
    let has_valid_packs = log.packs.is_none_or(|packs| {
        image.is_diskless(partition.topic)
            && (image.wal.pack_cutoff <= packs.oldest || mutants::is_selected(Mutant::PackCutoffIgnored))
    });
    let needs_manifest =
        log.start < log.end || (log.start == log.end && image.keeps_producers(partition.topic));
    is_current
        && has_valid_packs
        && (log.manifest.is_none() || (image.is_tiered(partition.topic) && needs_manifest))
}
