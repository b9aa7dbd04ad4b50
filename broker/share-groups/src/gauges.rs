//! The gauges of share sessions and share partitions, read at scrape time.

use std::cmp::Reverse;

use observe::Collected;

use crate::registry::ShareRegistry;

/// The most share partitions that get a series. Those with the most records in flight come first.
const SERIES_MAX: usize = 1_000;

/// Collects the gauges of sessions and of records in flight.
pub fn collect(share: &ShareRegistry, collected: &mut Collected) {
    let (sessions, partitions) = {
        let sessions = share.sessions.lock();
        (sessions.count(), sessions.partition_count())
    };
    collected.gauge(
        "kafka_server_sharesessioncache_sharesessionscount",
        "Open share sessions.",
        sessions as f64,
    );
    collected.gauge(
        "kafka_server_sharesessioncache_sharepartitionscount",
        "Partitions in all share sessions.",
        partitions as f64,
    );
    let handles = share.all_partitions().into_iter();
    let mut in_flight: Vec<_> = handles
        .filter_map(|handle| Some((handle.read(|partition| partition.in_flight_offsets())?, handle)))
        .map(|(offsets, handle)| (offsets.end.0 - offsets.start.0, handle))
        .collect();
    in_flight.sort_by_key(|(count, _)| Reverse(*count));
    for (count, handle) in in_flight.into_iter().take(SERIES_MAX) {
        let name = &handle.replica.name;
        collected.gauge_with_labels(
            "kafka_server_sharepartitionmetrics_inflightmessagecount",
            "Records between the start offset and the end offset of a share partition.",
            &[
                ("group", handle.key.group.as_str()),
                ("topic", &name.topic),
                ("partition", &name.partition.to_string()),
            ],
            count as f64,
        );
    }
}
