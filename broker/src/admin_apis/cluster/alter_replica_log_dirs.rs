//! AlterReplicaLogDirs: moves this broker's replicas to other log directories. The response does not wait for the copy.
//!
//! This module must not access the disk on a network thread.

use std::collections::BTreeMap;
use std::path::Path;

use broker_log_maintenance::log_mover;
use broker_partitions::error_codes;
use broker_partitions::partition_handle::PartitionUnavailable;
use broker_requests::context::RequestContext;
use broker_state::Node;
use ids::{PartitionId, PartitionIndex};
use local_log::LogDir;
use metadata::image::Image;
use metadata::security::Operation;
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};

use crate::admin_apis::local::Local;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: AlterReplicaLogDirsRequest) -> AlterReplicaLogDirsResponse {
    if !ctx.authorize_cluster(Operation::Alter) {
        return build_response(&request, |_, _, _| ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let start_moves = move || {
        build_response(&request, |topic, partition, path| {
            let accepted = start_move(&ctx.node, &ctx.image, topic, partition, Path::new(path));
            accepted.err().unwrap_or(ErrorCode::NONE)
        })
    };
    task::run_blocking(start_moves).await
}

fn start_move(node: &Node, image: &Image, topic: &str, partition: i32, path: &Path) -> Result<(), ErrorCode> {
    let to = node.dirs.find_by_path(path).ok_or(ErrorCode::LOG_DIR_NOT_FOUND)?;
    if node.dirs.is_offline(to) {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    if node.cordoned_dirs(image).contains(&to) {
        return Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
    }
    let index = PartitionIndex(partition);
    let id = image.topic_by_name(topic).map(|topic| PartitionId {
        topic: topic.id,
        index,
    });
    let found = id.and_then(|id| Some((id, image.partition(id)?)));
    let (id, state) = found.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let handle = node
        .partitions
        .find(id, state, node.id)
        .map_err(|reason| match reason {
            PartitionUnavailable::LogOffline => ErrorCode::KAFKA_STORAGE_ERROR,
            PartitionUnavailable::NotHosted => {
                node.moves.defer(id, to);
                ErrorCode::REPLICA_NOT_AVAILABLE
            }
        })?;
    if node.dirs.is_offline(handle.dir()) {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    if !LogDir::fits_future_suffix(&handle.name) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    log_mover::start_move(node, &handle, to).map_err(|fault| {
        node.dirs
            .report_fault(to, "cannot move a log", &handle.name, &fault);
        error_codes::code_for_fault(&fault)
    })
}

/// Builds one result per partition. If a partition is listed more than once, the last entry applies.
fn build_response(
    request: &AlterReplicaLogDirsRequest,
    outcome: impl Fn(&str, i32, &str) -> ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let mut assignments: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let partitions = topic
                .partitions
                .iter()
                .map(|partition| (*partition, dir.path.as_str()));
            assignments.entry(&topic.name).or_default().extend(partitions);
        }
    }
    let results = assignments.into_iter().map(|(topic, partitions)| {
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

impl ErrorResponse<RequestContext, Local> for AlterReplicaLogDirsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<AlterReplicaLogDirsResponse> {
        Some(build_response(self, |_, _, _| code))
    }
}
