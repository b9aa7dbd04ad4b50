//! DescribeLogDirs: this broker's log directories and the sizes of their logs (D-1).
//!
//! This module must not access the disk on a network thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::cleaning::UncleanableLogs;
use broker_partitions::dirs::{DirIndex, LogDirStatus};
use broker_partitions::moves::LogMove;
use broker_partitions::partition_handle::PartitionHandle;
use broker_requests::context::RequestContext;
use ids::Moment;
use local_log::RetentionLimits;
use metadata::security::Operation;
use remote_log::TopicPolicy;
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};

use crate::admin_apis::local::Local;

/// How long a dry run of retention waits for the object store.
const MANIFEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The requested partitions; `None` means all.
type RequestedPartitions = Option<BTreeMap<String, BTreeSet<i32>>>;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    if !ctx.authorize_cluster(Operation::Describe) {
        return error_response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    task::run_blocking(move || describe(&ctx, &request)).await
}

fn describe(ctx: &RequestContext, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let statuses = ctx.node.dirs.statuses();
    let cordoned = ctx.node.cordoned_dirs(&ctx.image);
    let requested = requested_partitions(request);
    let tried = proposed_retention(request);
    let now = ctx.node.clock.wall();
    let mut by_dir: BTreeMap<DirIndex, BTreeMap<String, Vec<DescribeLogDirsPartition>>> = BTreeMap::new();
    let moves = ctx.node.moves.all();
    let deadline = ctx.node.now().after(MANIFEST_TIMEOUT);
    for handle in ctx.node.partitions.all() {
        let topic = &handle.name.topic;
        let partition = handle.name.partition;
        let is_requested = |requested: &BTreeMap<String, BTreeSet<i32>>| {
            requested
                .get(topic)
                .is_some_and(|partitions| partitions.contains(&partition))
        };
        if requested.as_ref().is_none_or(is_requested) {
            let dir = handle.dir();
            let log_move = moves.get(&handle.id).filter(|log_move| log_move.to != dir);
            let mut log = describe_entry(&handle, &ctx.node.uncleanable);
            let mut expiring = tried.and_then(|limits| handle.log.expiring_bytes(limits, now).ok());
            if ctx.image.is_tiered(handle.id.topic) {
                describe_remote_log(ctx, &handle, &mut log);
                if let Some(limits) = tried
                    && handle.is_leader()
                {
                    let remote = expiring_remote_bytes(ctx, &handle, limits, log.uncopied_size, deadline);
                    expiring = expiring.zip(remote).map(|(local, remote)| local + remote);
                }
            }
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
    (request.retention_ms.max(request.retention_bytes) >= -1).then(|| RetentionLimits {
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

fn describe_remote_log(ctx: &RequestContext, handle: &PartitionHandle, log: &mut DescribeLogDirsPartition) {
    let remote = ctx.image.remote.log(handle.id);
    log.remote_size = remote.size_bytes.cast_signed();
    log.uncopied_size = handle
        .log
        .tail(remote.end)
        .map_or(-1, |tail| tail.size_bytes.cast_signed());
    log.local_start_offset = handle.log.local_start().0;
    log.remote_end_offset = remote.end.0;
}

/// Returns the bytes that these limits would delete from the object store now. Only the leader reports them.
fn expiring_remote_bytes(
    ctx: &RequestContext,
    handle: &Arc<PartitionHandle>,
    limits: RetentionLimits,
    uncopied_size: i64,
    deadline: Moment,
) -> Option<u64> {
    let node = &ctx.node;
    let uncopied_bytes = uncopied_size.try_into().ok()?;
    let policy = TopicPolicy {
        retention: limits.ms.map(Duration::from_millis),
        retention_bytes: limits.bytes,
        ..TopicPolicy::default()
    };
    let lookup = ctx.storage.tiered_log(handle).wait_for(|reader| {
        reader.expiry(
            policy,
            handle.log.bounds().log_start,
            uncopied_bytes,
            node.clock.wall().0,
        )
    });
    let expiry =
        tokio::runtime::Handle::current().block_on(task::timeout(deadline.since(node.now()), lookup));
    Some(expiry.ok()?.ok()?.expired_bytes)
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
        usable_bytes: bytes(space.usable_bytes()),
        ..Default::default()
    }
}

fn error_response(code: ErrorCode) -> DescribeLogDirsResponse {
    DescribeLogDirsResponse {
        error_code: code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeLogDirsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeLogDirsResponse> {
        Some(error_response(code))
    }
}
