//! Request handlers, one file per API: typed request in, typed response out. This file only dispatches.
//!
//! Each handler is in the module for its subject and has a line in [`HANDLERS`]:
//!
//! | Module | Subject |
//! |---|---|
//! | `records` | writing to and reading from partitions |
//! | `topics` | topics, partitions and leaders |
//! | `groups` | classic and consumer groups, and what all group types have in common |
//! | `share` | share groups: members, delivery, offsets and the share coordinator |
//! | `streams` | streams groups |
//! | `telemetry` | the metrics that clients push |
//! | `transactions` | producer IDs and transactions |
//! | `configs` | config resources, quotas and mirrors |
//! | `cluster` | brokers and log directories |
//!
//! The admin APIs that controllers serve too are in the crate [`server`].
//!
//! Helpers for all modules are next to this file: `context`, `response`, `authorize` and `partitions`. Helpers for one
//! module are in that module.
//!
//! This module must not decide what an API returns.

mod authorization_cache;
mod authorize;
mod cluster;
mod configs;
pub mod context;
mod decode;
mod groups;
mod partitions;
mod pipelined_errors;
mod records;
pub mod response;
pub mod session;
mod share;
mod streams;
mod telemetry;
mod topics;
mod transactions;

use std::sync::Arc;

use ::metadata::image::Image;
use server::cluster::{api_versions, unregister_broker, update_features, voters};
use server::configs::{alter_configs, describe_configs};
use server::sasl::{sasl_authenticate, sasl_handshake};
use server::security::{
    alter_client_quotas, alter_user_scram_credentials, create_acls, delegation_tokens, delete_acls,
    describe_acls, describe_user_scram_credentials,
};
use server::topics::{
    alter_partition_reassignments, create_partitions, create_topics, delete_topics, elect_leaders,
    list_partition_reassignments,
};
use wire::messages::{
    CreateDelegationTokenRequest, DeleteShareGroupStateRequest, DescribeDelegationTokenRequest,
    ExpireDelegationTokenRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, RenewDelegationTokenRequest, WriteShareGroupStateRequest,
};
use wire::{ApiKey, ApiVersion, Reader, RequestHeader};

use self::cluster::{alter_replica_log_dirs, broker_report, describe_cluster, describe_log_dirs};
use self::configs::{alter_mirror, describe_client_quotas, list_config_resources};
use self::context::{ConnectionContext, RequestContext};
use self::decode::RawRequest;
use self::groups::{
    consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups, find_coordinator,
    heartbeat, join_group, leave_group, list_groups, offset_commit, offset_delete, offset_fetch, sync_group,
    txn_offset_commit,
};
use self::records::{delete_records, fetch, list_offsets, offset_for_leader_epoch, produce};
use self::response::{HandlerResult, HandlerState, respond};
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
use crate::node::Node;
use crate::quotas::QuotaMeter;
use crate::telemetry::has_subscriptions;

/// The entry point of a handler.
type HandlerFn = fn(RawRequest) -> HandlerState;

