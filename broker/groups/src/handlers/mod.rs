//! The APIs of groups: coordinators, members and offsets.

pub mod api_error;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod delete_groups;
mod describe_group_activity;
mod describe_groups;
mod find_coordinator;
pub mod group;
mod heartbeat;
mod join_group;
mod leave_group;
mod list_groups;
mod list_record_times;
mod local;
pub mod member_events;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod rebalance_protocol;
mod streams;
mod sync_group;
mod topic_regex;
mod txn_offset_commit;

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_requests::dispatch::HandlerTable;
use broker_topics::auto_create::TopicCreator;
use broker_transactions::verify::Verifier;
use wire::ApiKey;

use self::streams::{streams_group_describe, streams_group_heartbeat, topology_description};
use crate::activity::GroupWatcher;

/// What the handlers of groups need from other features.
#[derive(Clone)]
pub struct GroupDependencies {
    pub creator: Arc<TopicCreator>,
    pub verifier: Arc<Verifier>,
    pub watcher: Arc<GroupWatcher>,
}

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<GroupDependencies> = &[
    (ApiKey::OffsetCommit, |raw, _| raw.run_async(offset_commit::handle)),
    (ApiKey::OffsetFetch, |raw, _| raw.run_async(offset_fetch::handle)),
    (ApiKey::FindCoordinator, |raw, dependencies| raw.run_sync_or_close(RequestContext::has_no_live_brokers, |ctx, request| find_coordinator::handle(ctx, &dependencies.creator, request))),
    (ApiKey::JoinGroup, |raw, _| raw.run_async(join_group::handle)),
    (ApiKey::Heartbeat, |raw, _| raw.run_async(heartbeat::handle)),
    (ApiKey::LeaveGroup, |raw, _| raw.run_async(leave_group::handle)),
    (ApiKey::SyncGroup, |raw, _| raw.run_async(sync_group::handle)),
    (ApiKey::DescribeGroups, |raw, _| raw.run_async(describe_groups::handle)),
    (ApiKey::ListGroups, |raw, _| raw.run_async(list_groups::handle)),
    (ApiKey::TxnOffsetCommit, |raw, dependencies| raw.run_async_with(&dependencies.verifier, txn_offset_commit::handle)),
    (ApiKey::DeleteGroups, |raw, _| raw.run_async(delete_groups::handle)),
    (ApiKey::OffsetDelete, |raw, _| raw.run_async(offset_delete::handle)),
    (ApiKey::ConsumerGroupHeartbeat, |raw, _| raw.run_async(consumer_group_heartbeat::handle)),
    (ApiKey::ConsumerGroupDescribe, |raw, _| raw.run_async(consumer_group_describe::handle)),
    (ApiKey::StreamsGroupHeartbeat, |raw, dependencies| raw.run_async_with(&dependencies.creator, streams_group_heartbeat::handle)),
    (ApiKey::StreamsGroupDescribe, |raw, dependencies| raw.run_async_with(&dependencies.creator, streams_group_describe::handle)),
    (ApiKey::StreamsGroupTopologyDescriptionUpdate, |raw, _| raw.run_async(topology_description::handle)),
    (ApiKey::ListRecordTimes, |raw, _| raw.run_async(list_record_times::handle)),
    (ApiKey::DescribeGroupActivity, |raw, dependencies| raw.run_async_with(&dependencies.watcher, describe_group_activity::handle)),
];
