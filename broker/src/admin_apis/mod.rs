//! The handlers of the admin APIs, one file per API, and the list of all APIs that a broker serves.
//!
//! | Module | Subject |
//! |---|---|
//! | `configs` | config resources and quotas |
//! | `cluster` | brokers and log directories |
//! | `private` | Millrace's own APIs |
//!
//! The admin APIs that controllers serve too are in the crate [`server`].
//!
//! This module must not decide what an API returns.

mod cluster;
mod configs;
mod local;
pub mod private;

use std::sync::Arc;

use broker_groups::handlers::GroupDependencies;
use broker_produce_fetch::{DataPath, ProduceChecks};
use broker_requests::dispatch::{Dispatcher, HandlerTable};
use server::cluster::{unregister_broker, update_features, voters};
use server::configs::{alter_configs, describe_configs};
use server::sasl::{sasl_authenticate, sasl_handshake};
use server::security::{
    alter_client_quotas, alter_policy, alter_user_scram_credentials, create_acls, delegation_tokens,
    delete_acls, describe_acls, describe_user_scram_credentials,
};
use server::topics::{
    alter_partition_reassignments, create_partitions, create_topics, delete_topics, elect_leaders,
    list_partition_reassignments,
};
use wire::ApiKey;

use self::cluster::{alter_replica_log_dirs, describe_cluster, describe_log_dirs};
use self::configs::{describe_client_quotas, list_config_resources};
use self::private::{adapter, describe_broker, describe_policies};
use crate::components::Components;

/// The admin APIs and those of SASL, in key order.
#[rustfmt::skip] // One line each.
static HANDLERS: HandlerTable<Arc<Components>> = &[
    (ApiKey::SaslHandshake, |raw, _| raw.run_sync(sasl_handshake::handle)),
    (ApiKey::CreateTopics, |raw, _| raw.run_async(create_topics::handle)),
    (ApiKey::DeleteTopics, |raw, _| raw.run_async(delete_topics::handle)),
    (ApiKey::DescribeAcls, |raw, _| raw.run_async_or_close(describe_acls::has_unknown_enum, describe_acls::handle)),
    (ApiKey::CreateAcls, |raw, _| raw.run_async_or_close(create_acls::has_unknown_enum, create_acls::handle)),
    (ApiKey::DeleteAcls, |raw, _| raw.run_async_or_close(delete_acls::has_unknown_enum, delete_acls::handle)),
    (ApiKey::DescribeConfigs, |raw, _| raw.run_async(describe_configs::handle)),
    (ApiKey::AlterConfigs, |raw, _| raw.run_async(alter_configs::handle)),
    (ApiKey::AlterReplicaLogDirs, |raw, _| raw.run_async(alter_replica_log_dirs::handle)),
    (ApiKey::DescribeLogDirs, |raw, _| raw.run_async(describe_log_dirs::handle)),
    (ApiKey::SaslAuthenticate, |raw, _| raw.run_sync(sasl_authenticate::handle)),
    (ApiKey::CreatePartitions, |raw, _| raw.run_async(create_partitions::handle)),
    (ApiKey::CreateDelegationToken, |raw, _| raw.run_async(delegation_tokens::create)),
    (ApiKey::RenewDelegationToken, |raw, _| raw.run_async(delegation_tokens::renew)),
    (ApiKey::ExpireDelegationToken, |raw, _| raw.run_async(delegation_tokens::expire)),
    (ApiKey::DescribeDelegationToken, |raw, _| raw.run_sync(delegation_tokens::describe)),
    (ApiKey::ElectLeaders, |raw, _| raw.run_async(elect_leaders::handle)),
    (ApiKey::IncrementalAlterConfigs, |raw, components| raw.run_async_with(components, adapter::incremental_alter_configs)),
    (ApiKey::AlterPartitionReassignments, |raw, _| raw.run_async(alter_partition_reassignments::handle)),
    (ApiKey::ListPartitionReassignments, |raw, _| raw.run_async(list_partition_reassignments::handle)),
    (ApiKey::DescribeClientQuotas, |raw, _| raw.run_sync(describe_client_quotas::handle)),
    (ApiKey::AlterClientQuotas, |raw, _| raw.run_async(alter_client_quotas::handle)),
    (ApiKey::DescribeUserScramCredentials, |raw, _| raw.run_sync(describe_user_scram_credentials::handle)),
    (ApiKey::AlterUserScramCredentials, |raw, _| raw.run_async(alter_user_scram_credentials::handle)),
    (ApiKey::DescribeQuorum, |raw, components| raw.run_async_with(components, adapter::describe_quorum)),
    (ApiKey::UpdateFeatures, |raw, _| raw.run_async(update_features::handle)),
    (ApiKey::DescribeCluster, |raw, _| raw.run_sync_or_close(describe_cluster::has_no_live_brokers, describe_cluster::handle)),
    (ApiKey::UnregisterBroker, |raw, _| raw.run_async(unregister_broker::handle)),
    (ApiKey::ListConfigResources, |raw, _| raw.run_sync(list_config_resources::handle)),
    (ApiKey::AddRaftVoter, |raw, _| raw.run_async(voters::add)),
    (ApiKey::RemoveRaftVoter, |raw, _| raw.run_async(voters::remove)),
    (ApiKey::UnregisterController, |raw, _| raw.run_async(voters::unregister)),
    (ApiKey::DescribeBroker, |raw, components| raw.run_async_with(components, describe_broker::handle)),
    (ApiKey::DescribePolicies, |raw, _| raw.run_async(describe_policies::handle)),
    (ApiKey::AlterPolicy, |raw, _| raw.run_async(alter_policy::handle)),
];

/// Returns the dispatcher for all APIs.
pub fn dispatcher(components: &Arc<Components>) -> Arc<Dispatcher> {
    let checks = ProduceChecks {
        verifier: Arc::clone(&components.verifier),
        schemas: components.schemas.clone(),
    };
    let data_path = DataPath {
        fetch_sessions: Arc::clone(&components.fetch_sessions),
        checks: Arc::new(checks),
    };
    let groups = GroupDependencies {
        creator: Arc::clone(&components.creator),
        verifier: Arc::clone(&components.verifier),
        watcher: Arc::clone(&components.groups),
    };
    let mut dispatcher = Dispatcher::new(&components.storage);
    dispatcher.add(broker_produce_fetch::HANDLERS, &data_path);
    dispatcher.add(broker_topics::handlers::HANDLERS, &components.creator);
    dispatcher.add(broker_groups::handlers::HANDLERS, &groups);
    dispatcher.add(broker_transactions::handlers::HANDLERS, &());
    dispatcher.add(broker_share_groups::handlers::HANDLERS, &components.share);
    dispatcher.add(broker_mirrors::handlers::HANDLERS, &components.mirrors);
    dispatcher.add(broker_schema_registry::handlers::HANDLERS, &components.schemas);
    dispatcher.add(broker_telemetry::handlers::HANDLERS, &components.telemetry);
    dispatcher.add(broker_repair::handlers::HANDLERS, &components.scrubber);
    dispatcher.add(HANDLERS, components);
    Arc::new(dispatcher)
}

#[cfg(test)]
mod tests {
    use server::cluster::api_versions;

    use super::*;

    #[test]
    fn produce_is_advertised_from_0() {
        let advertised = api_versions::version_ranges([ApiKey::Produce].into_iter(), ApiKey::stable_versions);
        assert_eq!((advertised[0].min_version, advertised[0].max_version), (0, 13));
    }
}
