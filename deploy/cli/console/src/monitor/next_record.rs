//! Reads the log at the offsets of waiting groups, to learn the age of the next record, or that there is none.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cli_client::TopicLeaders;
use cli_client::client::Client;
use cli_client::fan_out::BrokerFanOut;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::IsolationLevel;
use cli_records::consume::aborted::AbortedTransactions;
use wire::batch::Batches;
use wire::messages::fetch::PartitionData;

use super::progress::NextRecord;
use super::state::{ClusterState, Monitor};

/// The number of reads in one sample.
const PROBES_MAX: usize = 32;
const LIMITS: FetchLimits = FetchLimits {
    max_wait_ms: 0,
    partition_bytes: 64 << 10,
    response_bytes: 64 << 10,
};

/// A topic, a partition and an offset.
type RecordPosition = (String, i32, i64);

/// Reads the most urgent positions.
pub async fn probe(monitor: &Monitor, brokers: &mut BrokerFanOut, now_ms: i64) {
    let positions = positions(&monitor.state.lock(), now_ms);
    for position in positions {
        // Marks the position first, so that a read that times out is not repeated at once.
        let mut next = NextRecord {
            offset: position.2,
            timestamp: None,
            probed_ms: Some(now_ms),
        };
        store(&mut monitor.state.lock(), &position, next);
        if let Some(data) = fetch(monitor, brokers, &position).await {
            skip_to_record(&mut next, &data);
            store(&mut monitor.state.lock(), &position, next);
        }
    }
}

fn positions(state: &ClusterState, now_ms: i64) -> Vec<RecordPosition> {
    // The partition with the largest lag usually decides a group's time behind, so every group gets its turn early.
    let mut candidates = Vec::new();
    for group in state.groups.iter().flat_map(|groups| groups.by_name.values()) {
        let probed = group
            .partitions
            .iter()
            .filter(|partition| partition.next.timestamp.is_some())
            .count();
        let mut own: Vec<_> = group
            .partitions
            .iter()
            .filter(|partition| partition.needs_probe(now_ms))
            .collect();
        own.sort_by_key(|partition| Reverse(partition.view.lag));
        for (turn, partition) in (probed..).zip(own) {
            let priority = (
                !partition.is_overdue(now_ms),
                partition.next.probed_ms,
                turn,
                Reverse(partition.view.lag),
            );
            candidates.push((priority, partition));
        }
    }
    if candidates.len() > PROBES_MAX {
        candidates.select_nth_unstable_by_key(PROBES_MAX, |(priority, _)| *priority);
    }
    let first = candidates.into_iter().take(PROBES_MAX);
    first
        .map(|(_, partition)| {
            (
                partition.view.topic.clone(),
                partition.view.partition,
                partition.next.offset,
            )
        })
        .collect()
}

fn store(state: &mut ClusterState, (topic, index, offset): &RecordPosition, next: NextRecord) {
    let groups = state
        .groups
        .iter_mut()
        .flat_map(|groups| groups.by_name.values_mut());
    for partition in groups.flat_map(|group| &mut group.partitions) {
        if partition.next.offset == *offset
            && partition.view.partition == *index
            && partition.view.topic == *topic
        {
            partition.next = next;
        }
    }
}

async fn fetch(
    monitor: &Monitor,
    brokers: &mut BrokerFanOut,
    (name, partition, offset): &RecordPosition,
) -> Option<PartitionData> {
    let view = monitor.state.lock().topic(name).cloned()?;
    let leader = view.partitions.get(usize::try_from(*partition).ok()?)?.leader?;
    let topic = TopicLeaders {
        name: name.clone(),
        id: view.id.parse().ok()?,
        leaders: BTreeMap::new(),
    };
    let request = fetch_request(
        &topic,
        &[(*partition, *offset)].into(),
        IsolationLevel::ReadCommitted,
        LIMITS,
    );
    let fetch = async |_, client: &mut Client| Ok(client.call(FETCH_VERSION, &request).await?.1);
    let mut response = brokers.call_each([leader], fetch).await.remove(&leader)?.ok()?;
    response.responses.pop()?.partitions.pop()
}

fn skip_to_record(next: &mut NextRecord, data: &PartitionData) {
    let mut aborted = AbortedTransactions::from_response(data);
    for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()).map_while(Result::ok) {
        let header = &batch.header;
        if !aborted.is_aborted(header) && !header.attributes.is_control() && header.record_count > 0 {
            next.timestamp = Some(header.max_timestamp);
            return;
        }
        // The new offset has not been read yet.
        next.offset = header.last_offset().saturating_add(1);
        next.probed_ms = None;
    }
}
