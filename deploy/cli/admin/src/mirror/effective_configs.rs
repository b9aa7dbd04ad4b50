//! Reads the effective configs of topics and groups.

use std::collections::BTreeMap;

use cli_client::Cluster;
use cli_client::describe::{GROUP_RESOURCE, TOPIC_RESOURCE, configs_request};
use cli_io::error::CliError;
use mirror::configs::{ConfigLevel, SourceConfig};
use wire::ErrorCode;

const RESOURCES_PER_REQUEST: usize = 200;

/// The effective configs of one topic or group.
pub(super) type Configs = Vec<SourceConfig>;

/// The configs of each name, or the error for it.
type Described = BTreeMap<String, Result<Configs, ErrorCode>>;

/// Describes the configs of topics.
pub(super) async fn describe_topics(cluster: &mut Cluster, names: &[String]) -> Result<Described, CliError> {
    describe(cluster, TOPIC_RESOURCE, names).await
}

/// Describes the configs of groups.
pub(super) async fn describe_groups(cluster: &mut Cluster, names: &[String]) -> Result<Described, CliError> {
    describe(cluster, GROUP_RESOURCE, names).await
}

async fn describe(cluster: &mut Cluster, resource_type: i8, names: &[String]) -> Result<Described, CliError> {
    let mut described = Described::new();
    for chunk in names.chunks(RESOURCES_PER_REQUEST) {
        let request = configs_request(resource_type, chunk.iter().cloned(), None);
        for result in cluster.any().call(4, &request).await?.1.results {
            if result.error_code.is_error() {
                described.insert(result.resource_name, Err(result.error_code));
                continue;
            }
            let configs = result.configs.into_iter().filter_map(|config| {
                Some(SourceConfig {
                    key: config.name,
                    value: config.value?,
                    level: ConfigLevel::from_number(config.config_source),
                })
            });
            described.insert(result.resource_name, Ok(configs.collect()));
        }
    }
    Ok(described)
}
