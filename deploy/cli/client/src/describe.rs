//! Describe requests to a broker, with results that hide protocol versions and sentinel values.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use config::format_host_port;
use findings::snapshot::BrokerView;
use metadata::feature::MIN_ISR_CONFIG;
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::describe_cluster::DescribeClusterBroker;
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::describe_topic_partitions::{
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic, TopicRequest,
};
use wire::messages::metadata::{MetadataRequestTopic, MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeConfigsRequest, DescribeTopicPartitionsRequest,
    MetadataRequest,
};

use super::client::Client;
use super::errors::{check_authenticated, check_error};

/// The timeout that the cluster gets for a change.
pub const CHANGE_TIMEOUT_MS: i32 = 30_000;

/// Kafka's resource type for the configuration of a topic.
pub const TOPIC_RESOURCE: i8 = 2;
/// Kafka's resource type for the configuration of a broker. An empty name selects the cluster-wide values.
pub const BROKER_RESOURCE: i8 = 4;
/// Kafka's resource type for the configuration of a group.
pub const GROUP_RESOURCE: i8 = 32;

/// The brokers of a cluster, as one broker sees them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClusterView {
    pub cluster_id: String,
    /// True if the list includes fenced brokers.
    pub fenced_listed: bool,
    /// Sorted by ID.
    pub brokers: Vec<BrokerView>,
}

/// One topic and its partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TopicView {
    pub name: String,
    pub id: String,
    pub internal: bool,
    /// Sorted by index.
    pub partitions: Vec<PartitionView>,
}

/// One partition. Brokers are identified by ID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionView {
    pub partition: i32,
    pub leader: Option<i32>,
    pub leader_epoch: Option<i32>,
    pub replicas: Vec<i32>,
    /// The ISR.
    pub in_sync: Vec<i32>,
    /// The offline replicas.
    pub offline: Vec<i32>,
    /// The ELR; `None` if the broker cannot report it.
    pub eligible_leaders: Option<Vec<i32>>,
    /// The last known leaders of a leaderless partition; `None` if the broker cannot report them.
    pub last_known_leaders: Option<Vec<i32>>,
}

/// Returns the cluster ID and the brokers.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn describe_cluster(client: &mut Client) -> Result<ClusterView, CliError> {
    describe_endpoints(client, 1).await
}

/// Asks a controller for the cluster ID and the controllers, which take the place of the brokers.
///
/// # Errors
/// The controller does not respond or returns an error.
pub async fn describe_controllers(client: &mut Client) -> Result<ClusterView, CliError> {
    describe_endpoints(client, 2).await
}

/// Creates a missing topic as Kafka's clients do, if the broker allows that.
///
/// # Errors
/// The broker does not respond.
pub async fn request_automatic_creation(client: &mut Client, topic: &str) -> Result<(), CliError> {
    let request = MetadataRequest {
        allow_auto_topic_creation: true,
        ..metadata_request(&[topic])
    };
    client.call(9, &request).await?;
    Ok(())
}

async fn describe_endpoints(client: &mut Client, endpoint_type: i8) -> Result<ClusterView, CliError> {
    let request = DescribeClusterRequest {
        endpoint_type,
        include_fenced_brokers: true,
        ..Default::default()
    };
    let (version, response) = client.call(2, &request).await?;
    check_error(
        response.error_code,
        response.error_message.as_deref(),
        "cannot describe the cluster",
    )?;
    let broker = |broker: &DescribeClusterBroker| BrokerView {
        id: broker.broker_id,
        endpoint: format_endpoint(&broker.host, broker.port),
        rack: broker.rack.clone(),
        fenced: broker.is_fenced,
        ..BrokerView::default()
    };
    let mut brokers: Vec<BrokerView> = response.brokers.iter().map(broker).collect();
    brokers.sort_by_key(|broker| broker.id);
    Ok(ClusterView {
        cluster_id: response.cluster_id,
        fenced_listed: version.0 >= 2,
        brokers,
    })
}

/// Formats an endpoint. An invalid port is shown as received.
fn format_endpoint(host: &str, port: i32) -> String {
    match u16::try_from(port) {
        Ok(port) => format_host_port(host, port),
        Err(_) => format!("{host}:{port}"),
    }
}

/// Builds an ApiVersions request that names this program and its release.
pub fn api_versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "millrace".to_owned(),
        client_software_version: grpc::RELEASE.to_owned(),
        ..Default::default()
    }
}

