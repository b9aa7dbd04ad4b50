//! One file per API: typed request in, typed response out. This file only finds the handler.
//!
//! A handler stands in the room of its subject, and has a line in [`SERVED`]:
//!
//! | Room | Subject |
//! |---|---|
//! | `records` | what is written to partitions and read from them |
//! | `topics` | topics, their partitions, and who leads those |
//! | `groups` | groups of every kind: coordinators, members, offsets |
//! | `transactions` | ids of producers, and what they write together |
//! | `configs` | configured resources |
//! | `cluster` | what is served, brokers, controllers, disks |
//! | `login` | what is left of logins: they come before all of this |
//! | `access` | who may do what, and how much: rules, quotas, credentials |
//!
//! What every room may use stands beside this file: `call` and `answer` (around a request), `rights` (what a client may do),
//! `partitions`, `topic_names`, `operations`. What one room shares is a file in it. Must not: decide what an API answers.

mod access;
pub mod answer;
mod asked;
pub mod call;
mod cluster;
mod configs;
mod groups;
pub mod login;
mod operations;
mod partitions;
mod put_off;
mod records;
mod remembered;
mod rights;
pub mod session;
mod topic_names;
mod topics;
mod transactions;

use std::sync::Arc;

use wire::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use wire::{ApiKey, ApiVersion, Reader, RequestHeader};

use self::access::{
    alter_client_quotas, alter_user_scram_credentials, create_acls, delegation_tokens, delete_acls,
    describe_acls, describe_client_quotas, describe_user_scram_credentials,
};
use self::answer::{Answer, Begun, plain};
use self::asked::Asked;
use self::call::{Call, Client};
use self::cluster::{
    alter_replica_log_dirs, api_versions, describe_cluster, describe_log_dirs, describe_quorum,
    unregister_broker, update_features, voters,
};
use self::configs::{alter_configs, describe_configs, incremental_alter_configs, list_config_resources};
use self::groups::{
    delete_groups, describe_groups, find_coordinator, heartbeat, join_group, leave_group, list_groups,
    offset_commit, offset_delete, offset_fetch, sync_group, txn_offset_commit,
};
use self::login::{sasl_authenticate, sasl_handshake};
use self::records::{delete_records, fetch, list_offsets, offset_for_leader_epoch, produce};
use self::topics::{
    alter_partition_reassignments, create_partitions, create_topics, delete_topics,
    describe_topic_partitions, elect_leaders, list_partition_reassignments, metadata,
};
use self::transactions::{
    add_offsets_to_txn, add_partitions_to_txn, describe_producers, describe_transactions, end_txn,
    init_producer_id, list_transactions, write_txn_markers,
};
use crate::node::Node;
use crate::quotas::Meter;

/// How a request gets to its handler.
type Way = fn(Asked) -> Begun;

