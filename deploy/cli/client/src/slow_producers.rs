//! The producers that their own settings slow down on a diskless topic.

use cli_io::terminal::table::format_bytes;
use grpc::v1;
use serde::Serialize;

/// A producer that keeps waiting at its limit of requests in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct SlowProducer {
    #[serde(skip)]
    pub client_id: String,
    #[serde(skip)]
    pub host: String,
    pub topic: String,
    /// The size of a recent batch.
    pub batch_bytes: u32,
}

impl From<v1::SlowProducer> for SlowProducer {
    fn from(reported: v1::SlowProducer) -> Self {
        Self {
            client_id: reported.client_id,
            host: reported.host,
            topic: reported.topic,
            batch_bytes: reported.batch_bytes,
        }
    }
}

impl SlowProducer {
    /// Returns the cause and the settings that help.
    pub fn advice(&self) -> String {
        format!(
            "producer {} on {} is slow on the diskless topic {}: it sends five requests with batches of {} and then waits \
             for the object store; set batch.size=262144 or more and linger.ms=100, or for librdkafka \
             enable.idempotence=false",
            self.client_id,
            self.host,
            self.topic,
            format_bytes(self.batch_bytes.into()),
        )
    }
}

/// Keeps one entry for each producer and topic, of those that its connections to several brokers have.
pub fn deduplicate(producers: &mut Vec<SlowProducer>) {
    producers.sort();
    producers.dedup_by(|one, other| {
        (&one.client_id, &one.host, &one.topic) == (&other.client_id, &other.host, &other.topic)
    });
}
