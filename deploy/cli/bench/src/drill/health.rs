//! Checks that a cluster can tolerate a fault: all nodes are up and caught up, and every partition has a full ISR.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, TopicView};
use cli_client::diskless::diskless_topics;
use cli_client::retry::Retry;
use cli_client::voters;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_nodes::node_control::{NodeControl, broker_node, controller_node};
use futures::future::try_join_all;
use metadata::restart::ClusterNode;
use tokio::time::timeout;

use super::plan::Topology;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A healthy cluster completes the whole check faster than this.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
const MIN_ISR_KEY: &str = "min.insync.replicas";

/// A snapshot of a cluster that passed the health check.
#[derive(Clone, Debug)]
pub struct HealthyCluster {
    pub cluster_id: String,
    pub brokers: BTreeMap<i32, Address>,
    /// The voters and their hosts.
    pub controllers: BTreeMap<i32, String>,
    pub active: i32,
    pub topics: Vec<TopicView>,
}

/// Waits until the cluster is healthy.
///
/// # Errors
/// Returns the last problem after the timeout.
pub async fn wait_healthy(
    conn_config: &ConnectionConfig,
    limit: Duration,
) -> Result<HealthyCluster, CliError> {
    let mut retry = Retry::every(POLL_INTERVAL).with_timeout(limit);
    let mut since = None;
    loop {
        let observed = timeout(CHECK_TIMEOUT, check_health(conn_config, &mut since)).await;
        match observed
            .unwrap_or_else(|_| Err(unhealthy("a broker or the active controller is not responding")))
        {
            Ok(healthy) => return Ok(healthy),
            Err(error) if retry.is_exhausted() => return Err(error),
            Err(error) => retry.backoff_with_reason(async || error.to_string()).await,
        }
    }
}

fn unhealthy(reason: impl Into<String>) -> CliError {
    CliError::Failed(reason.into())
}

/// `since` is the time of the first check, by the active controller's clock. Voters must have caught up after it,
/// because a controller that was just stopped still looks caught up.
async fn check_health(
    conn_config: &ConnectionConfig,
    since: &mut Option<i64>,
) -> Result<HealthyCluster, CliError> {
    let mut client = Client::connect(conn_config).await?;
    let cluster = describe::describe_cluster(&mut client).await?;
    let mut brokers = BTreeMap::new();
    for broker in cluster.brokers {
        if broker.fenced {
            return Err(unhealthy(format!("broker {} is fenced", broker.id)));
        }
        brokers.insert(broker.id, broker.endpoint.parse::<Address>().map_err(unhealthy)?);
    }
    let configs: Vec<ConnectionConfig> = brokers
        .values()
        .map(|address| conn_config.with_brokers(vec![address.clone()]))
        .collect();
    try_join_all(configs.iter().map(Client::connect)).await?;
    let topics = describe::describe_all_topics(&mut client).await?;
    for topic in &topics {
        let mut partitions = topic.partitions.iter();
        if let Some(under_replicated) = partitions.find(|partition| {
            partition.leader.is_none() || partition.in_sync.len() < partition.replicas.len()
        }) {
            return Err(unhealthy(format!(
                "{}-{} is under-replicated",
                topic.name, under_replicated.partition
            )));
        }
    }
    let (log, nodes) = voters::describe_quorum(&mut client).await?;
    let own = log
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == log.leader_id);
    let own = own.ok_or_else(|| unhealthy("no controller is active"))?;
    let since = *since.get_or_insert(own.last_caught_up_timestamp);
    if let Some(lagging) = log
        .current_voters
        .iter()
        .find(|voter| voter.last_caught_up_timestamp < since)
    {
        return Err(unhealthy(format!(
            "controller {} has not caught up",
            lagging.replica_id
        )));
    }
    let host = |id: i32| {
        let listener = nodes
            .iter()
            .find(|node| node.node_id == id)
            .and_then(|node| node.listeners.first());
        (
            id,
            listener.map(|listener| listener.host.clone()).unwrap_or_default(),
        )
    };
    Ok(HealthyCluster {
        cluster_id: cluster.cluster_id,
        brokers,
        controllers: log
            .current_voters
            .iter()
            .map(|voter| host(voter.replica_id))
            .collect(),
        active: log.leader_id,
        topics,
    })
}

impl HealthyCluster {
    /// Returns the host name of every node.
    pub fn hosts(&self) -> BTreeMap<ClusterNode, String> {
        let controllers = self
            .controllers
            .iter()
            .map(|(id, host)| (controller_node(*id), host.clone()));
        controllers
            .chain(
                self.brokers
                    .iter()
                    .map(|(id, address)| (broker_node(*id), address.host.clone())),
            )
            .collect()
    }

    /// Returns the machine of every node.
    pub async fn topology(&self, nodes: &NodeControl) -> Result<Topology, CliError> {
        let mut controllers = BTreeMap::new();
        let mut brokers = BTreeMap::new();
        for (node, host) in self.hosts() {
            let machine = nodes.machine(node, host).await?;
            match node {
                ClusterNode::Controller(id) => controllers.insert(id.0, machine),
                ClusterNode::Broker(id) => brokers.insert(id.0, machine),
            };
        }
        Ok(Topology {
            controllers,
            brokers,
            active: self.active,
        })
    }

    /// Returns the topics with a partition that rejects writes while one of these brokers is down.
    ///
    /// # Errors
    /// Fails if the topic configurations cannot be fetched.
    pub async fn topics_requiring(
        &self,
        conn_config: &ConnectionConfig,
        brokers: &[i32],
    ) -> Result<Vec<String>, CliError> {
        let names: Vec<String> = self.topics.iter().map(|topic| topic.name.clone()).collect();
        if names.is_empty() || brokers.is_empty() {
            return Ok(Vec::new());
        }
        let client = &mut Client::connect(conn_config).await?;
        let configs = describe::topic_configs(client, &names, Some(&[MIN_ISR_KEY])).await?;
        let diskless = diskless_topics(client, names).await?;
        let requires_broker = |topic: &&TopicView| {
            let min_isr = configs
                .get(&topic.name)
                .and_then(|own| own.get(MIN_ISR_KEY)?.value.as_ref()?.parse().ok());
            let mut hosted = topic
                .partitions
                .iter()
                .filter(|partition| partition.replicas.iter().any(|id| brokers.contains(id)));
            !diskless.contains(&topic.name)
                && hosted.any(|partition| partition.replicas.len() <= min_isr.unwrap_or(1))
        };
        Ok(self
            .topics
            .iter()
            .filter(requires_broker)
            .map(|topic| topic.name.clone())
            .collect())
    }
}
