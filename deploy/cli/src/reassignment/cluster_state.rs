//! A snapshot of the placement and size of every replica, as reported by the brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;
use wire::messages::{DescribeLogDirsRequest, ListPartitionReassignmentsRequest};

use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::describe::{self, BrokerView, CHANGE_TIMEOUT_MS};
use crate::cluster::errors::check_error;
use crate::error::CliError;

/// A broker that does not respond within this time gets no replicas.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Topic and partition.
pub type PartitionKey = (String, i32);

/// A snapshot of a cluster's brokers and partitions.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// The registered brokers.
    pub brokers: BTreeMap<i32, BrokerState>,
    pub partitions: BTreeMap<PartitionKey, Placement>,
    /// A topic that is on a broker's disk but not in `partitions`. Either the caller may not describe it, or it was
    /// just created or deleted.
    pub hidden_topic: Option<String>,
}

/// The state of one broker.
#[derive(Clone, Debug, Default)]
pub struct BrokerState {
    pub rack: Option<String>,
    /// `None` if the broker is fenced or unresponsive.
    pub conn_config: Option<ConnectionConfig>,
    pub accepts_replicas: bool,
    /// The total free space of its disks, in bytes.
    pub free_bytes: u64,
}

/// The placement of one partition.
#[derive(Clone, Debug, Default)]
pub struct Placement {
    /// The replicas after any reassignment in progress, with the preferred leader first.
    pub target: Vec<i32>,
    /// The replicas that are being added.
    pub adding_replicas: Vec<i32>,
    /// The replicas that will be removed when the reassignment completes.
    pub removing_replicas: Vec<i32>,
    pub leader: Option<i32>,
    /// The log size in bytes on each broker that reports it.
    pub sizes: BTreeMap<i32, u64>,
}

impl Placement {
    /// Returns the size of a complete replica in bytes.
    pub fn size(&self) -> u64 {
        self.sizes.values().copied().max().unwrap_or(0)
    }

    /// Returns the bytes that a broker still has to copy.
    pub fn bytes_to_copy(&self, broker: i32) -> u64 {
        self.size() - self.sizes.get(&broker).copied().unwrap_or(0)
    }

    /// Returns true if a reassignment is in progress.
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// Returns true if one of these brokers has a replica, including one that is being added or removed.
    pub fn has_replica_on(&self, brokers: &[i32]) -> bool {
        self.target
            .iter()
            .chain(&self.removing_replicas)
            .any(|id| brokers.contains(id))
    }
}

impl ClusterState {
    /// Fetches the cluster state through a broker.
    ///
    /// # Errors
    /// Fails if that broker does not respond or rejects a request.
    pub async fn fetch(client: &mut Client) -> Result<ClusterState, CliError> {
        let mut state = ClusterState {
            partitions: fetch_placements(client).await?,
            ..ClusterState::default()
        };
        let brokers = describe::describe_cluster(client).await?.brokers;
        let disks = join_all(
            brokers
                .iter()
                .map(|broker| describe_log_dirs(broker, client.conn_config())),
        )
        .await;
        for (broker, reported) in brokers.into_iter().zip(disks) {
            let (conn_config, disks) = reported.unzip();
            let disks = disks.unwrap_or_default();
            let broker_state = BrokerState {
                rack: broker.rack,
                conn_config,
                accepts_replicas: disks
                    .iter()
                    .any(|disk| !disk.is_cordoned && !disk.error_code.is_error()),
                free_bytes: disks.iter().map(|disk| non_negative(disk.usable_bytes)).sum(),
            };
            state.brokers.insert(broker.id, broker_state);
            for topic in disks.into_iter().flat_map(|disk| disk.topics) {
                for item in topic.partitions {
                    match state
                        .partitions
                        .get_mut(&(topic.name.clone(), item.partition_index))
                    {
                        Some(placement) => drop(
                            placement
                                .sizes
                                .insert(broker.id, non_negative(item.partition_size)),
                        ),
                        None => state.hidden_topic = Some(topic.name.clone()),
                    }
                }
            }
        }
        Ok(state)
    }
}

async fn fetch_placements(client: &mut Client) -> Result<BTreeMap<PartitionKey, Placement>, CliError> {
    // Send this first: after its response, the broker has seen all earlier metadata changes.
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: CHANGE_TIMEOUT_MS,
        topics: None,
    };
    let (_, reassignments) = client.call(0, &request).await?;
    check_error(
        reassignments.error_code,
        reassignments.error_message.as_deref(),
        "cannot list reassignments",
    )?;
    let mut all = BTreeMap::new();
    for topic in describe::describe_all_topics(client).await? {
        for item in topic.partitions {
            let placement = Placement {
                target: item.replicas,
                leader: item.leader,
                ..Placement::default()
            };
            all.insert((topic.name.clone(), item.partition), placement);
        }
    }
    for topic in reassignments.topics {
        for mut item in topic.partitions {
            if let Some(placement) = all.get_mut(&(topic.name.clone(), item.partition_index)) {
                item.replicas.retain(|id| !item.removing_replicas.contains(id));
                placement.target = item.replicas;
                placement.adding_replicas = item.adding_replicas;
                placement.removing_replicas = item.removing_replicas;
            }
        }
    }
    Ok(all)
}

async fn describe_log_dirs(
    broker: &BrokerView,
    conn_config: &ConnectionConfig,
) -> Option<(ConnectionConfig, Vec<DescribeLogDirsResult>)> {
    let own = conn_config.with_brokers(vec![broker.endpoint.parse().ok().filter(|_| !broker.fenced)?]);
    let mut client = Client::connect(&own).await.ok()?;
    client.set_request_timeout(DESCRIBE_TIMEOUT);
    let (_, response) = client
        .call(
            5,
            &DescribeLogDirsRequest {
                topics: None,
                ..Default::default()
            },
        )
        .await
        .ok()?;
    Some((own, response.results))
}

fn non_negative(reported: i64) -> u64 {
    u64::try_from(reported).unwrap_or(0)
}