/// Builds a Metadata request for these topics that does not create them.
pub fn metadata_request(names: &[&str]) -> MetadataRequest {
    let topic = |name: &&str| MetadataRequestTopic {
        name: Some((*name).to_owned()),
        ..Default::default()
    };
    MetadataRequest {
        topics: Some(names.iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..Default::default()
    }
}

/// Builds a DescribeConfigs request for resources of one type. `keys` of `None` means all keys.
pub fn configs_request(
    resource_type: i8,
    names: impl IntoIterator<Item = String>,
    keys: Option<&[String]>,
) -> DescribeConfigsRequest {
    let resource = |resource_name| DescribeConfigsResource {
        resource_type,
        resource_name,
        configuration_keys: keys.map(<[String]>::to_vec),
    };
    DescribeConfigsRequest {
        resources: names.into_iter().map(resource).collect(),
        ..Default::default()
    }
}

/// Returns all topics, sorted by name.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn describe_all_topics(client: &mut Client) -> Result<Vec<TopicView>, CliError> {
    let request = MetadataRequest {
        topics: None,
        ..metadata_request(&[])
    };
    let mut topics = describe_by_metadata(client, &request).await?;
    topics.sort_by(|item: &TopicView, other| item.name.cmp(&other.name));
    Ok(topics)
}

/// Returns the named topics with all partition details that the broker supports.
///
/// # Errors
/// The broker does not respond, or a topic does not exist.
pub async fn describe_topics(client: &mut Client, names: &[String]) -> Result<Vec<TopicView>, CliError> {
    let requested: BTreeSet<&String> = names.iter().collect();
    let mut request = DescribeTopicPartitionsRequest {
        topics: requested
            .into_iter()
            .map(|name| TopicRequest { name: name.clone() })
            .collect(),
        ..Default::default()
    };
    let mut found: BTreeMap<String, TopicView> = BTreeMap::new();
    loop {
        let response = match client.call(0, &request).await {
            Ok((_, response)) => response,
            Err(ClientError::UnsupportedApi { .. }) => {
                let names: Vec<&str> = names.iter().map(String::as_str).collect();
                return describe_by_metadata(client, &metadata_request(&names)).await;
            }
            Err(error) => return Err(error.into()),
        };
        for topic in &response.topics {
            check_topic_error(topic.error_code, topic.name.as_deref())?;
            // A topic that is split across pages appears again on the next page.
            let view = from_partitions(topic);
            match found.get_mut(&view.name) {
                Some(existing) => existing.partitions.extend(view.partitions),
                None => {
                    found.insert(view.name.clone(), view);
                }
            }
        }
        match response.next_cursor {
            Some(next) => {
                if request.cursor.as_ref() == Some(&next) {
                    return Err(CliError::Failed(
                        "cannot describe the topics: the broker keeps returning the same page".to_owned(),
                    ));
                }
                request.cursor = Some(next);
            }
            None => return Ok(found.into_values().collect()),
        }
    }
}

async fn describe_by_metadata(
    client: &mut Client,
    request: &MetadataRequest,
) -> Result<Vec<TopicView>, CliError> {
    let (_, response) = client.call(12, request).await?;
    check_authenticated(&response)?;
    let mut found = Vec::new();
    for topic in &response.topics {
        check_topic_error(topic.error_code, topic.name.as_deref())?;
        found.push(from_metadata(topic));
    }
    Ok(found)
}

/// A configuration value, and whether its source is a topic override (R4.23).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConfigView {
    /// `None` if the key has no value.
    pub value: Option<String>,
    /// True if the value is set on the topic itself.
    pub overridden: bool,
    /// True if neither the topic nor the brokers set the value.
    #[serde(skip)]
    pub is_default: bool,
}

/// Returns `min.insync.replicas` from the configuration of a topic.
pub fn min_isr(configs: &BTreeMap<String, ConfigView>) -> Option<usize> {
    configs.get(MIN_ISR_CONFIG)?.value.as_ref()?.parse().ok()
}

/// Returns the configuration of each topic, by key. `keys` of `None` means all keys.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn topic_configs(
    client: &mut Client,
    names: &[String],
    keys: Option<&[&str]>,
) -> Result<BTreeMap<String, BTreeMap<String, ConfigView>>, CliError> {
    each_topic_config(client, names, keys)
        .await?
        .into_iter()
        .collect()
}