/// The APIs with a handler, in key order.
#[rustfmt::skip] // One line each.
const HANDLERS: &[(ApiKey, HandlerFn)] = &[
    (ApiKey::Produce, |asked| asked.dispatch(produce::start)),
    (ApiKey::Fetch, |asked| asked.dispatch(fetch::start)),
    (ApiKey::ListOffsets, |asked| asked.run_async(list_offsets::handle)),
    (ApiKey::Metadata, |asked| asked.run_sync_or_close(RequestContext::has_no_live_brokers, metadata::handle)),
    (ApiKey::OffsetCommit, |asked| asked.run_async(offset_commit::handle)),
    (ApiKey::OffsetFetch, |asked| asked.run_async(offset_fetch::handle)),
    (ApiKey::FindCoordinator, |asked| asked.run_sync_or_close(RequestContext::has_no_live_brokers, find_coordinator::handle)),
    (ApiKey::JoinGroup, |asked| asked.run_async(join_group::handle)),
    (ApiKey::Heartbeat, |asked| asked.run_async(heartbeat::handle)),
    (ApiKey::LeaveGroup, |asked| asked.run_async(leave_group::handle)),
    (ApiKey::SyncGroup, |asked| asked.run_async(sync_group::handle)),
    (ApiKey::DescribeGroups, |asked| asked.run_async(describe_groups::handle)),
    (ApiKey::ListGroups, |asked| asked.run_async(list_groups::handle)),
    (ApiKey::SaslHandshake, |asked| asked.run_sync(sasl_handshake::handle)),
    (ApiKey::ApiVersions, |asked| asked.run_sync(|call, request| api_versions::handle(call, request, advertised_apis(&call.image)))),
    (ApiKey::CreateTopics, |asked| asked.run_async(create_topics::handle)),
    (ApiKey::DeleteTopics, |asked| asked.run_async(delete_topics::handle)),
    (ApiKey::DeleteRecords, |asked| asked.run_async(delete_records::handle)),
    (ApiKey::InitProducerId, |asked| asked.run_async(init_producer_id::handle)),
    (ApiKey::OffsetForLeaderEpoch, |asked| asked.run_sync(offset_for_leader_epoch::handle)),
    (ApiKey::AddPartitionsToTxn, |asked| asked.run_async(add_partitions_to_txn::handle)),
    (ApiKey::AddOffsetsToTxn, |asked| asked.run_async(add_offsets_to_txn::handle)),
    (ApiKey::EndTxn, |asked| asked.run_async(end_txn::handle)),
    (ApiKey::WriteTxnMarkers, |asked| asked.run_async(write_txn_markers::handle)),
    (ApiKey::TxnOffsetCommit, |asked| asked.run_async(txn_offset_commit::handle)),
    (ApiKey::DescribeAcls, |asked| asked.run_async_or_close(describe_acls::has_unknown_enum, describe_acls::handle)),
    (ApiKey::CreateAcls, |asked| asked.run_async_or_close(create_acls::has_unknown_enum, create_acls::handle)),
    (ApiKey::DeleteAcls, |asked| asked.run_async_or_close(delete_acls::has_unknown_enum, delete_acls::handle)),
    (ApiKey::DescribeConfigs, |asked| asked.run_async(describe_configs::handle)),
    (ApiKey::AlterConfigs, |asked| asked.run_async(alter_configs::handle)),
    (ApiKey::AlterReplicaLogDirs, |asked| asked.run_async(alter_replica_log_dirs::handle)),
    (ApiKey::DescribeLogDirs, |asked| asked.run_async(describe_log_dirs::handle)),
    (ApiKey::SaslAuthenticate, |asked| asked.run_sync(sasl_authenticate::handle)),
    (ApiKey::CreatePartitions, |asked| asked.run_async(create_partitions::handle)),
    (ApiKey::CreateDelegationToken, |asked| asked.run_sync(delegation_tokens::handle::<_, CreateDelegationTokenRequest>)),
    (ApiKey::RenewDelegationToken, |asked| asked.run_sync(delegation_tokens::handle::<_, RenewDelegationTokenRequest>)),
    (ApiKey::ExpireDelegationToken, |asked| asked.run_sync(delegation_tokens::handle::<_, ExpireDelegationTokenRequest>)),
    (ApiKey::DescribeDelegationToken, |asked| asked.run_sync(delegation_tokens::handle::<_, DescribeDelegationTokenRequest>)),
    (ApiKey::DeleteGroups, |asked| asked.run_async(delete_groups::handle)),
    (ApiKey::ElectLeaders, |asked| asked.run_async(elect_leaders::handle)),
    (ApiKey::IncrementalAlterConfigs, |asked| asked.run_async(alter_mirror::handle)),
    (ApiKey::AlterPartitionReassignments, |asked| asked.run_async(alter_partition_reassignments::handle)),
    (ApiKey::ListPartitionReassignments, |asked| asked.run_async(list_partition_reassignments::handle)),
    (ApiKey::OffsetDelete, |asked| asked.run_async(offset_delete::handle)),
    (ApiKey::DescribeClientQuotas, |asked| asked.run_sync(describe_client_quotas::handle)),
    (ApiKey::AlterClientQuotas, |asked| asked.run_async(alter_client_quotas::handle)),
    (ApiKey::DescribeUserScramCredentials, |asked| asked.run_sync(describe_user_scram_credentials::handle)),
    (ApiKey::AlterUserScramCredentials, |asked| asked.run_async(alter_user_scram_credentials::handle)),
    (ApiKey::DescribeQuorum, |asked| asked.run_async(broker_report::handle)),
    (ApiKey::UpdateFeatures, |asked| asked.run_async(update_features::handle)),
    (ApiKey::DescribeCluster, |asked| asked.run_sync_or_close(describe_cluster::has_no_live_brokers, describe_cluster::handle)),
    (ApiKey::DescribeProducers, |asked| asked.run_async(describe_producers::handle)),
    (ApiKey::UnregisterBroker, |asked| asked.run_async(unregister_broker::handle)),
    (ApiKey::DescribeTransactions, |asked| asked.run_async(describe_transactions::handle)),
    (ApiKey::ListTransactions, |asked| asked.run_async(list_transactions::handle)),
    (ApiKey::ConsumerGroupHeartbeat, |asked| asked.run_async(consumer_group_heartbeat::handle)),
    (ApiKey::ConsumerGroupDescribe, |asked| asked.run_async(consumer_group_describe::handle)),
    (ApiKey::GetTelemetrySubscriptions, |asked| asked.run_sync(get_telemetry_subscriptions::handle)),
    (ApiKey::PushTelemetry, |asked| asked.run_sync(push_telemetry::handle)),
    (ApiKey::ListConfigResources, |asked| asked.run_sync(list_config_resources::handle)),
    (ApiKey::DescribeTopicPartitions, |asked| asked.run_sync_or_close(RequestContext::has_no_live_brokers, describe_topic_partitions::handle)),
    (ApiKey::ShareGroupHeartbeat, |asked| asked.run_async(share_group_heartbeat::handle)),
    (ApiKey::ShareGroupDescribe, |asked| asked.run_async(share_group_describe::handle)),
    (ApiKey::ShareFetch, |asked| asked.dispatch(share_fetch::start)),
    (ApiKey::ShareAcknowledge, |asked| asked.run_async(share_acknowledge::handle)),
    (ApiKey::AddRaftVoter, |asked| asked.run_async(voters::add)),
    (ApiKey::RemoveRaftVoter, |asked| asked.run_async(voters::remove)),
    (ApiKey::InitializeShareGroupState, |asked| asked.run_async(share_state::handle::<InitializeShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupState, |asked| asked.run_async(share_state::handle::<ReadShareGroupStateRequest>)),
    (ApiKey::WriteShareGroupState, |asked| asked.run_async(share_state::handle::<WriteShareGroupStateRequest>)),
    (ApiKey::DeleteShareGroupState, |asked| asked.run_async(share_state::handle::<DeleteShareGroupStateRequest>)),
    (ApiKey::ReadShareGroupStateSummary, |asked| asked.run_async(share_state::handle::<ReadShareGroupStateSummaryRequest>)),
    (ApiKey::StreamsGroupHeartbeat, |asked| asked.run_async(streams_group_heartbeat::handle)),
    (ApiKey::StreamsGroupDescribe, |asked| asked.run_async(streams_group_describe::handle)),
    (ApiKey::DescribeShareGroupOffsets, |asked| asked.run_async(describe_share_group_offsets::handle)),
    (ApiKey::AlterShareGroupOffsets, |asked| asked.run_async(alter_share_group_offsets::handle)),
    (ApiKey::DeleteShareGroupOffsets, |asked| asked.run_async(delete_share_group_offsets::handle)),
    (ApiKey::StreamsGroupTopologyDescriptionUpdate, |asked| asked.run_async(topology_description::handle)),
    (ApiKey::UnregisterController, |asked| asked.run_async(voters::unregister)),
];

/// Returns the keys of the APIs that ApiVersions lists, in order. Clients use telemetry only if it is listed (D-7).
pub fn advertised_apis(image: &Image) -> impl Iterator<Item = ApiKey> + use<> {
    let has_telemetry = has_subscriptions(image);
    let apis = HANDLERS.iter().map(|(api, _)| *api);
    apis.filter(move |api| {
        has_telemetry || !matches!(api, ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry)
    })
}

/// Responds to a client that this listener cannot serve: ApiVersions lists only itself, and any other request closes
/// the connection.
pub fn respond_unsupported(header: &RequestHeader) -> HandlerResult {
    let version = header.api_version;
    if header.api_key != ApiKey::ApiVersions {
        return HandlerResult::Close;
    }
    match ApiKey::ApiVersions.versions().contains(&version) {
        true => respond(header, version, &api_versions::api_versions_only_response()),
        false => respond(
            header,
            ApiVersion(0),
            &api_versions::unsupported_version_response(),
        ),
    }
}

/// Returns true if the response can grow with the cluster's size, however small the request.
pub fn has_large_response(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::OffsetFetch
            | ApiKey::DescribeGroups
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::ListGroups
            | ApiKey::DescribeProducers
            | ApiKey::DescribeTransactions
            | ApiKey::ListTransactions
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribeTopicPartitions
            | ApiKey::ListPartitionReassignments
            | ApiKey::DescribeAcls
            | ApiKey::DeleteAcls
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials
    )
}

