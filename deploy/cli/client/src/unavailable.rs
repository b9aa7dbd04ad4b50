//! Explains why a partition rejects writes (no leader, or too few in-sync replicas) and which brokers are missing.

use cli_io::terminal::table::{format_ids, pluralize};
use metadata::feature::MIN_ISR_CONFIG;

use super::Cluster;
use super::describe::{self, PartitionView};

/// Returns a message with the cause and the next step, or `None` if the partition is healthy or cannot be queried.
pub async fn diagnose(cluster: &mut Cluster, topic: &str, partition: i32) -> Option<String> {
    // The current broker may have died; refreshing the metadata switches to another one.
    cluster.metadata(&[topic]).await.ok()?;
    let names = [topic.to_owned()];
    let topics = describe::describe_topics(cluster.any(), &names).await.ok()?;
    let found = topics.iter().find(|found| found.name == topic)?;
    let mut partitions = found.partitions.iter();
    let partition_view = partitions.find(|partition_view| partition_view.partition == partition)?;
    let configs = describe::topic_configs(cluster.any(), &names, Some(&[MIN_ISR_CONFIG])).await;
    let min_isr = configs.unwrap_or_default().get(topic).and_then(describe::min_isr);
    describe_unavailable(topic, partition_view, min_isr.unwrap_or(1))
}

/// Returns the message for a leaderless partition, with the command that explains it.
pub fn no_leader_message(topic: &str, partition: i32) -> String {
    format!(
        "{topic}-{partition} has no leader; run `millrace explain partition {topic}-{partition}` for the cause"
    )
}

fn describe_unavailable(topic: &str, partition_view: &PartitionView, min_isr: usize) -> Option<String> {
    if partition_view.leader.is_none() {
        return Some(no_leader_message(topic, partition_view.partition));
    }
    // As in Kafka, a full ISR is enough if the topic has fewer replicas than `min.insync.replicas`.
    if min_isr.min(partition_view.replicas.len()) <= partition_view.in_sync.len() {
        return None;
    }
    let missing = partition_view
        .replicas
        .iter()
        .filter(|id| !partition_view.in_sync.contains(id));
    let mut missing: Vec<i32> = missing.copied().collect();
    missing.sort_unstable();
    let (offline, present): (Vec<i32>, Vec<i32>) =
        missing.iter().partition(|id| partition_view.offline.contains(id));
    let next_step = match (offline.as_slice(), present.as_slice()) {
        ([], present) => format!("broker {} is up but not in the ISR yet", format_ids(present)),
        ([partition_view], _) => format!("bring back broker {partition_view}"),
        (many, _) => format!("bring back one of brokers {}", format_ids(many)),
    };
    Some(format!(
        "{topic}-{} rejects writes: {} in sync ({}), {MIN_ISR_CONFIG} is {min_isr}; {next_step}; run \
         `millrace status` for details",
        partition_view.partition,
        pluralize(partition_view.in_sync.len(), "replica"),
        format_ids(&partition_view.in_sync),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn orders(leader: Option<i32>, isr: &[i32], offline: &[i32]) -> PartitionView {
        PartitionView {
            partition: 0,
            leader,
            leader_epoch: Some(3),
            replicas: vec![3, 1, 2],
            in_sync: isr.to_vec(),
            offline: offline.to_vec(),
            eligible_leaders: None,
            last_known_leaders: None,
        }
    }

    #[test]
    fn message_names_missing_brokers_min_isr_and_next_step() {
        assert_eq!(
            describe_unavailable("orders", &orders(Some(1), &[1], &[2, 3]), 2).as_deref(),
            Some(
                "orders-0 rejects writes: 1 replica in sync (1), min.insync.replicas is 2; bring back \
                 one of brokers 2,3; run `millrace status` for details"
            )
        );
        let partition_view =
            describe_unavailable("orders", &orders(Some(1), &[1], &[3]), 2).unwrap_or_default();
        assert!(partition_view.contains("bring back broker 3"), "{partition_view}");
        let late = describe_unavailable("orders", &orders(Some(1), &[1, 3], &[]), 3).unwrap_or_default();
        assert!(late.contains("broker 2 is up but not in the ISR yet"), "{late}");
        let none = describe_unavailable("orders", &orders(None, &[], &[1, 2, 3]), 2).unwrap_or_default();
        assert!(none.contains("orders-0 has no leader"), "{none}");
    }

    #[test]
    fn topic_with_fewer_replicas_than_min_isr_is_available_with_a_full_isr() {
        assert_eq!(
            describe_unavailable("orders", &orders(Some(1), &[1, 2], &[3]), 2),
            None
        );
        assert_eq!(
            describe_unavailable("orders", &orders(Some(1), &[1, 2, 3], &[]), 5),
            None
        );
    }
}
