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

mod audited;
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
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest,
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
use crate::quotas::QuotaMeter;
use crate::services::Services;
use crate::telemetry::has_subscriptions;

/// The entry point of a handler.
type HandlerFn = fn(RawRequest) -> HandlerState;

/// The APIs with a handler, in key order.
#[rustfmt::skip] // One line each.
const HANDLERS: &[(ApiKey, HandlerFn)] = &[
    (ApiKey::Produce, |raw| raw.dispatch(produce::start)),
    (ApiKey::Fetch, |raw| raw.dispatch(fetch::start)),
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
    (ApiKey::SaslHandshake, |raw| raw.run_sync(sasl_handshake::handle)),
    (ApiKey::ApiVersions, |raw| raw.run_sync(|call, request| api_versions::handle(call, request, advertised_apis(&call.image)))),
    (ApiKey::CreateTopics, |raw| raw.run_async(create_topics::handle)),
    (ApiKey::DeleteTopics, |raw| raw.run_async(delete_topics::handle)),
    (ApiKey::DeleteRecords, |raw| raw.run_async(delete_records::handle)),
    (ApiKey::InitProducerId, |raw| raw.run_async(init_producer_id::handle)),
    (ApiKey::OffsetForLeaderEpoch, |raw| raw.run_sync(offset_for_leader_epoch::handle)),
    (ApiKey::AddPartitionsToTxn, |raw| raw.run_async(add_partitions_to_txn::handle)),
    (ApiKey::AddOffsetsToTxn, |raw| raw.run_async(add_offsets_to_txn::handle)),
    (ApiKey::EndTxn, |raw| raw.run_async(end_txn::handle)),
    (ApiKey::WriteTxnMarkers, |raw| raw.run_async(write_txn_markers::handle)),
    (ApiKey::TxnOffsetCommit, |raw| raw.run_async(txn_offset_commit::handle)),
    (ApiKey::DescribeAcls, |raw| raw.run_async_or_close(describe_acls::has_unknown_enum, describe_acls::handle)),
    (ApiKey::CreateAcls, |raw| raw.run_async_or_close(create_acls::has_unknown_enum, create_acls::handle)),
    (ApiKey::DeleteAcls, |raw| raw.run_async_or_close(delete_acls::has_unknown_enum, delete_acls::handle)),
    (ApiKey::DescribeConfigs, |raw| raw.run_async(describe_configs::handle)),
    (ApiKey::AlterConfigs, |raw| raw.run_async(alter_configs::handle)),
    (ApiKey::AlterReplicaLogDirs, |raw| raw.run_async(alter_replica_log_dirs::handle)),
    (ApiKey::DescribeLogDirs, |raw| raw.run_async(describe_log_dirs::handle)),
    (ApiKey::SaslAuthenticate, |raw| raw.run_sync(sasl_authenticate::handle)),
    (ApiKey::CreatePartitions, |raw| raw.run_async(create_partitions::handle)),
    (ApiKey::CreateDelegationToken, |raw| raw.run_async(delegation_tokens::create)),
    (ApiKey::RenewDelegationToken, |raw| raw.run_async(delegation_tokens::renew)),
    (ApiKey::ExpireDelegationToken, |raw| raw.run_async(delegation_tokens::expire)),
    (ApiKey::DescribeDelegationToken, |raw| raw.run_sync(delegation_tokens::describe)),
    (ApiKey::DeleteGroups, |raw| raw.run_async(delete_groups::handle)),
    (ApiKey::ElectLeaders, |raw| raw.run_async(elect_leaders::handle)),
    (ApiKey::IncrementalAlterConfigs, |raw| raw.run_async(alter_mirror::handle)),
    (ApiKey::AlterPartitionReassignments, |raw| raw.run_async(alter_partition_reassignments::handle)),
    (ApiKey::ListPartitionReassignments, |raw| raw.run_async(list_partition_reassignments::handle)),
    (ApiKey::OffsetDelete, |raw| raw.run_async(offset_delete::handle)),
    (ApiKey::DescribeClientQuotas, |raw| raw.run_sync(describe_client_quotas::handle)),
    (ApiKey::AlterClientQuotas, |raw| raw.run_async(alter_client_quotas::handle)),
    (ApiKey::DescribeUserScramCredentials, |raw| raw.run_sync(describe_user_scram_credentials::handle)),
    (ApiKey::AlterUserScramCredentials, |raw| raw.run_async(alter_user_scram_credentials::handle)),
    (ApiKey::DescribeQuorum, |raw| raw.run_async(broker_report::handle)),
    (ApiKey::UpdateFeatures, |raw| raw.run_async(update_features::handle)),
    (ApiKey::DescribeCluster, |raw| raw.run_sync_or_close(describe_cluster::has_no_live_brokers, describe_cluster::handle)),
    (ApiKey::DescribeProducers, |raw| raw.run_async(describe_producers::handle)),
    (ApiKey::UnregisterBroker, |raw| raw.run_async(unregister_broker::handle)),
    (ApiKey::DescribeTransactions, |raw| raw.run_async(describe_transactions::handle)),
    (ApiKey::ListTransactions, |raw| raw.run_async(list_transactions::handle)),
    (ApiKey::ConsumerGroupHeartbeat, |raw| raw.run_async(consumer_group_heartbeat::handle)),
    (ApiKey::ConsumerGroupDescribe, |raw| raw.run_async(consumer_group_describe::handle)),
    (ApiKey::GetTelemetrySubscriptions, |raw| raw.run_sync(get_telemetry_subscriptions::handle)),
    (ApiKey::PushTelemetry, |raw| raw.run_sync(push_telemetry::handle)),
    (ApiKey::ListConfigResources, |raw| raw.run_sync(list_config_resources::handle)),
    (ApiKey::DescribeTopicPartitions, |raw| raw.run_sync_or_close(RequestContext::has_no_live_brokers, describe_topic_partitions::handle)),
    (ApiKey::ShareGroupHeartbeat, |raw| raw.run_async(share_group_heartbeat::handle)),
    (ApiKey::ShareGroupDescribe, |raw| raw.run_async(share_group_describe::handle)),
    (ApiKey::ShareFetch, |raw| raw.dispatch(share_fetch::start)),
    (ApiKey::ShareAcknowledge, |raw| raw.run_async(share_acknowledge::handle)),
    (ApiKey::AddRaftVoter, |raw| raw.run_async(voters::add)),
    (ApiKey::RemoveRaftVoter, |raw| raw.run_async(voters::remove)),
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
    (ApiKey::UnregisterController, |raw| raw.run_async(voters::unregister)),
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
    if ApiKey::ApiVersions.versions().contains(&version) {
        respond(header, version, &api_versions::api_versions_only_response())
    } else {
        respond(
            header,
            ApiVersion(0),
            &api_versions::unsupported_version_response(),
        )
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
    services: &Arc<Services>,
    client: &ConnectionContext,
    header: &RequestHeader,
    body: Reader,
    meter: QuotaMeter,
) -> HandlerState {
    let api = header.api_key;
    let has_version = api.stable_versions().contains(&header.api_version)
        || api_versions::supported_versions(api, &services.node.config).contains(&header.api_version);
    if api == ApiKey::ApiVersions && !has_version {
        return HandlerState::Completed(respond(
            header,
            ApiVersion(0),
            &api_versions::unsupported_version_response(),
        ));
    }
    let handler = HANDLERS.iter().find(|(served, _)| *served == api);
    match handler {
        Some((_, handler)) if has_version => audited::run(
            *handler,
            RawRequest {
                ctx: RequestContext::new(services, client, header, meter),
                header: header.clone(),
                body,
            },
        ),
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
