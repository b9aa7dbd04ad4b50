//! DescribeGroupActivity: the events, the progress and the findings of groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use groups_core::{ACTIVE_FOR, GroupId, HistoryEntry};
use grpc::{Message, v1};
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;
use wire::ErrorCode;
use wire::messages::describe_group_activity::{
    DescribeGroupActivityRequest, DescribeGroupActivityResponse, GroupActivity, GroupActivityEvent,
    GroupTopicProgress,
};

use super::group::{self, optional_millis};
use crate::activity::{GroupWatcher, Rates, Trend};
use crate::lag::consumer_lag::{ConsumerLag, TopicLag};
use crate::sampled::list_groups;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    watcher: Arc<GroupWatcher>,
    request: DescribeGroupActivityRequest,
) -> DescribeGroupActivityResponse {
    let names = match select(&ctx, request.group_id.as_deref()).await {
        Ok(names) => names,
        Err(code) => return private_apis::fail(&ctx, &request, code),
    };
    let mut groups = BTreeMap::new();
    for name in &names {
        let mut activity = GroupActivity {
            group_id: name.to_string(),
            ..GroupActivity::default()
        };
        if request.group_id.is_some() {
            let histories = ctx.node.metrics.groups.history.lock();
            let entries = histories.of(name.as_str()).iter();
            activity.events = entries.map(|entry| to_event(&ctx, entry)).collect();
        }
        groups.insert(name.to_string(), activity);
    }
    let lags = ConsumerLag::of_groups(&ctx.storage, &ctx.image, names.clone()).await;
    let sees_topic = |name: &str| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name);
    for lag in lags.topics(&ctx.node).filter(|lag| sees_topic(lag.topic)) {
        if let Some(activity) = groups.get_mut(lag.group) {
            activity.topics.push(to_progress(&ctx, &watcher, &lag));
        }
    }
    for finding in watcher.findings(|name| names.contains(name), &sees_topic) {
        if let Some(activity) = finding
            .subject
            .group
            .as_ref()
            .and_then(|name| groups.get_mut(name))
        {
            activity
                .findings
                .push(v1::Finding::from(finding).encode_to_vec().into());
        }
    }
    DescribeGroupActivityResponse {
        groups: groups.into_values().collect(),
        ..Default::default()
    }
}

/// Returns the requested group, or all that the client may describe.
async fn select(ctx: &RequestContext, requested: Option<&str>) -> Result<BTreeSet<GroupId>, ErrorCode> {
    let Some(name) = requested else {
        let listings = list_groups(&ctx.node, &ctx.image).await.into_iter();
        let names = listings.map(|listing| listing.group);
        let is_visible =
            |name: &GroupId| ctx.authorize_quietly(Operation::Describe, ResourceType::Group, name.as_str());
        return Ok(names.filter(is_visible).collect());
    };
    if !group::authorize(ctx, Operation::Describe, name) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    // This fails unless the broker is the coordinator.
    group::call_coordinator(ctx, name, coordinator_core::DescribeShareGroup(name.into())).await?;
    Ok(BTreeSet::from([name.into()]))
}

fn to_event(ctx: &RequestContext, entry: &HistoryEntry) -> GroupActivityEvent {
    let event = &entry.event;
    let age_ms = optional_millis(Some(ctx.node.now().since(entry.at)));
    GroupActivityEvent {
        time_ms: ctx.node.clock.wall().0.saturating_sub(age_ms),
        kind: event.kind.name().to_owned(),
        count: entry.count.try_into().unwrap_or(i32::MAX),
        member_id: event.member.to_string(),
        instance_id: event.instance.as_ref().map(ToString::to_string),
        client_id: event.client.id.clone(),
        client_host: event.client.host.clone(),
        reason: event.reason.clone(),
        timeout_ms: optional_millis(event.timeout),
    }
}

fn to_progress(ctx: &RequestContext, watcher: &GroupWatcher, lag: &TopicLag<'_>) -> GroupTopicProgress {
    let topic = ctx.image.topic_by_name(lag.topic);
    let watched = topic.and_then(|topic| watcher.trend(lag.group, topic.id));
    let idle_ms = lag
        .idle_since_ms
        .map(|since_ms| ctx.node.clock.wall().0.saturating_sub(since_ms));
    let has_stopped = idle_ms.is_some_and(|idle_ms| idle_ms >= optional_millis(Some(ACTIVE_FOR)));
    let unwatched = if has_stopped {
        Trend::Stopped
    } else {
        Trend::Unknown
    };
    let (mut trend, rates) = watched.unwrap_or((unwatched, Rates::default()));
    // Transaction markers count as lag, and have no age.
    if lag.records == 0 || lag.time_behind.is_some_and(|age| age.is_zero()) {
        trend = Trend::KeepingUp;
    }
    GroupTopicProgress {
        name: lag.topic.to_owned(),
        lag: lag.records.try_into().unwrap_or(i64::MAX),
        time_behind_ms: optional_millis(lag.time_behind),
        trend: trend.name().to_owned(),
        window_ms: optional_millis(Some(rates.window)),
        produced: rates.produced,
        consumed: rates.consumed,
    }
}