/// Starts handling one request.
pub fn start(
    node: &Arc<Node>,
    client: &ConnectionContext,
    header: &RequestHeader,
    body: Reader,
    meter: QuotaMeter,
) -> HandlerState {
    let api = header.api_key;
    let has_version = api.stable_versions().contains(&header.api_version)
        || api_versions::supported_versions(api, &node.config).contains(&header.api_version);
    if api == ApiKey::ApiVersions && !has_version {
        return HandlerState::Completed(respond(
            header,
            ApiVersion(0),
            &api_versions::unsupported_version_response(),
        ));
    }
    let handler = HANDLERS.iter().find(|(served, _)| *served == api);
    match handler {
        Some((_, handler)) if has_version => handler(RawRequest {
            ctx: RequestContext::new(node, client, header, meter),
            header: header.clone(),
            body,
        }),
        _ => HandlerState::Completed(HandlerResult::Close),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn produce_is_advertised_from_0_and_keys_ascend() {
        let advertised =
            api_versions::version_ranges(HANDLERS.iter().map(|(api, _)| *api), ApiKey::stable_versions);
        assert_eq!(advertised[0].api_key, 0);
        assert_eq!((advertised[0].min_version, advertised[0].max_version), (0, 13));
        assert!(advertised.is_sorted_by_key(|api| api.api_key));
    }
}
