//! AlterRepairs: starts a scrub, or lets repairs finish without the records that no replica has.

use std::sync::Arc;

use broker_partitions::repairs::SkipPermit;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use ids::{Offset, PartitionId, PartitionIndex};
use metadata::security::Operation;
use server::Authorize as _;
use tracing::warn;
use wire::ErrorCode;
use wire::messages::alter_repairs::{AlterRepairsRequest, AlterRepairsResponse, DamageSkip};

use crate::scrub::Scrubber;

type Rejection = (ErrorCode, String);

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    scrubber: Arc<Scrubber>,
    request: AlterRepairsRequest,
) -> AlterRepairsResponse {
    if !ctx.authorize_cluster(Operation::Alter) {
        return private_apis::fail(&ctx, &request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    if let Err((error_code, message)) = request.skips.iter().try_for_each(|skip| permit(&ctx, skip)) {
        return AlterRepairsResponse {
            error_code,
            error_message: Some(message),
            ..Default::default()
        };
    }
    let mut response = AlterRepairsResponse::default();
    if request.start_scrub {
        let topics = request.scrub_topics.iter().map(String::as_str).collect();
        let rate = u64::try_from(request.scrub_bytes_per_second)
            .ok()
            .filter(|rate| *rate > 0);
        response.scrub_id = scrubber.request(&topics, rate);
    }
    response
}

fn permit(ctx: &RequestContext, skip: &DamageSkip) -> Result<(), Rejection> {
    let partitions = &ctx.node.partitions;
    let id = ctx.image.topic_by_name(&skip.topic).map(|topic| PartitionId {
        topic: topic.id,
        index: PartitionIndex(skip.partition_index),
    });
    let Some(handle) = id
        .and_then(|id| partitions.get(id))
        .filter(|handle| handle.is_leader())
    else {
        let message = "only the partition's leader can skip records".to_owned();
        return Err((ErrorCode::NOT_LEADER_OR_FOLLOWER, message));
    };
    let changed = || {
        (
            ErrorCode::INVALID_REQUEST,
            "the damage has changed; look at it again".to_owned(),
        )
    };
    let repair = partitions.repairs.get(handle.id).ok_or_else(changed)?;
    let mut state = repair.state.lock();
    let offsets = skip
        .unreadable
        .iter()
        .map(|range| Offset(range.start_offset)..Offset(range.end_offset));
    let permit = SkipPermit {
        offsets: offsets.collect(),
        mixes_compacted_logs: skip.unreadable.is_empty(),
        ignores_unavailable: skip.ignore_unavailable,
    };
    if !state.obstacles.iter().any(|obstacle| permit.covers(obstacle)) {
        return Err(changed());
    }
    warn!(partition = %handle.name, offsets = ?permit.offsets, "an operator lets the repair skip damaged records");
    state.permit = Some(permit);
    repair.changed.notify_one();
    Ok(())
}
