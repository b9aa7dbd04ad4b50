//! Finds partitions whose leader has no usable log, although the metadata shows them as healthy. Either the log could
//! not be opened, or it is in a failed directory while the controller believes it is in another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::client::Client;
use cli_client::describe::{self, TopicView};
use findings::snapshot::{BrokerView, LogDirView, OfflineLogs};

use super::disks;

/// The time for a broker to open the log of a new partition before it is checked again.
const RECHECK_DELAY: Duration = Duration::from_millis(500);

/// Compares the partitions that brokers lead with the logs in their directories. Rechecks mismatches, because a
/// partition may have been created or moved between the two queries.
pub async fn find(
    client: &mut Client,
    brokers: &[BrokerView],
    topics: &[TopicView],
    log_dirs: &[LogDirView],
) -> Vec<OfflineLogs> {
    let suspected = find_missing_logs(topics, log_dirs);
    if suspected.is_empty() {
        return suspected;
    }
    tokio::time::sleep(RECHECK_DELAY).await;
    let Ok(topics) = describe::describe_all_topics(client).await else {
        return Vec::new();
    };
    let disks = disks::describe_all(brokers, client.conn_config()).await;
    intersect(&suspected, &find_missing_logs(&topics, &disks.log_dirs))
}

fn find_missing_logs(topics: &[TopicView], log_dirs: &[LogDirView]) -> Vec<OfflineLogs> {
    let mut hosted: BTreeMap<i32, BTreeSet<(&str, i32)>> = BTreeMap::new();
    for dir in log_dirs {
        let logs = dir
            .logs
            .iter()
            .map(|(topic, partition)| (topic.as_str(), *partition));
        hosted.entry(dir.broker).or_default().extend(logs);
    }
    let mut found: BTreeMap<i32, BTreeSet<String>> = BTreeMap::new();
    for (topic, item) in topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |item| (&topic.name, item)))
    {
        // Skip brokers that could not be queried.
        let Some((leader, logs)) = item
            .leader
            .and_then(|leader| Some((leader, hosted.get(&leader)?)))
        else {
            continue;
        };
        if !logs.contains(&(topic.as_str(), item.partition)) {
            let name = format!("{topic}-{}", item.partition);
            found.entry(leader).or_default().insert(name);
        }
    }
    found
        .into_iter()
        .map(|(broker, partitions)| OfflineLogs { broker, partitions })
        .collect()
}

fn intersect(before: &[OfflineLogs], now: &[OfflineLogs]) -> Vec<OfflineLogs> {
    let still = |item: &OfflineLogs| {
        let later = now.iter().find(|other| other.broker == item.broker)?;
        let partitions: BTreeSet<String> = item.partitions.intersection(&later.partitions).cloned().collect();
        (!partitions.is_empty()).then_some(OfflineLogs {
            broker: item.broker,
            partitions,
        })
    };
    before.iter().filter_map(still).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::describe::PartitionView;

    fn orders(leaders: &[Option<i32>]) -> TopicView {
        let partition = |(number, leader): (usize, &Option<i32>)| PartitionView {
            partition: number as i32,
            leader: *leader,
            leader_epoch: Some(0),
            replicas: vec![1, 2, 3],
            in_sync: vec![1, 2, 3],
            offline: vec![],
            eligible_leaders: None,
            last_known_leaders: None,
        };
        TopicView {
            name: "orders".to_owned(),
            id: "x".to_owned(),
            internal: false,
            partitions: leaders.iter().enumerate().map(partition).collect(),
        }
    }

    fn dir(broker: i32, partitions: &[i32]) -> LogDirView {
        LogDirView {
            cordoned: false,
            uncleanable: Vec::new(),
            broker,
            path: "/data".to_owned(),
            offline: None,
            usable_bytes: None,
            total_bytes: None,
            logs: partitions
                .iter()
                .map(|item| ("orders".to_owned(), *item))
                .collect(),
        }
    }

    fn offline_logs(broker: i32, partitions: &[&str]) -> OfflineLogs {
        OfflineLogs {
            broker,
            partitions: partitions.iter().map(|name| (*name).to_owned()).collect(),
        }
    }

    /// If a log is not in its assigned directory and its actual directory fails, the partition keeps a leader that
    /// cannot serve it.
    #[test]
    fn partition_missing_from_all_of_its_leaders_directories_is_found() {
        let topics = [orders(&[Some(1), Some(1), Some(2), Some(3), None])];
        let dirs = [dir(1, &[]), dir(1, &[1, 2]), dir(2, &[0, 1])];
        assert_eq!(
            find_missing_logs(&topics, &dirs),
            [offline_logs(1, &["orders-0"]), offline_logs(2, &["orders-2"])],
            "broker 3 was not asked"
        );
    }

    #[test]
    fn newly_created_partitions_are_not_reported() {
        let before = [
            offline_logs(1, &["orders-0", "orders-1"]),
            offline_logs(2, &["orders-2"]),
        ];
        let now = [offline_logs(1, &["orders-1", "orders-3"])];
        assert_eq!(intersect(&before, &now), [offline_logs(1, &["orders-1"])]);
    }
}
