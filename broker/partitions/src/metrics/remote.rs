//! Kafka's counters of tiered storage, in total and by topic.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use observe::Collected;

/// Metric names and help texts. Each counter of requests is followed by that of their errors.
const COUNTERS: [(&str, &str); 10] = [
    ("remotecopybytes", "Bytes copied to the object store."),
    ("remotefetchbytes", "Bytes of remote records sent to consumers."),
    ("remotecopyrequests", "Uploads of remote segments."),
    ("remotecopyerrors", "Uploads of remote segments that failed."),
    ("remotefetchrequests", "Downloads from remote logs."),
    ("remotefetcherrors", "Downloads from remote logs that failed."),
    (
        "remotedeleterequests",
        "Requests that delete objects of remote logs.",
    ),
    (
        "remotedeleteerrors",
        "Requests to delete objects of remote logs that failed.",
    ),
    (
        "buildremotelogauxstaterequests",
        "Restarts of followers from remote logs.",
    ),
    (
        "buildremotelogauxstateerrors",
        "Restarts of followers from remote logs that failed.",
    ),
];

/// An index into [`COUNTERS`].
#[derive(Clone, Copy, Debug)]
pub enum RemoteCounter {
    CopyBytes = 0,
    FetchBytes = 1,
    CopyRequests = 2,
    FetchRequests = 4,
    DeleteRequests = 6,
    RestartRequests = 8,
}

/// The current values of the tiered storage counters.
#[derive(Default)]
pub struct RemoteCounts([AtomicU64; COUNTERS.len()]);

impl RemoteCounts {
    /// Adds the counters to a scrape.
    pub fn collect(&self, collected: &mut Collected, labels: &[(&str, &str)]) {
        for ((name, help), count) in COUNTERS.iter().zip(&self.0) {
            collected.counter_with_labels(
                &format!("kafka_server_brokertopicmetrics_{name}_total"),
                help,
                labels,
                count.load(Ordering::Relaxed),
            );
        }
    }
}

/// The remote traffic of one topic.
pub struct RemoteTraffic {
    all: Arc<RemoteCounts>,
    pub of_topic: RemoteCounts,
}

impl RemoteTraffic {
    pub(super) fn new(all: Arc<RemoteCounts>) -> Self {
        Self {
            all,
            of_topic: RemoteCounts::default(),
        }
    }

    /// Adds to a counter of bytes.
    pub fn add(&self, counter: RemoteCounter, amount: u64) {
        self.add_at(counter as usize, amount);
    }

    /// Counts a request, and its error if it has failed.
    pub fn request(&self, counter: RemoteCounter, has_failed: bool) {
        self.add_at(counter as usize, 1);
        self.add_at(counter as usize + 1, has_failed.into());
    }

    fn add_at(&self, index: usize, amount: u64) {
        for counts in [&self.all, &self.of_topic] {
            counts.0[index].fetch_add(amount, Ordering::Relaxed);
        }
    }
}
