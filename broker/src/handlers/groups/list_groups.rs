//! ListGroups (G-57): the groups whose coordinator is this broker; tools ask every broker.
//!
//! Must not: ask other brokers.

use broker_core::coordinator::{CoordinatorType, CoordinatorUnavailable, Reply};
use broker_core::group::{self, GroupListing};
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// The kind of all groups that are coordinated here.
const CLASSIC: &str = "classic";

/// Answers the request.
pub async fn answer(call: Call, request: ListGroupsRequest) -> ListGroupsResponse {
    let listing = call
        .node
        .coordinators
        .list(&call.image, call.node.id, CoordinatorType::Groups)
        .await;
    let is_wanted = |filter: &[String], word: &str| {
        filter.is_empty()
            || filter
                .iter()
                .any(|wanted| wanted.trim().eq_ignore_ascii_case(word))
    };
    let is_kind_wanted = is_wanted(&request.types_filter, CLASSIC);
    // Whoever may describe the cluster sees all.
    let is_all_open = call.might_on_cluster(Operation::Describe);
    let is_open = |group: &str| is_all_open || call.might(Operation::Describe, ResourceType::Group, group);
    let groups = listing
        .replies
        .into_iter()
        .flat_map(listed)
        .filter(|group| is_open(group.group.as_str()))
        .filter(|group| is_kind_wanted && is_wanted(&request.states_filter, group.state.name()));
    ListGroupsResponse {
        error_code: if listing.unanswered == Some(CoordinatorUnavailable::LoadInProgress) {
            errors::of_unanswered(CoordinatorUnavailable::LoadInProgress)
        } else {
            ErrorCode::NONE
        },
        groups: groups
            .map(|group| ListedGroup {
                group_id: group.group.as_str().to_owned(),
                protocol_type: group.protocol_type,
                group_state: group.state.name().to_owned(),
                group_type: CLASSIC.to_owned(),
            })
            .collect(),
        ..Default::default()
    }
}

fn listed(reply: Reply) -> Vec<GroupListing> {
    match reply {
        Reply::Group(group::Reply::List(groups)) => groups,
        _ => Vec::new(),
    }
}

impl Refusable for ListGroupsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<ListGroupsResponse> {
        Some(ListGroupsResponse {
            error_code: code,
            ..Default::default()
        })
    }
}
