//! The checks and errors that the share group handlers have in common (H-1).

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::leader_hint;
use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group::{call_coordinator, check_access};
use broker_requests::context::RequestContext;
use coordinator_core::DescribeShareGroup;
use groups_core::ShareGroupDescription;
use ids::{BrokerId, PartitionId, TopicId};
use metadata::feature::SHARE_VERSION;
use metadata::security::Operation;
use tracing::warn;
use wire::ErrorCode;

use crate::registry::ShareRegistry;

const DISABLED: &str = "share groups need share.version 1; run `millrace features upgrade`";

/// Checks that share groups are enabled, and that the client may perform an operation on the group.
pub fn check_group(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    operation: Operation,
    group: &str,
) -> Result<(), ApiError> {
    if ctx.image.feature_level(SHARE_VERSION) == 0 {
        // Members retry, and librdkafka does so silently.
        if operation == Operation::Read
            && let Some(requests) = share.should_warn(DISABLED, ctx.node.now())
        {
            let client_id = ctx.client_id.as_deref();
            warn!(group, client_id, client_host = %ctx.client_host, requests, "a client asked for a share group, but {DISABLED}");
        }
        return Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, DISABLED));
    }
    check_access(ctx, operation, group)
}

/// Like [`check_group`], for an administrator's request.
pub fn check_admin(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    operation: Operation,
    group: &str,
) -> Result<(), ApiError> {
    check_group(ctx, share, operation, group)?;
    if group.is_empty() {
        Err(groups_core::Refusal::InvalidGroupId.into())
    } else {
        Ok(())
    }
}

/// Checks that a topic exists and that the client may read it.
pub fn check_topic(ctx: &RequestContext, topic: TopicId) -> Result<(), ErrorCode> {
    let topic = ctx.image.topics.get(&topic).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
    let is_allowed = ctx.authorize_topic(Operation::Read, &topic.name);
    is_allowed
        .then_some(())
        .ok_or(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
}

/// Queries the group coordinator on this broker for a share group.
pub async fn describe(ctx: &RequestContext, group: &str) -> Result<Option<ShareGroupDescription>, ApiError> {
    Ok(call_coordinator(ctx, group, DescribeShareGroup(group.into())).await?)
}

/// The leaders that a response names for partitions that this broker does not lead.
#[derive(Default)]
pub struct LeaderHints(BTreeSet<BrokerId>);

impl LeaderHints {
    /// Returns the leader ID and leader epoch for a partition with this error.
    pub fn add(&mut self, ctx: &RequestContext, id: PartitionId, code: ErrorCode) -> (i32, i32) {
        if code != ErrorCode::NOT_LEADER_OR_FOLLOWER {
            return (0, 0);
        }
        let published = ctx.node.published.load();
        let state = published.image.partition(id);
        let known = state.and_then(|state| {
            Some((
                state.leader.filter(|leader| *leader != ctx.node.id)?,
                state.leader_epoch,
            ))
        });
        self.0.extend(known.map(|(leader, _)| leader));
        known.map_or((-1, -1), |(leader, epoch)| (leader.0, epoch.0))
    }

    /// Returns the ID, host, port and rack of each named leader.
    pub fn endpoints(&self, ctx: &RequestContext) -> Vec<(i32, String, i32, Option<String>)> {
        let endpoint = |leader: &BrokerId| {
            let published = ctx.node.published.load();
            let (endpoint, rack) = leader_hint::leader_endpoint(&published.image, *leader, &ctx.listener)?;
            Some((
                leader.0,
                endpoint.host.clone(),
                i32::from(endpoint.port),
                rack.map(str::to_owned),
            ))
        };
        self.0.iter().filter_map(endpoint).collect()
    }
}