/// Like [`topic_configs`], with a result for each topic.
///
/// # Errors
/// The broker does not respond.
pub async fn each_topic_config(
    client: &mut Client,
    names: &[String],
    keys: Option<&[&str]>,
) -> Result<Vec<Result<(String, BTreeMap<String, ConfigView>), CliError>>, ClientError> {
    const DYNAMIC_TOPIC_CONFIG: i8 = 1;
    const DEFAULT_CONFIG: i8 = 5;
    let keys = keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect::<Vec<String>>());
    let request = configs_request(TOPIC_RESOURCE, names.iter().cloned(), keys.as_deref());
    let (_, response) = client.call(4, &request).await?;
    let found = response.results.iter().map(|result| {
        let what = format!("configuration of {}", result.resource_name);
        check_error(result.error_code, result.error_message.as_deref(), &what)?;
        let view = |value: &Option<String>, source| ConfigView {
            value: value.clone(),
            overridden: source == DYNAMIC_TOPIC_CONFIG,
            is_default: source == DEFAULT_CONFIG,
        };
        let configs = result
            .configs
            .iter()
            .map(|item| (item.name.clone(), view(&item.value, item.config_source)));
        Ok((result.resource_name.clone(), configs.collect()))
    });
    Ok(found.collect())
}

/// Returns the controller addresses in the connected broker's configuration, or `None` if it does not report them.
///
/// # Errors
/// The broker does not respond.
pub async fn controller_addresses(
    client: &mut Client,
    brokers: &[BrokerView],
) -> Result<Option<Vec<Address>>, CliError> {
    const KEYS: [&str; 2] = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    // A broker describes only itself, and its ID cannot be derived from the address that was dialled, so try every ID.
    for broker in brokers {
        let request = configs_request(
            BROKER_RESOURCE,
            [broker.id.to_string()],
            Some(&KEYS.map(str::to_owned)),
        );
        let response = match client.call(4, &request).await {
            Ok((_, response)) => response,
            Err(ClientError::UnsupportedApi { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let voters = response
            .results
            .iter()
            .flat_map(|result| &result.configs)
            .find_map(|config| config.value.as_ref().filter(|value| !value.is_empty()));
        let address = |voter: &str| voter.parse().ok();
        let addresses: Vec<Address> = voters
            .into_iter()
            .flat_map(|text| text.split(',').filter_map(address))
            .collect();
        if !addresses.is_empty() {
            return Ok(Some(addresses));
        }
    }
    Ok(None)
}

fn check_topic_error(code: ErrorCode, name: Option<&str>) -> Result<(), CliError> {
    // A topic without leaders is still described.
    if code == ErrorCode::LEADER_NOT_AVAILABLE {
        return Ok(());
    }
    check_error(code, None, name.unwrap_or("a topic"))
}

fn from_metadata(topic: &MetadataResponseTopic) -> TopicView {
    let partition = |item: &MetadataResponsePartition| PartitionView {
        partition: item.partition_index,
        leader: non_negative(item.leader_id),
        leader_epoch: non_negative(item.leader_epoch),
        replicas: item.replica_nodes.clone(),
        in_sync: item.isr_nodes.clone(),
        offline: item.offline_replicas.clone(),
        eligible_leaders: None,
        last_known_leaders: None,
    };
    topic_view(
        topic.name.as_deref(),
        topic.topic_id,
        topic.is_internal,
        topic.partitions.iter().map(partition).collect(),
    )
}

fn from_partitions(topic: &DescribeTopicPartitionsResponseTopic) -> TopicView {
    let partition = |item: &DescribeTopicPartitionsResponsePartition| PartitionView {
        partition: item.partition_index,
        leader: non_negative(item.leader_id),
        leader_epoch: non_negative(item.leader_epoch),
        replicas: item.replica_nodes.clone(),
        in_sync: item.isr_nodes.clone(),
        offline: item.offline_replicas.clone(),
        eligible_leaders: Some(item.eligible_leader_replicas.clone().unwrap_or_default()),
        last_known_leaders: Some(item.last_known_elr.clone().unwrap_or_default()),
    };
    topic_view(
        topic.name.as_deref(),
        topic.topic_id,
        topic.is_internal,
        topic.partitions.iter().map(partition).collect(),
    )
}

fn topic_view(
    name: Option<&str>,
    id: ids::Uuid,
    internal: bool,
    mut partitions: Vec<PartitionView>,
) -> TopicView {
    partitions.sort_by_key(|partition| partition.partition);
    TopicView {
        name: name.unwrap_or_default().to_owned(),
        id: id.to_string(),
        internal,
        partitions,
    }
}

/// Converts the protocol's -1 sentinel to `None`.
fn non_negative(number: i32) -> Option<i32> {
    (number >= 0).then_some(number)
}
