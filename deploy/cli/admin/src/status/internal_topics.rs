//! Finds the internal topics that have one replica although the cluster has brokers for more.

use cli_client::client::Client;
use cli_client::describe::{self, ConfigView, PartitionView, TopicView};
use findings::snapshot::{BrokerView, ReassignmentView, Replication};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::feature::MIN_ISR_CONFIG;
use metadata::internal_topics::InternalTopic;

/// Returns each such topic. It sends a request only if there may be one.
pub async fn find_unreplicated(
    client: &mut Client,
    brokers: &[BrokerView],
    topics: &[TopicView],
    reassigning: &[ReassignmentView],
) -> Vec<Replication> {
    let has_disks = |broker: &&BrokerView| broker.node.as_ref().is_none_or(|node| !node.is_ephemeral);
    let brokers = brokers.iter().filter(has_disks).count();
    let mut found = Vec::new();
    for topic in topics
        .iter()
        .filter(|topic| InternalTopic::named(&topic.name).is_some())
    {
        let factors =
            || (topic.partitions.iter()).map(|partition| intended_factor(topic, partition, reassigning));
        if brokers < 2 || factors().min() != Some(1) {
            continue;
        }
        let keys = [DISKLESS_ENABLE, MIN_ISR_CONFIG];
        let configs = describe::topic_configs(client, std::slice::from_ref(&topic.name), Some(&keys)).await;
        // The check of the partitions reports configs that cannot be read.
        let Some((_, configs)) = configs.ok().and_then(|mut configs| configs.pop_first()) else {
            continue;
        };
        let is_true = |config: &ConfigView| config.value.as_deref() == Some("true");
        if configs.get(DISKLESS_ENABLE).is_some_and(is_true) {
            continue;
        }
        found.push(Replication {
            topic: topic.name.clone(),
            factors: 1..=factors().max().unwrap_or(1),
            min_isr: describe::min_isr(&configs).unwrap_or(1),
            brokers,
        });
    }
    found
}

fn intended_factor(topic: &TopicView, partition: &PartitionView, reassigning: &[ReassignmentView]) -> usize {
    let mut moves = reassigning.iter();
    let own = moves.find(|moving| moving.topic == topic.name && moving.partition == partition.partition);
    own.map_or(partition.replicas.len(), |moving| {
        moving.replicas.len().saturating_sub(moving.removing.len())
    })
}
