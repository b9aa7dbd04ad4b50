//! The resource whose configuration is read or changed, and the broker to contact for it.

use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::describe::{BROKER_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE, configs_request};
use cli_client::errors::{check_error, only_entry};
use cli_io::error::CliError;
use ids::BrokerId;
use metadata::record::ConfigResource;
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResult};

/// A configuration resource.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConfigResource")]
pub enum ConfigTarget {
    Topic(String),
    Broker(i32),
    /// The cluster-wide defaults for all brokers.
    AllBrokers,
    Group(String),
    /// A client metrics subscription.
    ClientMetrics(String),
}

impl ConfigTarget {
    /// Returns the code of the source of a value that is set on this resource itself.
    pub const fn own_source(&self) -> i8 {
        match self {
            Self::Topic(_) => 1,
            Self::Broker(_) => 2,
            Self::AllBrokers => 3,
            Self::ClientMetrics(_) => 7,
            Self::Group(_) => 8,
        }
    }

    /// Returns the resource as the metadata names it.
    pub fn resource(&self) -> ConfigResource {
        match self.clone() {
            Self::Topic(name) => ConfigResource::Topic(name),
            Self::Broker(id) => ConfigResource::Broker(BrokerId(id)),
            Self::AllBrokers => ConfigResource::ClusterDefault,
            Self::Group(name) => ConfigResource::Group(name),
            Self::ClientMetrics(name) => ConfigResource::ClientMetrics(name),
        }
    }
}

impl std::str::FromStr for ConfigTarget {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bad = || {
            format!(
                "invalid target {text:?}; expected topic:NAME, broker:ID, brokers, group:NAME or \
             client-metrics:NAME"
            )
        };
        match text.split_once(':') {
            Some(("topic", name)) if !name.is_empty() => Ok(Self::Topic(name.to_owned())),
            Some(("group", name)) if !name.is_empty() => Ok(Self::Group(name.to_owned())),
            Some(("client-metrics", name)) if !name.is_empty() => Ok(Self::ClientMetrics(name.to_owned())),
            Some(("broker", id)) => id.parse().map(Self::Broker).map_err(|_| bad()),
            None if text == "brokers" => Ok(Self::AllBrokers),
            _ => Err(bad()),
        }
    }
}

impl std::fmt::Display for ConfigTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic:{name}"),
            Self::Broker(id) => write!(f, "broker:{id}"),
            Self::AllBrokers => f.write_str("brokers"),
            Self::Group(name) => write!(f, "group:{name}"),
            Self::ClientMetrics(name) => write!(f, "client-metrics:{name}"),
        }
    }
}

/// Returns the resource's type code and name on the wire.
pub fn wire_resource(target: &ConfigTarget) -> (i8, String) {
    const CLIENT_METRICS: i8 = 16;
    match target {
        ConfigTarget::Topic(name) => (TOPIC_RESOURCE, name.clone()),
        ConfigTarget::Broker(id) => (BROKER_RESOURCE, id.to_string()),
        ConfigTarget::AllBrokers => (BROKER_RESOURCE, String::new()),
        ConfigTarget::Group(name) => (GROUP_RESOURCE, name.clone()),
        ConfigTarget::ClientMetrics(name) => (CLIENT_METRICS, name.clone()),
    }
}

/// Builds a request for the configuration of `target`. `keys` of `None` means all keys.
pub fn describe_request(target: &ConfigTarget, keys: Option<Vec<String>>) -> DescribeConfigsRequest {
    let (resource_type, resource_name) = wire_resource(target);
    configs_request(resource_type, [resource_name], keys.as_deref())
}

/// Returns the result for `target`, or the error that the broker reported for it.
pub fn checked_result<'a>(
    target: &ConfigTarget,
    results: &'a [DescribeConfigsResult],
) -> Result<&'a DescribeConfigsResult, CliError> {
    let result = only_entry(results, &target.to_string())?;
    let reason = result.error_message.as_deref();
    check_error(result.error_code, reason, &target.to_string())?;
    Ok(result)
}

/// Connects to the right broker: a broker's own configuration needs that broker, and any broker serves the rest.
pub async fn client_for(cluster: &mut Cluster, target: &ConfigTarget) -> Result<Client, CliError> {
    cluster.metadata(&[]).await?;
    if let ConfigTarget::Broker(id) = target {
        return cluster.checkout(*id).await;
    }
    let current = cluster.any().address().clone();
    let mut addresses = vec![current.clone()];
    addresses.extend(
        cluster
            .brokers()
            .values()
            .filter(|address| **address != current)
            .cloned(),
    );
    Ok(Client::connect(&cluster.conn_config().with_brokers(addresses)).await?)
}
