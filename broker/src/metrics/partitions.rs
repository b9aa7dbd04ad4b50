//! Series of single partitions. There may be tens of thousands, so only those in trouble and the largest are named; the others
//! are added up in a series without labels, and sums are right at any size.

use std::cmp::Reverse;
use std::sync::Arc;

use broker_core::replica::{ReplicaAssignment, ServingState};
use observe::Collected;

use crate::storage::hosted::Hosted;

/// Partitions that are shown by name.
const PARTITIONS_SHOWN: usize = 200;

/// The names and what they say. Who has more of an earlier one is named first.
const SERIES: [(&str, &str); 7] = [
    (
        "kafka_cluster_partition_underminisr",
        "1 at the leader of a partition with fewer in sync than min.insync.replicas.",
    ),
    (
        "kafka_cluster_partition_underreplicated",
        "1 at the leader of a partition with fewer in sync than it has replicas.",
    ),
    ("kafka_log_log_size", "Bytes of the segments of a replica."),
    (
        "kafka_cluster_partition_atminisr",
        "1 at the leader of a partition with exactly min.insync.replicas in sync.",
    ),
    (
        "kafka_cluster_partition_replicascount",
        "Replicas of a partition, at its leader.",
    ),
    (
        "kafka_cluster_partition_insyncreplicascount",
        "In-sync replicas of a partition, at its leader.",
    ),
    (
        "kafka_cluster_partition_laststableoffsetlag",
        "Offsets that readers of committed records wait for behind an open transaction, at the leader.",
    ),
];

/// How a partition stands, as its leader sees it.
#[derive(Default)]
pub struct Led {
    /// Fewer are in sync than it has replicas; those that are on their way while it is moved are not missed.
    pub is_under_replicated: bool,
    /// Fewer than `min.insync.replicas` are.
    pub is_under_min: bool,
    /// Exactly so many are.
    pub is_at_min: bool,
    replicas: usize,
    in_sync: usize,
}

impl Led {
    /// Of a partition that this broker leads.
    pub fn of(assignment: &ReplicaAssignment) -> Led {
        let (state, min) = (&assignment.state, assignment.min_isr.0);
        let (replicas, in_sync) = (state.replicas.len(), state.isr.len());
        Led {
            is_under_replicated: in_sync < replicas.saturating_sub(state.adding_replicas.len()),
            is_under_min: in_sync < min,
            is_at_min: in_sync == min,
            replicas,
            in_sync,
        }
    }
}

/// In the order of [`SERIES`].
fn figures(hosted: &Hosted) -> [u64; SERIES.len()] {
    let (seen, bounds) = (hosted.seen.load(), hosted.log.bounds());
    let led = match seen.view.serving {
        ServingState::Leader { .. } => Led::of(&seen.assignment),
        ServingState::Follower { .. } | ServingState::Offline => Led::default(),
    };
    [
        led.is_under_min.into(),
        led.is_under_replicated.into(),
        hosted.log.size_bytes(),
        led.is_at_min.into(),
        led.replicas as u64,
        led.in_sync as u64,
        if led.replicas == 0 {
            0
        } else {
            bounds.high_watermark.0.abs_diff(bounds.last_stable.0)
        },
    ]
}

/// Shows the partitions with a replica here.
pub fn show(hosted: &[Arc<Hosted>], gathered: &mut Collected) {
    let mut rows: Vec<_> = hosted.iter().map(|hosted| (figures(hosted), hosted)).collect();
    // By id among equals, so that the same are named at each look.
    rows.sort_unstable_by_key(|(figures, hosted)| (Reverse(*figures), hosted.id));
    let (named, others) = rows.split_at(rows.len().min(PARTITIONS_SHOWN));
    for (place, (name, help)) in SERIES.into_iter().enumerate() {
        let rest: u64 = others.iter().map(|(figures, _)| figures[place]).sum();
        gathered.gauge(name, help, rest as f64);
        for (figures, hosted) in named {
            let partition = hosted.name.partition.to_string();
            let labels = [("topic", hosted.name.topic.as_str()), ("partition", &partition)];
            gathered.gauge_with_labels(name, help, &labels, figures[place] as f64);
        }
    }
}
