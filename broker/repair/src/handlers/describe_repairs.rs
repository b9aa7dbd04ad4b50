//! DescribeRepairs: reports this broker's repairs, and the progress of the requested scrub.

use std::sync::Arc;

use broker_partitions::repairs::Obstacle;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use ids::PartitionId;
use metadata::security::Operation;
use server::Authorize as _;
use wire::messages::describe_repairs::{
    DescribeRepairsRequest, DescribeRepairsResponse, OffsetRange, ReplicaRepair, ScrubResult,
};

use crate::report::{describe, source_name};
use crate::scrub::Scrubber;

/// Handles the request. As in DescribeLogDirs, Describe on the cluster shows the partitions of every topic.
pub async fn handle(
    ctx: RequestContext,
    scrubber: Arc<Scrubber>,
    request: DescribeRepairsRequest,
) -> DescribeRepairsResponse {
    if !ctx.authorize_cluster(Operation::Describe) {
        return private_apis::deny(&ctx, &request);
    }
    let topic_of = |id: PartitionId| Some(ctx.image.topics.get(&id.topic)?.name.clone());
    // First, so that a scrub that is done has registered all of its repairs.
    let scrub = scrubber.progress();
    let results = scrub.results.into_iter().filter_map(|(id, result)| {
        Some(ScrubResult {
            topic: topic_of(id)?,
            partition_index: id.index.0,
            is_damage: result.is_ok(),
            description: result.unwrap_or_else(|failure| failure),
        })
    });
    let repairs = ctx
        .node
        .partitions
        .repairs
        .all()
        .into_iter()
        .filter_map(|(id, repair)| {
            Some(ReplicaRepair {
                topic: topic_of(id)?,
                partition_index: id.index.0,
                ..describe_obstacles(&repair.state.lock().obstacles)
            })
        });
    DescribeRepairsResponse {
        scrub_id: scrub.id,
        is_scrub_done: !scrub.is_running,
        scrub_total_bytes: scrub.total_bytes.cast_signed(),
        scrub_checked_bytes: scrub.checked_bytes.cast_signed(),
        scrub_results: results.collect(),
        repairs: repairs.collect(),
        ..Default::default()
    }
}

fn describe_obstacles(obstacles: &[Obstacle]) -> ReplicaRepair {
    let mut repair = ReplicaRepair {
        obstacle: obstacles.first().map(describe),
        is_skippable: obstacles
            .iter()
            .any(|obstacle| !matches!(obstacle, Obstacle::Disk(_))),
        ..Default::default()
    };
    for obstacle in obstacles {
        if let Obstacle::NoCopy { offsets, unavailable } = obstacle {
            repair.unreadable.extend(offsets.iter().map(|range| OffsetRange {
                start_offset: range.start.0,
                end_offset: range.end.0,
            }));
            repair.unavailable.extend(unavailable.iter().map(source_name));
        }
    }
    repair.unavailable.sort();
    repair.unavailable.dedup();
    repair
}
