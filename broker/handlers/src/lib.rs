//! The handlers of the APIs that producers and consumers call beside Produce and Fetch, one file per API: typed request
//! in, typed response out.
//!
//! Each handler is in the module for its subject and has a line in [`HANDLERS`]:
//!
//! | Module | Subject |
//! |---|---|
//! | `offsets` | the offsets of partitions |
//! | `topics` | topics, partitions and leaders |
//! | `groups` | classic and consumer groups, and what all group types have in common |
//! | `share` | share groups: members, delivery, offsets and the share coordinator |
//! | `streams` | streams groups |
//! | `telemetry` | the metrics that clients push |
//! | `transactions` | producer IDs and transactions |
#![deny(clippy::unwrap_used)]

mod groups;
mod local;
mod offsets;
mod share;
mod streams;
mod telemetry;
mod topics;
mod transactions;

use broker_data_path::request::context::RequestContext;
use broker_data_path::request::dispatch::HandlerTable;
use wire::ApiKey;
use wire::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest,
};

use self::groups::{
    consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups, find_coordinator,
    heartbeat, join_group, leave_group, list_groups, offset_commit, offset_delete, offset_fetch, sync_group,
    txn_offset_commit,
};
use self::offsets::{delete_records, list_offsets};
use self::share::{
    alter_share_group_offsets, delete_share_group_offsets, describe_share_group_offsets, share_acknowledge,
    share_fetch, share_group_describe, share_group_heartbeat, share_state,
};
use self::streams::{streams_group_describe, streams_group_heartbeat, topology_description};
use self::telemetry::{get_telemetry_subscriptions, push_telemetry};
use self::topics::{describe_topic_partitions, metadata};
use self::transactions::{
    add_offsets_to_txn, add_partitions_to_txn, describe_producers, describe_transactions, end_txn,
    init_producer_id, list_transactions, write_txn_markers,
};

/// The APIs of this crate, in key order.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable = &[
    (ApiKey::ListOffsets, |raw| raw.run_async(list_offsets::handle)),
    (ApiKey::Metadata, |raw| raw.run_sync_or_close(RequestContext::has_no_live_brokers, metadata::handle)),
    (ApiKey::OffsetCommit, |raw| raw.run_async(offset_commit::handle)),
    (ApiKey::OffsetFetch, |raw| raw.run_async(offset_fetch::handle)),
    (ApiKey::FindCoordinator, |raw| raw.run_sync_or_close(RequestContext::has_no_live_brokers, find_coordinator::handle)),
    (ApiKey::JoinGroup, |raw| raw.run_async(join_group::handle)),
    (ApiKey::Heartbeat, |raw| raw.run_async(heartbeat::handle)),
    (ApiKey::LeaveGroup, |raw| raw.run_async(leave_group::handle)),
    (ApiKey::SyncGroup, |raw| raw.run_async(sync_group::handle)),
    (ApiKey::DescribeGroups, |raw| raw.run_async(describe_groups::handle)),
    (ApiKey::ListGroups, |raw| raw.run_async(list_groups::handle)),
    (ApiKey::DeleteRecords, |raw| raw.run_async(delete_records::handle)),
    (ApiKey::InitProducerId, |raw| raw.run_async(init_producer_id::handle)),
    (ApiKey::AddPartitionsToTxn, |raw| raw.run_async(add_partitions_to_txn::handle)),
    (ApiKey::AddOffsetsToTxn, |raw| raw.run_async(add_offsets_to_txn::handle)),
    (ApiKey::EndTxn, |raw| raw.run_async(end_txn::handle)),
    (ApiKey::WriteTxnMarkers, |raw| raw.run_async(write_txn_markers::handle)),
    (ApiKey::TxnOffsetCommit, |raw| raw.run_async(txn_offset_commit::handle)),
    (ApiKey::DeleteGroups, |raw| raw.run_async(delete_groups::handle)),
    (ApiKey::OffsetDelete, |raw| raw.run_async(offset_delete::handle)),
    (ApiKey::DescribeProducers, |raw| raw.run_async(describe_producers::handle)),
    (ApiKey::DescribeTransactions, |raw| raw.run_async(describe_transactions::handle)),
    (ApiKey::ListTransactions, |raw| raw.run_async(list_transactions::handle)),
    (ApiKey::ConsumerGroupHeartbeat, |raw| raw.run_async(consumer_group_heartbeat::handle)),
    (ApiKey::ConsumerGroupDescribe, |raw| raw.run_async(consumer_group_describe::handle)),
    (ApiKey::GetTelemetrySubscriptions, |raw| raw.run_sync(get_telemetry_subscriptions::handle)),
    (ApiKey::PushTelemetry, |raw| raw.run_sync(push_telemetry::handle)),
    (ApiKey::DescribeTopicPartitions, |raw| raw.run_sync_or_close(RequestContext::has_no_live_brokers, describe_topic_partitions::handle)),
    (ApiKey::ShareGroupHeartbeat, |raw| raw.run_async(share_group_heartbeat::handle)),
    (ApiKey::ShareGroupDescribe, |raw| raw.run_async(share_group_describe::handle)),
    (ApiKey::ShareFetch, |raw| raw.dispatch(share_fetch::start)),
    (ApiKey::ShareAcknowledge, |raw| raw.run_async(share_acknowledge::handle)),
    (ApiKey::InitializeShareGroupState, |raw| raw.run_async(share_state::handle::<InitializeShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupState, |raw| raw.run_async(share_state::handle::<ReadShareGroupStateRequest>)),
    (ApiKey::WriteShareGroupState, |raw| raw.run_async(share_state::handle::<WriteShareGroupStateRequest>)),
    (ApiKey::DeleteShareGroupState, |raw| raw.run_async(share_state::handle::<DeleteShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupStateSummary, |raw| raw.run_async(share_state::handle::<ReadShareGroupStateSummaryRequest>)),
    (ApiKey::StreamsGroupHeartbeat, |raw| raw.run_async(streams_group_heartbeat::handle)),
    (ApiKey::StreamsGroupDescribe, |raw| raw.run_async(streams_group_describe::handle)),
    (ApiKey::DescribeShareGroupOffsets, |raw| raw.run_async(describe_share_group_offsets::handle)),
    (ApiKey::AlterShareGroupOffsets, |raw| raw.run_async(alter_share_group_offsets::handle)),
    (ApiKey::DeleteShareGroupOffsets, |raw| raw.run_async(delete_share_group_offsets::handle)),
    (ApiKey::StreamsGroupTopologyDescriptionUpdate, |raw| raw.run_async(topology_description::handle)),
];