/// The APIs with a handler, by key: what ApiVersions advertises.
#[rustfmt::skip] // One line each.
const SERVED: &[(ApiKey, Way)] = &[
    (ApiKey::Produce, |asked| asked.begin(produce::begin)),
    (ApiKey::Fetch, |asked| asked.begin(fetch::begin)),
    (ApiKey::ListOffsets, |asked| asked.later(list_offsets::answer)),
    (ApiKey::Metadata, |asked| asked.at_once_unless(Call::names_nobody, metadata::answer)),
    (ApiKey::OffsetCommit, |asked| asked.later(offset_commit::answer)),
    (ApiKey::OffsetFetch, |asked| asked.later(offset_fetch::answer)),
    (ApiKey::FindCoordinator, |asked| asked.at_once_unless(Call::names_nobody, find_coordinator::answer)),
    (ApiKey::JoinGroup, |asked| asked.later(join_group::answer)),
    (ApiKey::Heartbeat, |asked| asked.later(heartbeat::answer)),
    (ApiKey::LeaveGroup, |asked| asked.later(leave_group::answer)),
    (ApiKey::SyncGroup, |asked| asked.later(sync_group::answer)),
    (ApiKey::DescribeGroups, |asked| asked.later(describe_groups::answer)),
    (ApiKey::ListGroups, |asked| asked.later(list_groups::answer)),
    (ApiKey::SaslHandshake, |asked| asked.at_once(sasl_handshake::answer)),
    (ApiKey::ApiVersions, |asked| asked.at_once(|call, request| api_versions::answer(call, request, served()))),
    (ApiKey::CreateTopics, |asked| asked.later(create_topics::answer)),
    (ApiKey::DeleteTopics, |asked| asked.later(delete_topics::answer)),
    (ApiKey::DeleteRecords, |asked| asked.later(delete_records::answer)),
    (ApiKey::InitProducerId, |asked| asked.later(init_producer_id::answer)),
    (ApiKey::OffsetForLeaderEpoch, |asked| asked.at_once(offset_for_leader_epoch::answer)),
    (ApiKey::AddPartitionsToTxn, |asked| asked.later(add_partitions_to_txn::answer)),
    (ApiKey::AddOffsetsToTxn, |asked| asked.later(add_offsets_to_txn::answer)),
    (ApiKey::EndTxn, |asked| asked.later(end_txn::answer)),
    (ApiKey::WriteTxnMarkers, |asked| asked.later(write_txn_markers::answer)),
    (ApiKey::TxnOffsetCommit, |asked| asked.later(txn_offset_commit::answer)),
    (ApiKey::DescribeAcls, |asked| asked.later_unless(describe_acls::names_the_unknown, describe_acls::answer)),
    (ApiKey::CreateAcls, |asked| asked.later_unless(create_acls::names_the_unknown, create_acls::answer)),
    (ApiKey::DeleteAcls, |asked| asked.later_unless(delete_acls::names_the_unknown, delete_acls::answer)),
    (ApiKey::DescribeConfigs, |asked| asked.later(describe_configs::answer)),
    (ApiKey::AlterConfigs, |asked| asked.later(alter_configs::answer)),
    (ApiKey::AlterReplicaLogDirs, |asked| asked.later(alter_replica_log_dirs::answer)),
    (ApiKey::DescribeLogDirs, |asked| asked.later(describe_log_dirs::answer)),
    (ApiKey::SaslAuthenticate, |asked| asked.at_once(sasl_authenticate::answer)),
    (ApiKey::CreatePartitions, |asked| asked.later(create_partitions::answer)),
    (ApiKey::CreateDelegationToken, |asked| asked.at_once(delegation_tokens::answer::<CreateDelegationTokenRequest>)),
    (ApiKey::RenewDelegationToken, |asked| asked.at_once(delegation_tokens::answer::<RenewDelegationTokenRequest>)),
    (ApiKey::ExpireDelegationToken, |asked| asked.at_once(delegation_tokens::answer::<ExpireDelegationTokenRequest>)),
    (ApiKey::DescribeDelegationToken, |asked| asked.at_once(delegation_tokens::answer::<DescribeDelegationTokenRequest>)),
    (ApiKey::DeleteGroups, |asked| asked.later(delete_groups::answer)),
    (ApiKey::ElectLeaders, |asked| asked.later(elect_leaders::answer)),
    (ApiKey::IncrementalAlterConfigs, |asked| asked.later(incremental_alter_configs::answer)),
    (ApiKey::AlterPartitionReassignments, |asked| asked.later(alter_partition_reassignments::answer)),
    (ApiKey::ListPartitionReassignments, |asked| asked.later(list_partition_reassignments::answer)),
    (ApiKey::OffsetDelete, |asked| asked.later(offset_delete::answer)),
    (ApiKey::DescribeClientQuotas, |asked| asked.at_once(describe_client_quotas::answer)),
    (ApiKey::AlterClientQuotas, |asked| asked.later(alter_client_quotas::answer)),
    (ApiKey::DescribeUserScramCredentials, |asked| asked.at_once(describe_user_scram_credentials::answer)),
    (ApiKey::AlterUserScramCredentials, |asked| asked.later(alter_user_scram_credentials::answer)),
    (ApiKey::DescribeQuorum, |asked| asked.later(describe_quorum::answer)),
    (ApiKey::UpdateFeatures, |asked| asked.later(update_features::answer)),
    (ApiKey::DescribeCluster, |asked| asked.at_once_unless(describe_cluster::names_nobody, describe_cluster::answer)),
    (ApiKey::DescribeProducers, |asked| asked.later(describe_producers::answer)),
    (ApiKey::UnregisterBroker, |asked| asked.later(unregister_broker::answer)),
    (ApiKey::DescribeTransactions, |asked| asked.later(describe_transactions::answer)),
    (ApiKey::ListTransactions, |asked| asked.later(list_transactions::answer)),
    (ApiKey::ListConfigResources, |asked| asked.at_once(list_config_resources::answer)),
    (ApiKey::DescribeTopicPartitions, |asked| asked.at_once_unless(Call::names_nobody, describe_topic_partitions::answer)),
    (ApiKey::AddRaftVoter, |asked| asked.later(voters::add)),
    (ApiKey::RemoveRaftVoter, |asked| asked.later(voters::remove)),
    (ApiKey::UnregisterController, |asked| asked.later(voters::unregister)),
];

/// The keys of what is served, in their order.
fn served() -> impl Iterator<Item = ApiKey> {
    SERVED.iter().map(|(api, _)| *api)
}

/// Answers somebody who cannot be served where he is: ApiVersions names nothing but itself, and everything else ends the
/// connection.
pub fn nothing_is_served(header: &RequestHeader) -> Answer {
    let version = header.api_version;
    if header.api_key != ApiKey::ApiVersions {
        return Answer::Close;
    }
    match ApiKey::ApiVersions.versions().contains(&version) {
        true => plain(header, version, &api_versions::alone()),
        false => plain(header, ApiVersion(0), &api_versions::ask_again()),
    }
}

/// Whether the answer may be as long as the cluster is large, however short the request.
pub fn answers_at_length(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::OffsetFetch
            | ApiKey::DescribeGroups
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

/// Starts to answer one request.
pub fn begin(node: &Arc<Node>, client: &Client, header: &RequestHeader, body: Reader, meter: Meter) -> Begun {
    let api = header.api_key;
    let has_version = api.stable_versions().contains(&header.api_version)
        || api_versions::versions(api, &node.config).contains(&header.api_version);
    if api == ApiKey::ApiVersions && !has_version {
        return Begun::Ended(plain(header, ApiVersion(0), &api_versions::ask_again()));
    }
    let way = SERVED.iter().find(|(served, _)| *served == api);
    match way {
        Some((_, way)) if has_version => way(Asked {
            call: Call::new(node, client, header, meter),
            header: header.clone(),
            body,
        }),
        _ => Begun::Ended(Answer::Close),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn produce_is_advertised_from_0_and_keys_ascend() {
        let advertised = api_versions::ranges(served(), ApiKey::stable_versions);
        assert_eq!(advertised[0].api_key, 0);
        assert_eq!((advertised[0].min_version, advertised[0].max_version), (0, 13));
        assert!(advertised.is_sorted_by_key(|api| api.api_key));
    }
}
