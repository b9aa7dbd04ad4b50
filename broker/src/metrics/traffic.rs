//! Records and bytes that come and go: in all, and by topic.
//!
//! A partition holds the counts of its topic, so counting looks nothing up. There may be tens of thousands of topics, so
//! only the busiest are shown.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use ids::TopicId;
use observe::{Collected, Metrics};
use parking_lot::Mutex;

/// Topics that are shown by name: those through which most bytes went.
const LABELED_TOPICS_MAX: usize = 100;

/// The names and what they say, in the order of [`TrafficCounter`].
const COUNTERS: [(&str, &str); COUNTER_COUNT] = [
    ("messagesin", "Records appended from producers."),
    ("bytesin", "Bytes appended from producers."),
    ("bytesout", "Bytes sent to consumers."),
    (
        "totalproducerequests",
        "Batches received from producers, one for each partition of a request.",
    ),
    ("totalfetchrequests", "Partitions requested by fetches."),
    (
        "failedproducerequests",
        "Produced batches that a log rejected or failed to append.",
    ),
    ("failedfetchrequests", "Partition reads that failed."),
    (
        "bytesrejected",
        "Bytes of batches that were rejected as too large.",
    ),
    ("replicationbytesin", "Bytes replicated from leaders."),
    ("replicationbytesout", "Bytes sent to followers."),
];
const COUNTER_COUNT: usize = 10;
/// Kafka shows replication in all only.
const PER_TOPIC_COUNTERS: usize = 8;

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TrafficCounter {
    MessagesIn,
    BytesIn,
    BytesOut,
    Produces,
    Fetches,
    FailedProduces,
    FailedFetches,
    BytesRejected,
    ReplicationBytesIn,
    ReplicationBytesOut,
}

/// All traffic of this broker.
pub struct BrokerTopicStats {
    all: Arc<[AtomicU64; COUNTER_COUNT]>,
    topics: Mutex<BTreeMap<TopicId, Weak<TopicMetrics>>>,
}

/// The traffic of one topic; shared by its partitions.
#[doc(alias = "BrokerTopicMetrics")]
pub struct TopicMetrics {
    name: String,
    all: Arc<[AtomicU64; COUNTER_COUNT]>,
    per_topic: [AtomicU64; PER_TOPIC_COUNTERS],
}

impl std::fmt::Debug for BrokerTopicStats {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BrokerTopicStats").finish_non_exhaustive()
    }
}

impl std::fmt::Debug for TopicMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TopicMetrics")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl BrokerTopicStats {
    pub(super) fn new(metrics: &Metrics) -> Arc<BrokerTopicStats> {
        let traffic = Arc::new(BrokerTopicStats {
            all: Arc::new(std::array::from_fn(|_| AtomicU64::new(0))),
            topics: Mutex::default(),
        });
        let weak = Arc::downgrade(&traffic);
        metrics.register_collector(move |collected| {
            if let Some(traffic) = weak.upgrade() {
                traffic.collect(collected);
            }
        });
        traffic
    }

    /// The counts of a topic, which last as long as somebody holds them.
    pub fn for_topic(&self, topic: TopicId, name: &str) -> Arc<TopicMetrics> {
        let mut topics = self.topics.lock();
        if let Some(current) = topics.get(&topic).and_then(Weak::upgrade) {
            return current;
        }
        let created = Arc::new(TopicMetrics {
            name: name.to_owned(),
            all: Arc::clone(&self.all),
            per_topic: std::array::from_fn(|_| AtomicU64::new(0)),
        });
        topics.insert(topic, Arc::downgrade(&created));
        created
    }

    fn collect(&self, collected: &mut Collected) {
        let mut topics: Vec<Arc<TopicMetrics>> = Vec::new();
        self.topics.lock().retain(|_, topic| {
            let current = topic.upgrade();
            let is_alive = current.is_some();
            topics.extend(current);
            is_alive
        });
        topics.retain(|topic| 0 < topic.activity());
        topics.sort_by_key(|topic| Reverse(topic.activity()));
        topics.truncate(LABELED_TOPICS_MAX);
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        for (index, (counter, help)) in COUNTERS.iter().enumerate() {
            // As in Kafka, all traffic stands beside that of each topic, under the same name without the label.
            let name = format!("kafka_server_brokertopicmetrics_{counter}_total");
            collected.counter_with_labels(&name, help, &[], self.all[index].load(Ordering::Relaxed));
            for topic in &topics {
                if let Some(count) = topic.per_topic.get(index) {
                    let labels = [("topic", topic.name.as_str())];
                    collected.counter_with_labels(&name, help, &labels, count.load(Ordering::Relaxed));
                }
            }
        }
    }
}

impl TopicMetrics {
    fn add(&self, counter: TrafficCounter, amount: u64) {
        self.all[counter as usize].fetch_add(amount, Ordering::Relaxed);
        if let Some(per_topic) = self.per_topic.get(counter as usize) {
            per_topic.fetch_add(amount, Ordering::Relaxed);
        }
    }

    /// A producer's batch is in the log.
    pub fn produced(&self, records: u64, bytes: u64) {
        self.add(TrafficCounter::Produces, 1);
        self.add(TrafficCounter::MessagesIn, records);
        self.add(TrafficCounter::BytesIn, bytes);
    }

    /// A producer's batch was not taken, for a reason that no client expects.
    pub fn produce_failed(&self) {
        self.add(TrafficCounter::Produces, 1);
        self.add(TrafficCounter::FailedProduces, 1);
    }

    /// A producer's batch was not taken, as may happen.
    pub fn produce_rejected(&self) {
        self.add(TrafficCounter::Produces, 1);
    }

    /// A producer's batch was too large.
    pub fn too_large(&self, bytes: u64) {
        self.add(TrafficCounter::Produces, 1);
        self.add(TrafficCounter::BytesRejected, bytes);
    }

    /// A consumer was given so many bytes.
    pub fn consumed(&self, bytes: u64) {
        self.add(TrafficCounter::Fetches, 1);
        self.add(TrafficCounter::BytesOut, bytes);
    }

    /// A follower was given so many bytes.
    pub fn replicated_out(&self, bytes: u64) {
        self.add(TrafficCounter::Fetches, 1);
        self.add(TrafficCounter::ReplicationBytesOut, bytes);
    }

    /// The log could not be read.
    pub fn fetch_failed(&self) {
        self.add(TrafficCounter::Fetches, 1);
        self.add(TrafficCounter::FailedFetches, 1);
    }

    /// So many bytes of a leader were appended.
    pub fn replicated_in(&self, bytes: u64) {
        self.add(TrafficCounter::ReplicationBytesIn, bytes);
    }

    fn activity(&self) -> u64 {
        let load = |counter: TrafficCounter| self.per_topic[counter as usize].load(Ordering::Relaxed);
        load(TrafficCounter::BytesIn)
            + load(TrafficCounter::BytesOut)
            + load(TrafficCounter::Fetches)
            + load(TrafficCounter::Produces)
    }
}
