//! DescribeLogDirs: this broker's log directories and the sizes of their logs (D-1).
//!
//! This module must not access the disk on a network thread.

use std::collections::{BTreeMap, BTreeSet};

use metadata::security::Operation;
use partition_log::RetentionLimits;
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};

use crate::errors;
use crate::handlers::context::RequestContext;
use crate::storage::cleaning::UncleanableLogs;
use crate::storage::dirs::{DirIndex, LogDirStatus};
use crate::storage::moves::LogMove;
use crate::storage::partition_handle::PartitionHandle;

/// The requested partitions; `None` means all.
type RequestedPartitions = Option<BTreeMap<String, BTreeSet<i32>>>;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    if !ctx.authorize_cluster(Operation::Describe) {
        return error_response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let joined = tokio::task::spawn_blocking(move || describe(&ctx, &request)).await;
    joined.unwrap_or_else(|_| error_response(errors::HANDLER_PANICKED))
}

fn describe(ctx: &RequestContext, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let (statuses, cordoned) = (ctx.node.dirs.statuses(), ctx.node.cordoned_dirs(&ctx.image));
    let (requested, tried, now) = (
        requested_partitions(request),
        proposed_retention(request),
        ctx.node.clock.wall(),
    );
    let mut by_dir: BTreeMap<DirIndex, BTreeMap<String, Vec<DescribeLogDirsPartition>>> = BTreeMap::new();
    let moves = ctx.node.moves.all();
    for handle in ctx.node.partitions.all() {
        let (topic, partition) = (&handle.name.topic, handle.name.partition);
        let is_requested = |requested: &BTreeMap<String, BTreeSet<i32>>| {
            requested
                .get(topic)
                .is_some_and(|partitions| partitions.contains(&partition))
        };
        if requested.as_ref().is_none_or(is_requested) {
            let dir = handle.dir();
            let log_move = moves.get(&handle.id).filter(|log_move| log_move.to != dir);
            let mut log = describe_entry(&handle, &ctx.node.uncleanable);
            let expiring = tried.and_then(|limits| handle.log.expiring_bytes(limits, now).ok());
            log.expiring_bytes = expiring.and_then(|bytes| bytes.try_into().ok()).unwrap_or(-1);
            let logs = [(dir, log)].into_iter();
            for (dir, log) in
                logs.chain(log_move.map(|log_move| (log_move.to, describe_future_log(&handle, log_move))))
            {
                by_dir
                    .entry(dir)
                    .or_default()
                    .entry(topic.clone())
                    .or_default()
                    .push(log);
            }
        }
    }
    let results = statuses.into_iter().map(|(dir, status)| DescribeLogDirsResult {
        is_cordoned: cordoned.contains(&dir),
        ..to_result(status, by_dir.remove(&dir).unwrap_or_default())
    });
    DescribeLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn requested_partitions(request: &DescribeLogDirsRequest) -> RequestedPartitions {
    let topics = request.topics.as_ref()?;
    let mut requested: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
    for topic in topics {
        requested
            .entry(topic.topic.clone())
            .or_default()
            .extend(topic.partitions.iter().copied());
    }
    Some(requested)
}

fn proposed_retention(request: &DescribeLogDirsRequest) -> Option<RetentionLimits> {
    (-1 <= request.retention_ms.max(request.retention_bytes)).then(|| RetentionLimits {
        bytes: request.retention_bytes.try_into().ok(),
        ms: request.retention_ms.try_into().ok(),
    })
}

fn describe_entry(handle: &PartitionHandle, uncleanable: &UncleanableLogs) -> DescribeLogDirsPartition {
    let bounds = handle.log.bounds();
    DescribeLogDirsPartition {
        partition_index: handle.name.partition,
        partition_size: i64::try_from(handle.log.size_bytes()).unwrap_or(i64::MAX),
        offset_lag: (bounds.high_watermark.0 - bounds.log_end.0).max(0),
        is_future_key: false,
        uncleanable: uncleanable
            .lock()
            .get(&handle.id)
            .map(|log| log.reason.to_string()),
        ..Default::default()
    }
}

fn describe_future_log(handle: &PartitionHandle, log_move: &LogMove) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition {
        partition_index: handle.name.partition,
        partition_size: i64::try_from(log_move.progress.size_bytes).unwrap_or(i64::MAX),
        offset_lag: (handle.log.bounds().log_end.0 - log_move.progress.upto.0).max(0),
        is_future_key: true,
        ..Default::default()
    }
}

fn to_result(
    status: LogDirStatus,
    topics: BTreeMap<String, Vec<DescribeLogDirsPartition>>,
) -> DescribeLogDirsResult {
    let log_dir = status.path.display().to_string();
    let Some(space) = status.space else {
        return DescribeLogDirsResult {
            error_code: ErrorCode::KAFKA_STORAGE_ERROR,
            log_dir,
            ..Default::default()
        };
    };
    let bytes = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
    let topics = topics.into_iter().map(|(name, mut partitions)| {
        partitions.sort_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic { name, partitions }
    });
    DescribeLogDirsResult {
        log_dir,
        topics: topics.collect(),
        total_bytes: bytes(space.total_bytes),
        usable_bytes: bytes(space.free_bytes),
        ..Default::default()
    }
}

fn error_response(code: ErrorCode) -> DescribeLogDirsResponse {
    DescribeLogDirsResponse {
        error_code: code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext> for DescribeLogDirsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeLogDirsResponse> {
        Some(error_response(code))
    }
}
