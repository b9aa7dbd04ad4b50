//! A snapshot of the placement and size of every replica, as reported by the brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, CHANGE_TIMEOUT_MS};
use cli_client::diskless;
use cli_client::errors::check_error;
use cli_io::error::CliError;
use findings::snapshot::BrokerView;
use futures::future::join_all;
use metadata::balancer::PREFERRED_LEADER_RACK;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;
use wire::messages::list_partition_reassignments::OngoingTopicReassignment;
use wire::messages::{DescribeLogDirsRequest, ListPartitionReassignmentsRequest};

use super::configs::{self, Overrides};
use super::markers::Marker;

/// A broker that does not respond within this time gets no replicas.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of attempts to read the replicas while none of them changes.
const SNAPSHOT_ATTEMPTS: usize = 5;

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
    /// The cluster-wide configuration overrides, which include the markers.
    pub overrides: Overrides,
    /// `preferred.leader.rack` by topic. Only [`ClusterState::fetch_leader_racks`] sets this.
    pub leader_racks: BTreeMap<String, String>,
}

/// The state of one broker.
#[derive(Clone, Debug, Default)]
pub struct BrokerState {
    pub rack: Option<String>,
    /// `None` if the broker is fenced or unresponsive.
    pub conn_config: Option<ConnectionConfig>,
    /// False if the broker is unresponsive, cordoned or being drained.
    pub accepts_replicas: bool,
    /// True if the broker reports no usable log directory without a cordon.
    pub is_cordoned: bool,
    /// True if the broker can only lead diskless partitions.
    pub is_ephemeral: bool,
    /// True if the broker responds, and is not known to have an object store.
    pub lacks_store: bool,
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
    pub isr: Vec<i32>,
    /// True if the controller places the partition. Only [`ClusterState::fetch`] sets this.
    pub is_diskless: bool,
    /// True if the topic is tiered. [`ClusterState::fetch`] sets this only if some brokers have a store and others none.
    pub needs_store: bool,
    /// The log size in bytes on each broker that reports it. A diskless partition has nothing to copy, and no sizes.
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

    /// Returns the replicas that remain if the reassignment in progress is cancelled.
    pub fn original_replicas(&self) -> Vec<i32> {
        let all = self.target.iter().chain(&self.removing_replicas).copied();
        all.filter(|id| !self.adding_replicas.contains(id)).collect()
    }

    /// Returns true if the first replica is the leader.
    pub fn has_preferred_leader(&self) -> bool {
        self.leader == self.target.first().copied()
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
        let mut state = ClusterState::fetch_partitions(client).await?;
        state.mark_diskless(client).await?;
        let brokers = describe::describe_cluster(client).await?.brokers;
        let disks = join_all(
            brokers
                .iter()
                .map(|broker| describe_log_dirs(broker, client.conn_config())),
        )
        .await;
        for (broker, reported) in brokers.into_iter().zip(disks) {
            let (described, disks) = reported.unwrap_or_default();
            let has_open_disk = disks
                .iter()
                .any(|disk| !disk.is_cordoned && !disk.error_code.is_error());
            let broker_state = BrokerState {
                rack: broker.rack,
                accepts_replicas: has_open_disk && !state.is_draining(broker.id),
                is_cordoned: !has_open_disk && !disks.is_empty(),
                free_bytes: disks.iter().map(|disk| non_negative(disk.usable_bytes)).sum(),
                ..described
            };
            state.brokers.insert(broker.id, broker_state);
            for topic in disks.into_iter().flat_map(|disk| disk.topics) {
                for item in topic.partitions {
                    match state
                        .partitions
                        .get_mut(&(topic.name.clone(), item.partition_index))
                    {
                        Some(placement) if placement.is_diskless => {}
                        Some(placement) => {
                            placement
                                .sizes
                                .insert(broker.id, non_negative(item.partition_size));
                        }
                        None => state.hidden_topic = Some(topic.name.clone()),
                    }
                }
            }
        }
        state.mark_tiered(client).await?;
        Ok(state)
    }

