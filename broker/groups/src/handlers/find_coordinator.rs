//! FindCoordinator: returns the leader of the partition that a group, a transactional ID or a share partition maps to
//!
//!
//! This module must not return a node that would not respond.

use std::sync::Arc;

use broker_metrics::client_failures::Cause;
use broker_requests::context::RequestContext;
use broker_requests::partitions::{self, LeaderStatus};
use broker_topics::auto_create::TopicCreator;
use coordinator_core::CoordinatorType;
use metadata::feature::SHARE_VERSION;
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::messages::find_coordinator::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use wire::{ApiKey, ErrorCode};

use super::group;
use super::local::Local;

/// Groups.
const GROUP: i8 = 0;
/// Transactional ids.
const TRANSACTION: i8 = 1;
/// Share group state partitions, from version 6 on.
const SHARE: i8 = 2;

const UNAUTHORIZED_MESSAGE: &str = "the client is not authorized to find this coordinator";

/// First version with several keys and per-key errors.
const BATCHED_MIN_VERSION: i16 = 4;

/// Handles the request.
pub fn handle(
    ctx: &RequestContext,
    creator: &Arc<TopicCreator>,
    request: &FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    if ctx.version.0 < BATCHED_MIN_VERSION {
        let found = find(ctx, creator, request.key_type, &request.key);
        return FindCoordinatorResponse {
            error_code: found.error_code,
            error_message: found.error_message,
            node_id: found.node_id,
            host: found.host,
            port: found.port,
            ..Default::default()
        };
    }
    let coordinators = request
        .coordinator_keys
        .iter()
        .map(|key| find(ctx, creator, request.key_type, key));
    FindCoordinatorResponse {
        coordinators: coordinators.collect(),
        ..Default::default()
    }
}

fn find(ctx: &RequestContext, creator: &Arc<TopicCreator>, key_type: i8, key: &str) -> Coordinator {
    match key_type {
        GROUP if !group::authorize(ctx, Operation::Describe, key) => {
            unauthorized(ctx, key, ErrorCode::GROUP_AUTHORIZATION_FAILED)
        }
        TRANSACTION if !ctx.authorize(Operation::Describe, ResourceType::TransactionalId, key) => {
            unauthorized(ctx, key, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
        }
        GROUP => find_leader(ctx, creator, CoordinatorType::Groups, key),
        TRANSACTION => find_leader(ctx, creator, CoordinatorType::Transactions, key),
        SHARE if ctx.version.0 < 6 => invalid(key, ""),
        SHARE if !ctx.authorize_cluster(Operation::ClusterAction) => {
            error_result(key, ErrorCode::CLUSTER_AUTHORIZATION_FAILED, UNAUTHORIZED_MESSAGE)
        }
        SHARE if !is_share_key(key) => invalid(key, ""),
        SHARE if ctx.image.feature_level(SHARE_VERSION) == 0 => unavailable(ctx, key, ""),
        SHARE => find_leader(ctx, creator, CoordinatorType::Share, key),
        other => invalid(key, &format!("unknown coordinator type {other}")),
    }
}

/// Returns the leader of the key's partition, and creates the internal topic on first use (G-1).
fn find_leader(
    ctx: &RequestContext,
    creator: &Arc<TopicCreator>,
    kind: CoordinatorType,
    key: &str,
) -> Coordinator {
    let Some((_, partition)) = coordinator_core::coordinator_partition(&ctx.image, kind, key) else {
        creator.request_coordinator_topic(kind);
        record_failure(ctx, Cause::InternalTopicMissing(kind.topic()));
        return unavailable(ctx, key, "the coordinator's internal topic is being created");
    };
    let leader_status = partitions::leader_status(&ctx.image, &ctx.listener, partition);
    if let LeaderStatus::Unreachable(leader) = leader_status {
        record_failure(ctx, Cause::ListenerMissing(leader.0));
    }
    let LeaderStatus::Available(leader) = leader_status else {
        return unavailable(ctx, key, "the coordinator's partition has no available leader");
    };
    let broker = ctx.image.brokers.get(&leader);
    let Some(endpoint) = broker.and_then(|broker| broker.endpoint(&ctx.listener)) else {
        return unavailable(ctx, key, "the coordinator has no endpoint for this listener");
    };
    Coordinator {
        key: key.to_owned(),
        node_id: leader.0,
        host: endpoint.host.clone(),
        port: i32::from(endpoint.port),
        // "NONE" in versions 1 to 3, empty from version 4.
        error_message: Some(legacy_message(ctx, "NONE").to_owned()),
        ..Default::default()
    }
}

fn record_failure(ctx: &RequestContext, cause: Cause) {
    ctx.record_failure(ApiKey::FindCoordinator, cause, String::new());
}

fn unavailable(ctx: &RequestContext, key: &str, reason: &str) -> Coordinator {
    error_result(
        key,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        legacy_message(ctx, reason),
    )
}

fn unauthorized(ctx: &RequestContext, key: &str, error_code: ErrorCode) -> Coordinator {
    error_result(key, error_code, legacy_message(ctx, UNAUTHORIZED_MESSAGE))
}

/// Returns `reason` before version 4. From version 4 most errors have an empty message.
fn legacy_message<'a>(ctx: &RequestContext, reason: &'a str) -> &'a str {
    if ctx.version.0 < BATCHED_MIN_VERSION {
        reason
    } else {
        ""
    }
}

fn invalid(key: &str, message: &str) -> Coordinator {
    error_result(key, ErrorCode::INVALID_REQUEST, message)
}

fn error_result(key: &str, error_code: ErrorCode, message: &str) -> Coordinator {
    Coordinator {
        key: key.to_owned(),
        node_id: -1,
        port: -1,
        error_code,
        error_message: Some(message.to_owned()),
        ..Default::default()
    }
}

/// `group:topicId:partition`, where the group may contain colons: the last two parts are split off.
fn is_share_key(key: &str) -> bool {
    let mut parts = key.rsplitn(3, ':');
    let partition = parts.next().is_some_and(|text| text.parse::<i32>().is_ok());
    let topic = parts.next().is_some_and(|text| text.parse::<ids::Uuid>().is_ok());
    partition && topic && parts.next().is_some_and(|group| !group.is_empty())
}

impl ErrorResponse<RequestContext, Local> for FindCoordinatorRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<FindCoordinatorResponse> {
        if ctx.version.0 < BATCHED_MIN_VERSION {
            return Some(FindCoordinatorResponse {
                error_code: code,
                node_id: -1,
                port: -1,
                ..Default::default()
            });
        }
        let keys = self.coordinator_keys.iter();
        Some(FindCoordinatorResponse {
            coordinators: keys.map(|key| error_result(key, code, "")).collect(),
            ..Default::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_key_may_have_colons_in_its_group() {
        assert!(is_share_key("a:b:AAAAAAAAAAAAAAAAAAAAAA:-1"));
        assert!(!is_share_key("a:AAAAAAAAAAAAAAAAAAAAAA"));
        assert!(!is_share_key("a:short:0"));
        assert!(!is_share_key("a:AAAAAAAAAAAAAAAAAAAAAA:x"));
    }
}
