//! The metrics of tiered storage, read at scrape time. A broker without an object store has only those that alerts use.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker_partitions::metrics::LABELED_TOPICS_MAX;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use metadata::image::Image;
use observe::Collected;
use remote_log::RequestKind;

use crate::RemoteStorage;
use crate::problems::{partition_problem, store_problem};
use crate::storage::Storage;

/// Kafka's gauges of the partitions that a broker leads, in the order of [`leader_values`].
const GAUGES: [(&str, &str); 6] = [
    ("remotelogsizebytes", "Bytes of records in the object store."),
    ("remotelogmetadatacount", "Segments in the object store."),
    (
        "remotecopylagbytes",
        "Bytes of closed segments that are not copied yet.",
    ),
    (
        "remotecopylagsegments",
        "Closed segments that are not copied yet.",
    ),
    (
        "remotedeletelagsegments",
        "Remote segments that wait for their deletion.",
    ),
    (
        "remotedeletelagbytes",
        "Bytes that wait for their deletion, estimated from the partition's mean segment size.",
    ),
];

type Values = [u64; GAUGES.len()];

/// Collects the metrics of the object store and of tiered topics.
pub fn collect(storage: &Storage, collected: &mut Collected) {
    let node = &storage.node;
    let image = Arc::clone(&node.published.load().image);
    let mut problems = 0_u32;
    if let Some(remote) = &storage.remote {
        node.partitions
            .for_each(|handle| problems += u32::from(partition_problem(node, &image, handle).is_some()));
        collect_store(node, remote, collected);
        collect_topics(node, &image, collected);
    }
    let is_failing = store_problem(node, storage.remote.as_deref(), &image).is_some();
    collected.gauge(
        "millrace_broker_object_store_failing",
        "1 if this broker cannot use the object store that it needs.",
        is_failing.into(),
    );
    collected.gauge(
        "millrace_broker_remote_log_problems",
        "Partitions whose remote log cannot be read or extended.",
        problems.into(),
    );
}

fn collect_store(node: &Node, remote: &RemoteStorage, collected: &mut Collected) {
    for (label, kind) in [
        ("read", RequestKind::Read),
        ("write", RequestKind::Write),
        ("cleanup", RequestKind::Cleanup),
        ("wal", RequestKind::Wal),
    ] {
        let pool = remote.client.pool(kind);
        let labels = [("kind", label)];
        collected.counter_with_labels(
            "millrace_broker_object_store_requests_total",
            "Requests to the object store, retries included.",
            &labels,
            pool.requests.load(Ordering::Relaxed),
        );
        collected.counter_with_labels(
            "millrace_broker_object_store_errors_total",
            "Requests to the object store that failed.",
            &labels,
            pool.errors.load(Ordering::Relaxed),
        );
    }
    for (label, bytes) in node.wal.with_status(|status| {
        [
            ("unconfirmed", status.unconfirmed_bytes),
            ("unflushed", status.unflushed_bytes),
        ]
    }) {
        collected.gauge_with_labels(
            "millrace_broker_wal_lag_bytes",
            "Bytes of diskless partitions that wait for the write-ahead log or for a flush.",
            &[("state", label)],
            bytes as f64,
        );
    }
    let (records, indexes) = remote.cached_bytes();
    for (label, bytes) in [("records", records), ("indexes", indexes)] {
        collected.gauge_with_labels(
            "millrace_broker_object_store_cache_bytes",
            "Memory of the caches for records and indexes from the object store, in bytes.",
            &[("cache", label)],
            bytes as f64,
        );
    }
    for (label, quota) in [
        ("copy", &remote.limits.copy_quota),
        ("fetch", &remote.limits.fetch_quota),
    ] {
        collected.gauge_with_labels(
            "millrace_broker_remote_throttle_seconds",
            "Time until a quota of tiered storage allows more bytes.",
            &[("quota", label)],
            quota.throttle_time(node.now()).as_secs_f64(),
        );
    }
}

fn collect_topics(node: &Node, image: &Image, collected: &mut Collected) {
    let mut total = Values::default();
    let mut topics = BTreeMap::new();
    for handle in node
        .partitions
        .all()
        .into_iter()
        .filter(|handle| image.is_tiered(handle.id.topic))
    {
        let values = if handle.is_leader() {
            leader_values(image, &handle)
        } else {
            Values::default()
        };
        let (of_topic, _) = topics
            .entry(handle.id.topic)
            .or_insert((Values::default(), handle));
        for sums in [&mut total, of_topic] {
            sums.iter_mut().zip(values).for_each(|(sum, value)| *sum += value);
        }
    }
    node.metrics.storage.traffic.remote.collect(collected, &[]);
    collect_gauges(total, &[], collected);
    let mut topics: Vec<_> = topics.into_values().collect();
    topics.sort_by_key(|(values, _)| Reverse(*values));
    for (values, handle) in topics.into_iter().take(LABELED_TOPICS_MAX) {
        let labels = [("topic", handle.name.topic.as_str())];
        handle.traffic.remote.of_topic.collect(collected, &labels);
        collect_gauges(values, &labels, collected);
    }
}

fn collect_gauges(values: Values, labels: &[(&str, &str)], collected: &mut Collected) {
    for ((name, help), value) in GAUGES.iter().zip(values) {
        collected.gauge_with_labels(
            &format!("kafka_server_brokertopicmetrics_{name}"),
            help,
            labels,
            value as f64,
        );
    }
}

fn leader_values(image: &Image, handle: &PartitionHandle) -> Values {
    let log = image.remote.log(handle.id);
    let status = handle.remote.leader.lock();
    let (lag_segments, lag_bytes) = if status.is_copying {
        handle.log.closed_segments_from(log.end)
    } else {
        (0, 0)
    };
    let segments = u64::from(log.segments);
    let to_delete = status.delete_lag_segments as u64;
    [
        log.size_bytes,
        segments,
        lag_bytes,
        lag_segments as u64,
        to_delete,
        to_delete * (log.size_bytes / segments.max(1)),
    ]
}