    /// Fetches the preferred leader racks of the topics whose configs the caller may describe.
    ///
    /// # Errors
    /// Fails if the broker does not respond.
    pub async fn fetch_leader_racks(&mut self, client: &mut Client) -> Result<(), CliError> {
        if self.brokers.values().all(|broker| broker.rack.is_none()) {
            return Ok(());
        }
        let topics: Vec<String> = self
            .select(|name, _| name.1 == 0)
            .into_iter()
            .map(|(topic, _)| topic)
            .collect();
        let described = describe::each_topic_config(client, &topics, Some(&[PREFERRED_LEADER_RACK])).await?;
        for (topic, mut values) in described.into_iter().flatten() {
            if let Some(rack) = values
                .remove(PREFERRED_LEADER_RACK)
                .and_then(|config| config.value)
            {
                self.leader_racks.insert(topic, rack);
            }
        }
        Ok(())
    }

    async fn mark_diskless(&mut self, client: &mut Client) -> Result<(), CliError> {
        let candidates = self.select(|name, placement| name.1 == 0 && placement.target.len() == 1);
        let names = candidates.into_iter().map(|(topic, _)| topic).collect();
        let topics = diskless::diskless_topics(client, names).await?;
        for ((topic, _), placement) in &mut self.partitions {
            placement.is_diskless = topics.contains(topic);
        }
        Ok(())
    }

    async fn mark_tiered(&mut self, client: &mut Client) -> Result<(), CliError> {
        let responding = || {
            self.brokers
                .values()
                .filter(|broker| broker.conn_config.is_some())
        };
        if responding().all(|broker| broker.lacks_store) || !responding().any(|broker| broker.lacks_store) {
            return Ok(());
        }
        let first_partitions = self.select(|name, _| name.1 == 0).into_iter();
        let topics =
            diskless::tiered_topics(client, first_partitions.map(|(topic, _)| topic).collect()).await?;
        for ((topic, _), placement) in &mut self.partitions {
            placement.needs_store = topics.contains(topic);
        }
        Ok(())
    }

    /// Returns the brokers that cannot hold this partition, because they have no object store.
    pub fn without_store_for(&self, placement: &Placement) -> Vec<i32> {
        let brokers = self.brokers.iter();
        let unfit = brokers.filter(|(_, broker)| placement.needs_store && broker.lacks_store);
        unfit.map(|(id, _)| *id).collect()
    }

    /// Returns the diskless partitions that these brokers lead.
    pub fn diskless_led_by(&self, brokers: &[i32]) -> Vec<PartitionKey> {
        self.select(|_, placement| {
            placement.is_diskless && placement.leader.is_some_and(|id| brokers.contains(&id))
        })
    }

    /// Fetches the state without the brokers and the log sizes, so that it does not wait for an unresponsive broker.
    ///
    /// # Errors
    /// Fails if the connected broker does not respond or rejects a request.
    pub async fn fetch_partitions(client: &mut Client) -> Result<ClusterState, CliError> {
        // Send this first: after its response, the broker has seen all earlier metadata changes.
        list_reassignments(client).await?;
        Ok(ClusterState {
            // A drain deletes its markers last. Reading them first keeps a finished drain from looking cancelled.
            overrides: configs::cluster_overrides(client).await?,
            partitions: fetch_placements(client).await?,
            ..ClusterState::default()
        })
    }

    /// Returns the settings for connecting to a broker, if it responds.
    pub fn conn_config(&self, broker: i32) -> Option<&ConnectionConfig> {
        self.brokers.get(&broker)?.conn_config.as_ref()
    }

    /// Returns true if the partition is being reassigned to a broker that does not respond. The controller may then neither
    /// complete nor cancel the reassignment, so it needs another target.
    pub fn is_stuck(&self, name: &PartitionKey) -> bool {
        self.partitions.get(name).is_some_and(|placement| {
            placement.is_reassigning() && placement.target.iter().any(|id| self.conn_config(*id).is_none())
        })
    }

    /// Returns true if the broker is registered or has a replica.
    pub fn is_member(&self, broker: i32) -> bool {
        self.brokers.contains_key(&broker)
            || self
                .partitions
                .values()
                .any(|placement| placement.has_replica_on(&[broker]))
    }

    /// Returns the brokers whose drain is running or was interrupted.
    pub fn draining(&self) -> impl Iterator<Item = i32> {
        Marker::all(&self.overrides).filter_map(|marker| match marker {
            Marker::Drain(broker) => Some(broker),
            _ => None,
        })
    }

    /// Returns true if the broker's drain is running or was interrupted.
    pub fn is_draining(&self, broker: i32) -> bool {
        self.draining().any(|id| id == broker)
    }

