//! DescribeLogDirs: this broker's directories, and the sizes of the logs in them (D-1).
//!
//! Must not: ask the disk on a network worker.

use std::collections::{BTreeMap, BTreeSet};

use metadata::access::Operation;
use partition_log::RetentionLimits;
use wire::ErrorCode;
use wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};

use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::storage::cleaning::Uncleanables;
use crate::storage::dirs::{DirIndex, Standing};
use crate::storage::hosted::Hosted;
use crate::storage::moves::Move;

/// The partitions asked for; nothing is all of them.
type Asked = Option<BTreeMap<String, BTreeSet<i32>>>;

/// Answers the request.
pub async fn answer(call: Call, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    if !call.may_on_cluster(Operation::Describe) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let answering = tokio::task::spawn_blocking(move || describe(&call, &request)).await;
    answering.unwrap_or_else(|_| refused(errors::CRASHED))
}

fn describe(call: &Call, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let (standings, cordoned) = (call.node.dirs.standings(), call.node.cordoned(&call.image));
    let (asked, tried, now) = (asked(request), tried(request), call.node.clock.wall());
    let mut by_dir: BTreeMap<DirIndex, BTreeMap<String, Vec<DescribeLogDirsPartition>>> = BTreeMap::new();
    let moves = call.node.moves.all();
    for hosted in call.node.partitions.all() {
        let (topic, partition) = (&hosted.name.topic, hosted.name.partition);
        let is_asked = |asked: &BTreeMap<String, BTreeSet<i32>>| {
            asked
                .get(topic)
                .is_some_and(|partitions| partitions.contains(&partition))
        };
        if asked.as_ref().is_none_or(is_asked) {
            let dir = hosted.dir();
            let wish = moves.get(&hosted.id).filter(|wish| wish.to != dir);
            let mut log = described(&hosted, &call.node.uncleanable);
            let expiring = tried.and_then(|limits| hosted.log.expiring_bytes(limits, now).ok());
            log.expiring_bytes = expiring.and_then(|bytes| bytes.try_into().ok()).unwrap_or(-1);
            let logs = [(dir, log)].into_iter();
            for (dir, log) in logs.chain(wish.map(|wish| (wish.to, future(&hosted, wish)))) {
                by_dir
                    .entry(dir)
                    .or_default()
                    .entry(topic.clone())
                    .or_default()
                    .push(log);
            }
        }
    }
    let results = standings
        .into_iter()
        .map(|(dir, standing)| DescribeLogDirsResult {
            is_cordoned: cordoned.contains(&dir),
            ..result(standing, by_dir.remove(&dir).unwrap_or_default())
        });
    DescribeLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn asked(request: &DescribeLogDirsRequest) -> Asked {
    let topics = request.topics.as_ref()?;
    let mut asked: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
    for topic in topics {
        asked
            .entry(topic.topic.clone())
            .or_default()
            .extend(topic.partitions.iter().copied());
    }
    Some(asked)
}

fn tried(request: &DescribeLogDirsRequest) -> Option<RetentionLimits> {
    (-1 <= request.retention_ms.max(request.retention_bytes)).then(|| RetentionLimits {
        bytes: request.retention_bytes.try_into().ok(),
        ms: request.retention_ms.try_into().ok(),
    })
}

fn described(hosted: &Hosted, uncleanable: &Uncleanables) -> DescribeLogDirsPartition {
    let bounds = hosted.log.bounds();
    DescribeLogDirsPartition {
        partition_index: hosted.name.partition,
        partition_size: i64::try_from(hosted.log.size_bytes()).unwrap_or(i64::MAX),
        offset_lag: (bounds.high_watermark.0 - bounds.log_end.0).max(0),
        is_future_key: false,
        uncleanable: uncleanable.lock().get(&hosted.id).map(|log| log.why.to_string()),
        ..Default::default()
    }
}

fn future(hosted: &Hosted, wish: &Move) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition {
        partition_index: hosted.name.partition,
        partition_size: i64::try_from(wish.progress.size_bytes).unwrap_or(i64::MAX),
        offset_lag: (hosted.log.bounds().log_end.0 - wish.progress.upto.0).max(0),
        is_future_key: true,
        ..Default::default()
    }
}

fn result(
    standing: Standing,
    topics: BTreeMap<String, Vec<DescribeLogDirsPartition>>,
) -> DescribeLogDirsResult {
    let log_dir = standing.path.display().to_string();
    let Some(space) = standing.space else {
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

fn refused(code: ErrorCode) -> DescribeLogDirsResponse {
    DescribeLogDirsResponse {
        error_code: code,
        ..Default::default()
    }
}

impl Refusable for DescribeLogDirsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeLogDirsResponse> {
        Some(refused(code))
    }
}
