//! AlterReplicaLogDirs: replicas of this broker are to lie in other log directories. The answer does not wait for the copy.
//!
//! Must not: ask the disk on a network worker.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use ids::{PartitionId, PartitionIndex};
use metadata::access::Operation;
use metadata::image::Image;
use partition_log::LogDir;
use wire::ErrorCode;
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};

use crate::handlers::call::{Call, Refusable};
use crate::node::Node;
use crate::storage::hosted::NotHere;
use crate::{errors, mover};

/// Answers the request.
pub async fn answer(call: Call, request: AlterReplicaLogDirsRequest) -> AlterReplicaLogDirsResponse {
    if !call.may_on_cluster(Operation::Alter) {
        return each(&request, |_, _, _| ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let (node, image, asked) = (Arc::clone(&call.node), Arc::clone(&call.image), request.clone());
    let answered = tokio::task::spawn_blocking(move || {
        each(&asked, |topic, partition, path| {
            let accepted = accept(&node, &image, topic, partition, Path::new(path));
            accepted.err().unwrap_or(ErrorCode::NONE)
        })
    });
    (answered.await).unwrap_or_else(|_| each(&request, |_, _, _| errors::CRASHED))
}

fn accept(node: &Node, image: &Image, topic: &str, partition: i32, path: &Path) -> Result<(), ErrorCode> {
    let to = node.dirs.at(path).ok_or(ErrorCode::LOG_DIR_NOT_FOUND)?;
    if node.dirs.has_failed(to) {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    if node.cordoned(image).contains(&to) {
        return Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
    }
    let index = PartitionIndex(partition);
    let id = image.topic_by_name(topic).map(|topic| PartitionId {
        topic: topic.id,
        index,
    });
    let found = id.and_then(|id| Some((id, image.partition(id)?)));
    let (id, state) = found.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let hosted = node
        .partitions
        .find(id, state, node.id)
        .map_err(|why| match why {
            NotHere::Unopened => ErrorCode::KAFKA_STORAGE_ERROR,
            NotHere::Unknown => {
                node.moves.wish_for_later(id, to);
                ErrorCode::REPLICA_NOT_AVAILABLE
            }
        })?;
    if node.dirs.has_failed(hosted.dir()) {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    if !LogDir::fits_future_suffix(&hosted.name) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    mover::accept(node, &hosted, to).map_err(|fault| {
        node.dirs
            .report(to, "a log cannot be moved", &hosted.name, &fault);
        errors::of_fault(&fault)
    })
}

/// One answer for each partition; of several wishes for one the last counts.
fn each(
    request: &AlterReplicaLogDirsRequest,
    outcome: impl Fn(&str, i32, &str) -> ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let mut wishes: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let partitions = topic
                .partitions
                .iter()
                .map(|partition| (*partition, dir.path.as_str()));
            wishes.entry(&topic.name).or_default().extend(partitions);
        }
    }
    let results = wishes.into_iter().map(|(topic, partitions)| {
        let partitions = partitions
            .into_iter()
            .map(|(partition, path)| AlterReplicaLogDirPartitionResult {
                partition_index: partition,
                error_code: outcome(topic, partition, path),
            });
        AlterReplicaLogDirTopicResult {
            topic_name: topic.to_owned(),
            partitions: partitions.collect(),
        }
    });
    AlterReplicaLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

impl Refusable for AlterReplicaLogDirsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<AlterReplicaLogDirsResponse> {
        Some(each(self, |_, _, _| code))
    }
}
