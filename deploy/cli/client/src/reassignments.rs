//! The replication factor of partitions that may be moving. Metadata lists the old and the new replicas of those together.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::error::CliError;
use metadata::image::Image;
use metadata::security::Operation;
use serde::Serialize;
use wire::ApiKey;
use wire::messages::ListPartitionReassignmentsRequest;

use super::client::Client;
use super::describe::{self, PartitionView, TopicView};
use super::permissions;
use super::timeout::timeout;

/// The list needs an active controller, and a command that only describes topics must work without one.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);
const LIST_TIMEOUT_MS: i32 = 2_000;

/// The reassignments in progress, by topic and partition.
#[derive(Debug, Clone, Default)]
pub struct Reassignments(BTreeMap<String, BTreeMap<i32, Reassignment>>);

/// One reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Reassignment {
    /// The replicas after it completes.
    pub target: Vec<i32>,
    pub adding: Vec<i32>,
}

/// Returns all topics, sorted by name, and their reassignments as far as the caller can list them.
///
/// # Errors
/// The broker does not respond or returns an error for the topics.
pub async fn describe_all_topics(client: &mut Client) -> Result<(Vec<TopicView>, Reassignments), CliError> {
    // A reassignment that the topics show may have ended afterwards, or started just before.
    let before = Reassignments::fetch(client).await;
    let topics = describe::describe_all_topics(client).await?;
    let Some(mut found) = before else {
        return Ok((topics, Reassignments::default()));
    };
    for (topic, partitions) in Reassignments::fetch(client).await.unwrap_or_default().0 {
        found.0.entry(topic).or_default().extend(partitions);
    }
    Ok((topics, found))
}

impl Reassignments {
    /// Lists the reassignments. Returns `None` without Describe on the cluster, or without an active controller.
    pub async fn fetch(client: &Client) -> Option<Self> {
        client.usable_version(ApiKey::ListPartitionReassignments, 0)?;
        let request = ListPartitionReassignmentsRequest {
            timeout_ms: LIST_TIMEOUT_MS,
            topics: None,
        };
        let list = async {
            // A late response would hold up the caller's connection.
            let own = client.conn_config().with_brokers(vec![client.address().clone()]);
            let client = &mut Client::connect(&own).await.ok()?;
            // A denied request would be audited.
            permissions::check_cluster(client, Operation::Describe)
                .await
                .ok()?;
            client.call(0, &request).await.ok()
        };
        let (_, response) = timeout(LIST_TIMEOUT, list).await.ok()??;
        if response.error_code.is_error() {
            return None;
        }
        let mut found = Self::default();
        for topic in response.topics {
            for mut item in topic.partitions {
                item.replicas.retain(|id| !item.removing_replicas.contains(id));
                let reassignment = Reassignment {
                    target: item.replicas,
                    adding: item.adding_replicas,
                };
                found.insert(&topic.name, item.partition_index, reassignment);
            }
        }
        Some(found)
    }

    /// Returns the reassignments of an image.
    pub fn from_image(image: &Image) -> Self {
        let mut found = Self::default();
        for topic in image.topics.values() {
            let moving = topic
                .partitions
                .iter()
                .filter(|(_, state)| state.is_reassigning());
            for (index, state) in moving {
                let target = state
                    .replicas
                    .iter()
                    .filter(|id| !state.removing_replicas.contains(id));
                let reassignment = Reassignment {
                    target: target.map(|id| id.0).collect(),
                    adding: state.adding_replicas.iter().map(|id| id.0).collect(),
                };
                found.insert(&topic.name, index.0, reassignment);
            }
        }
        found
    }

    /// Returns the reassignment of a partition, if it has one.
    pub fn get(&self, topic: &str, partition: i32) -> Option<&Reassignment> {
        self.0.get(topic)?.get(&partition)
    }

    /// Returns the lowest number of replicas that a partition of the topic has after its reassignment.
    pub fn replication_factor(&self, topic: &TopicView) -> Option<usize> {
        let factor = |partition: &PartitionView| {
            let reassignment = self.get(&topic.name, partition.partition);
            reassignment.map_or(partition.replicas.len(), |moving| moving.target.len())
        };
        topic.partitions.iter().map(factor).min()
    }

    /// Returns the size of a full ISR. As in Kafka, it does not include the replicas that are being added.
    pub fn full_isr_size(&self, topic: &str, partition: &PartitionView) -> usize {
        let reassignment = self.get(topic, partition.partition);
        let is_added = |id: &i32| reassignment.is_some_and(|moving| moving.adding.contains(id));
        partition.replicas.iter().filter(|id| !is_added(id)).count()
    }

    /// Returns true if the partition does not have a full ISR.
    pub fn is_under_replicated(&self, topic: &str, partition: &PartitionView) -> bool {
        partition.in_sync.len() < self.full_isr_size(topic, partition)
    }

    fn insert(&mut self, topic: &str, partition: i32, reassignment: Reassignment) {
        let partitions = self.0.entry(topic.to_owned()).or_default();
        partitions.insert(partition, reassignment);
    }
}
