//! The cleanups and the moves between log directories that make no progress on this broker, for `millrace status`.
//!
//! Uncleanable logs, full or offline log directories and the problems of tiered storage have their own reports, and must
//! not be repeated here.

use std::cmp::Reverse;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::stalled_work::Work;
use broker_remote_log::RemoteStorage;
use broker_state::Node;
use grpc::v1::Stall;
use ids::{Moment, PartitionId, PartitionIndex, TopicId};
use metadata::image::Image;
use remote_log::StalledDeletion;
use remote_log::keys::{METADATA, PACKS, TOPICS};

/// A rule of the bucket affects every partition, and a few examples show that.
const LISTED_MAX: usize = 100;

/// By this time, the removal of a file has been retried.
const REMOVAL_STALLED_AFTER: Duration = Duration::from_secs(12);

/// Returns the stalls, the longest first.
pub fn describe(node: &Node, remote: Option<&RemoteStorage>) -> Vec<Stall> {
    let mut stalls = Vec::from_iter(removal_stall(node));
    if let Some(remote) = remote {
        let image = &node.published.load().image;
        let deletions = remote.client.stalled_deletions.lock();
        let listed = deletions.list(node.now());
        stalls.extend(listed.map(|deletion| deletion_stall(node, image, &remote.url, deletion)));
    }
    node.partitions
        .for_each(|handle| add_replica_stalls(node, handle, &mut stalls));
    stalls.sort_by_key(|stall| Reverse(stall.duration_ms));
    stalls.truncate(LISTED_MAX);
    stalls
}

fn stalled_since(node: &Node, since: Moment) -> Stall {
    Stall {
        brokers: vec![node.id.0],
        duration_ms: node.now().since(since).as_millis() as u64,
        ..Stall::default()
    }
}

fn removal_stall(node: &Node) -> Option<Stall> {
    let failed = node.dirs.failed_removals();
    let oldest = failed.values().min_by_key(|removal| removal.since)?;
    if node.now().since(oldest.since) < REMOVAL_STALLED_AFTER {
        return None;
    }
    let others = match failed.len() - 1 {
        0 => String::new(),
        count => format!(", and {count} more"),
    };
    Some(Stall {
        work: format!("the removal of deleted files on broker {}", node.id),
        cause: format!("{}{others}", oldest.cause),
        next_step: "allow the broker's user to remove that path, or remove it yourself".to_owned(),
        ..stalled_since(node, oldest.since)
    })
}

fn deletion_stall(node: &Node, image: &Image, url: &str, deletion: &StalledDeletion) -> Stall {
    let key = &deletion.object.key;
    let reason = &deletion.object.reason;
    let (failure, next_step) = reason
        .split_once("; ")
        .unwrap_or((reason, "check the store's health and logs"));
    let partition = partition_of(key).filter(|id| image.partition(*id).is_some());
    let objects = match partition {
        Some(id) => format!("remote segments of {}", image.partition_name(id)),
        None if key.starts_with(TOPICS) => "a deleted topic's objects".to_owned(),
        None if key.starts_with(METADATA) => "old metadata copies".to_owned(),
        None if key.starts_with(PACKS) => "unused packs".to_owned(),
        None => "flushed write-ahead logs".to_owned(),
    };
    Stall {
        work: format!("the deletion of {objects}"),
        topic: partition.map(|id| image.topics[&id.topic].name.clone()),
        partition: partition.map_or(0, |id| id.index.0),
        cause: format!("{}/{key} cannot be deleted: {failure}", url.trim_end_matches('/')),
        next_step: next_step.to_owned(),
        ..stalled_since(node, deletion.since)
    }
}

fn partition_of(key: &str) -> Option<PartitionId> {
    let mut folders = key.strip_prefix(TOPICS)?.split('/');
    Some(PartitionId {
        topic: TopicId(folders.next()?.parse().ok()?),
        index: PartitionIndex(folders.next()?.parse().ok()?),
    })
}

fn add_replica_stalls(node: &Node, handle: &PartitionHandle, stalls: &mut Vec<Stall>) {
    let name = &handle.name;
    for (work, failures) in handle.stalled.list() {
        let work = match work {
            _ if handle.snapshot.load().view.serving == ServingState::Offline => continue,
            Work::DirectoryMove if node.moves.destination(handle.id).is_none() => continue,
            Work::DirectoryMove => format!(
                "the move of {name} to another log directory of broker {}",
                node.id
            ),
            Work::MissingRecords => format!("the repair of {name} on broker {}", node.id),
            Work::Retention => format!("the retention of {name} on broker {}", node.id),
            Work::DisklessCompaction => format!("the compaction of {name} on broker {}", node.id),
        };
        stalls.push(Stall {
            work,
            topic: Some(name.topic.to_string()),
            partition: name.partition,
            cause: failures.cause,
            next_step: failures.next_step,
            ..stalled_since(node, failures.since)
        });
    }
}