    /// Returns the partitions that are being reassigned.
    pub fn reassigning(&self) -> impl Iterator<Item = (&PartitionKey, &Placement)> {
        self.partitions
            .iter()
            .filter(|(_, placement)| placement.is_reassigning())
    }

    /// Returns true if the partition exists and is being reassigned.
    pub fn is_reassigning(&self, name: &PartitionKey) -> bool {
        self.partitions.get(name).is_some_and(Placement::is_reassigning)
    }

    /// Returns the unresponsive brokers that reassignments are copying to.
    pub fn unresponsive_targets(&self) -> Vec<i32> {
        let targets: BTreeSet<&i32> = self
            .partitions
            .values()
            .flat_map(|placement| &placement.adding_replicas)
            .collect();
        targets
            .into_iter()
            .copied()
            .filter(|id| self.conn_config(*id).is_none())
            .collect()
    }

    /// Returns the partitions that meet a condition.
    pub fn select(&self, condition: impl Fn(&PartitionKey, &Placement) -> bool) -> Vec<PartitionKey> {
        let selected = self
            .partitions
            .iter()
            .filter(|(name, placement)| condition(name, placement));
        selected.map(|(name, _)| name.clone()).collect()
    }

    /// Checks a topic name that the user gave.
    ///
    /// # Errors
    /// Fails if the topic does not exist.
    pub fn require_topic(&self, topic: &str) -> Result<(), CliError> {
        if self.partitions.contains_key(&(topic.to_owned(), 0)) {
            Ok(())
        } else {
            Err(CliError::Failed(format!(
                "topic {topic} does not exist; `millrace topic list` lists the topics"
            )))
        }
    }

    /// Looks up a partition that the user named.
    ///
    /// # Errors
    /// Fails if the partition does not exist.
    pub fn placement(&self, name @ (topic, index): &PartitionKey) -> Result<&Placement, CliError> {
        self.require_topic(topic)?;
        self.partitions.get(name).ok_or_else(|| {
            CliError::Failed(format!(
                "{topic} has no partition {index}; `millrace topic describe {topic}` lists its partitions"
            ))
        })
    }
}

async fn list_reassignments(client: &mut Client) -> Result<Vec<OngoingTopicReassignment>, CliError> {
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
    Ok(reassignments.topics)
}

async fn fetch_replicas(client: &mut Client) -> Result<BTreeMap<PartitionKey, Placement>, CliError> {
    let mut all = BTreeMap::new();
    for topic in describe::describe_all_topics(client).await? {
        for item in topic.partitions {
            let placement = Placement {
                target: item.replicas,
                leader: item.leader,
                isr: item.in_sync,
                ..Placement::default()
            };
            all.insert((topic.name.clone(), item.partition), placement);
        }
    }
    Ok(all)
}

/// Reads the replicas before and after the reassignments. A reassignment that started between two requests would
/// otherwise look like a higher replication factor.
async fn fetch_placements(client: &mut Client) -> Result<BTreeMap<PartitionKey, Placement>, CliError> {
    let mut all = fetch_replicas(client).await?;
    let mut reassignments = Vec::new();
    for _ in 0..SNAPSHOT_ATTEMPTS {
        reassignments = list_reassignments(client).await?;
        let before = std::mem::replace(&mut all, fetch_replicas(client).await?);
        if before
            .values()
            .map(|placement| &placement.target)
            .eq(all.values().map(|placement| &placement.target))
        {
            break;
        }
    }
    for topic in reassignments {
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

/// Returns what the configuration of a broker says about it, and its log directories.
async fn describe_log_dirs(
    broker: &BrokerView,
    conn_config: &ConnectionConfig,
) -> Option<(BrokerState, Vec<DescribeLogDirsResult>)> {
    if broker.fenced {
        return None;
    }
    let own = conn_config.with_brokers(vec![broker.endpoint.parse().ok()?]);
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
    let described = BrokerState {
        is_ephemeral: diskless::is_ephemeral(&mut client, broker.id).await.ok()?,
        lacks_store: !diskless::has_object_store(&mut client, broker.id).await.ok()?,
        conn_config: Some(own),
        ..BrokerState::default()
    };
    Some((described, response.results))
}

fn non_negative(reported: i64) -> u64 {
    u64::try_from(reported).unwrap_or(0)
}
