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
mod private;

use std::sync::Arc;

use broker_data_path::request::dispatch::{Dispatcher, HandlerTable};
use broker_services::services::Services;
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
use self::private::{adapter, alter_mirror, describe_broker, describe_policies, schemas, sync_mirror};

/// The most frequent APIs come first.
static ALL_HANDLERS: [&HandlerTable; 3] = [
    &broker_data_path::produce_fetch::HANDLERS,
    &broker_handlers::HANDLERS,
    &ADMIN_HANDLERS,
];

/// The admin APIs and those of SASL, in key order.
#[rustfmt::skip] // One line each.
static ADMIN_HANDLERS: HandlerTable = &[
    (ApiKey::SaslHandshake, |raw| raw.run_sync(sasl_handshake::handle)),
    (ApiKey::CreateTopics, |raw| raw.run_async(create_topics::handle)),
    (ApiKey::DeleteTopics, |raw| raw.run_async(delete_topics::handle)),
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
    (ApiKey::ElectLeaders, |raw| raw.run_async(elect_leaders::handle)),
    (ApiKey::IncrementalAlterConfigs, |raw| raw.run_async(adapter::incremental_alter_configs)),
    (ApiKey::AlterPartitionReassignments, |raw| raw.run_async(alter_partition_reassignments::handle)),
    (ApiKey::ListPartitionReassignments, |raw| raw.run_async(list_partition_reassignments::handle)),
    (ApiKey::DescribeClientQuotas, |raw| raw.run_sync(describe_client_quotas::handle)),
    (ApiKey::AlterClientQuotas, |raw| raw.run_async(alter_client_quotas::handle)),
    (ApiKey::DescribeUserScramCredentials, |raw| raw.run_sync(describe_user_scram_credentials::handle)),
    (ApiKey::AlterUserScramCredentials, |raw| raw.run_async(alter_user_scram_credentials::handle)),
    (ApiKey::DescribeQuorum, |raw| raw.run_async(adapter::describe_quorum)),
    (ApiKey::UpdateFeatures, |raw| raw.run_async(update_features::handle)),
    (ApiKey::DescribeCluster, |raw| raw.run_sync_or_close(describe_cluster::has_no_live_brokers, describe_cluster::handle)),
    (ApiKey::UnregisterBroker, |raw| raw.run_async(unregister_broker::handle)),
    (ApiKey::ListConfigResources, |raw| raw.run_sync(list_config_resources::handle)),
    (ApiKey::AddRaftVoter, |raw| raw.run_async(voters::add)),
    (ApiKey::RemoveRaftVoter, |raw| raw.run_async(voters::remove)),
    (ApiKey::UnregisterController, |raw| raw.run_async(voters::unregister)),
    (ApiKey::DescribeBroker, |raw| raw.run_async(describe_broker::handle)),
    (ApiKey::SyncMirror, |raw| raw.run_async(sync_mirror::handle)),
    (ApiKey::AlterMirror, |raw| raw.run_async(alter_mirror::handle)),
    (ApiKey::DescribePolicies, |raw| raw.run_async(describe_policies::handle)),
    (ApiKey::AlterPolicy, |raw| raw.run_async(alter_policy::handle)),
    (ApiKey::CallSchemaRegistry, |raw| raw.run_async(schemas::call)),
    (ApiKey::ForwardSchemaWrite, |raw| raw.run_async(schemas::write)),
    (ApiKey::FetchSchemas, |raw| raw.run_async(schemas::fetch)),
    (ApiKey::ListRecordTimes, |raw| raw.run_async(private::list_record_times::handle)),
];

/// Returns the dispatcher for all APIs.
pub fn dispatcher(services: &Arc<Services>) -> Dispatcher {
    Dispatcher {
        services: Arc::clone(services),
        tables: &ALL_HANDLERS,
    }
}

#[cfg(test)]
mod tests {
    use broker_data_path::request::dispatch::advertised_apis;
    use server::cluster::api_versions;

    use super::*;

    #[test]
    fn produce_is_advertised_from_0_and_keys_ascend() {
        let apis = advertised_apis(&ALL_HANDLERS, &metadata::image::Image::default());
        let advertised = api_versions::version_ranges(apis, ApiKey::stable_versions);
        assert_eq!(advertised[0].api_key, 0);
        assert_eq!((advertised[0].min_version, advertised[0].max_version), (0, 13));
        assert!(advertised.is_sorted_by(|earlier, later| earlier.api_key < later.api_key));
    }
}
