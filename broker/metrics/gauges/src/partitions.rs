//! Per-partition series. There may be tens of thousands of partitions, so only unhealthy ones and the largest get
//! labels. The rest are summed in an unlabeled series, so totals stay correct.

use std::cmp::Reverse;
use std::sync::Arc;

use broker_core::replica::{ReplicaAssignment, ServingState};
use broker_partitions::partition_handle::PartitionHandle;
use observe::Collected;

/// The maximum number of partitions with labeled series.
const LABELED_PARTITIONS_MAX: usize = 200;

/// Metric names and help texts. Partitions are ranked for labels by these values, in this order.
const SERIES: [(&str, &str); 7] = [
    (
        "kafka_cluster_partition_underminisr",
        "1 on the leader if the partition has fewer in-sync replicas than min.insync.replicas.",
    ),
    (
        "kafka_cluster_partition_underreplicated",
        "1 on the leader if the partition has fewer in-sync replicas than replicas.",
    ),
    (
        "kafka_log_log_size",
        "Total size of a replica's log segments, in bytes.",
    ),
    (
        "kafka_cluster_partition_atminisr",
        "1 on the leader if the partition has exactly min.insync.replicas in-sync replicas.",
    ),
    (
        "kafka_cluster_partition_replicascount",
        "Number of replicas of the partition, reported by its leader.",
    ),
    (
        "kafka_cluster_partition_insyncreplicascount",
        "Number of in-sync replicas of the partition, reported by its leader.",
    ),
    (
        "kafka_cluster_partition_laststableoffsetlag",
        "High watermark minus last stable offset, reported by the leader: the offsets that an open \
         transaction hides from read_committed consumers.",
    ),
];

/// A partition's ISR status as seen by its leader.
#[derive(Default)]
pub struct IsrStatus {
    /// The ISR is smaller than the replica set, not counting replicas that a reassignment is adding.
    pub is_under_replicated: bool,
    /// The ISR is smaller than `min.insync.replicas`.
    pub is_under_min_isr: bool,
    /// The ISR size equals `min.insync.replicas`.
    pub is_at_min_isr: bool,
    replicas: usize,
    isr_size: usize,
}

impl IsrStatus {
    /// Computes the status of a partition that this broker leads.
    pub fn new(assignment: &ReplicaAssignment) -> IsrStatus {
        let state = &assignment.state;
        let min = assignment.min_isr.0;
        let replicas = state.replicas.len();
        let isr_size = state.isr.len();
        IsrStatus {
            is_under_replicated: isr_size < replicas.saturating_sub(state.adding_replicas.len()),
            is_under_min_isr: isr_size < min,
            is_at_min_isr: isr_size == min,
            replicas,
            isr_size,
        }
    }
}

/// Returns the values in the order of [`SERIES`].
fn series_values(handle: &PartitionHandle) -> [u64; SERIES.len()] {
    let snapshot = handle.snapshot.load();
    let bounds = handle.log.bounds();
    let status = match snapshot.view.serving {
        ServingState::Leader { .. } => IsrStatus::new(&snapshot.assignment),
        ServingState::Follower { .. } | ServingState::Offline => IsrStatus::default(),
    };
    [
        status.is_under_min_isr.into(),
        status.is_under_replicated.into(),
        handle.log.size_bytes(),
        status.is_at_min_isr.into(),
        status.replicas as u64,
        status.isr_size as u64,
        if status.replicas == 0 {
            0
        } else {
            bounds.high_watermark.0.abs_diff(bounds.last_stable.0)
        },
    ]
}

/// Collects the series of the local replicas.
pub fn collect(handles: &[Arc<PartitionHandle>], collected: &mut Collected) {
    let mut rows: Vec<_> = handles
        .iter()
        .map(|handle| (series_values(handle), handle))
        .collect();
    // Break ties by ID, so that every scrape labels the same partitions.
    rows.sort_unstable_by_key(|(values, handle)| (Reverse(*values), handle.id));
    let (named, others) = rows.split_at(rows.len().min(LABELED_PARTITIONS_MAX));
    for (index, (name, help)) in SERIES.into_iter().enumerate() {
        let rest: u64 = others.iter().map(|(values, _)| values[index]).sum();
        collected.gauge(name, help, rest as f64);
        for (values, handle) in named {
            let partition = handle.name.partition.to_string();
            let labels = [("topic", handle.name.topic.as_str()), ("partition", &partition)];
            collected.gauge_with_labels(name, help, &labels, values[index] as f64);
        }
    }
}
