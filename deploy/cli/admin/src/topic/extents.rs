//! The offsets and sizes of partitions, as far as the brokers report them.

use std::collections::BTreeMap;
use std::ops::Range;

use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::TopicView;
use cli_client::end_offsets::{self, TopicPartition};
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::sizes::{self, TopicSizes};
use cli_io::error::CliError;
use cli_io::terminal::table::format_ids;
use serde::Serialize;

/// The offsets and the size of one partition. `None` means unknown.
#[derive(Debug, Serialize)]
pub struct Extent {
    pub log_start: Option<i64>,
    pub log_end: Option<i64>,
    pub bytes: Option<u64>,
}

impl Extent {
    /// Returns the number of offsets.
    pub fn records(&self) -> Option<i64> {
        self.log_end?.checked_sub(self.log_start?)
    }
}

/// The extents of several topics.
#[derive(Debug, Default)]
pub struct Extents {
    starts: BTreeMap<TopicPartition, i64>,
    ends: BTreeMap<TopicPartition, i64>,
    pub sizes: TopicSizes,
}

impl Extents {
    /// Queries offsets and sizes concurrently, so that an unresponsive broker is waited for only once.
    pub async fn query(
        conn_config: &ConnectionConfig,
        topics: &[TopicView],
        warn: &mut dyn FnMut(&str),
    ) -> Self {
        let topics = Vec::from_iter(topics);
        let mut found = Self::default();
        let offsets = async {
            let mut brokers = BrokerFanOut::connect(conn_config, DETAILS_TIMEOUT).await?;
            found.starts = end_offsets::log_starts(&mut brokers, &topics).await;
            found.ends = end_offsets::high_watermarks(&mut brokers, &topics).await;
            Ok::<_, CliError>(())
        };
        let sizes = sizes::within_timeout(async {
            let mut cluster = Cluster::connect(conn_config).await?;
            cluster.metadata(&[]).await?;
            found.sizes = sizes::query(&mut cluster, &topics, None, None).await;
            Ok(())
        });
        if let (Err(error), _) | (_, Err(error)) = futures::future::join(offsets, sizes).await {
            warn(&format!("warning: offsets or sizes are unknown: {error}"));
        }
        if !found.sizes.unreported_brokers.is_empty() {
            warn(&format!(
                "warning: brokers {} did not report their sizes; they are down, or you lack Describe on the cluster",
                format_ids(&found.sizes.unreported_brokers)
            ));
        }
        found
    }

    /// Returns the offsets of each partition whose end is known.
    pub fn ranges(&self) -> BTreeMap<TopicPartition, Range<i64>> {
        let range = |(name, end): (&TopicPartition, &i64)| {
            (name.clone(), self.starts.get(name).copied().unwrap_or(0)..*end)
        };
        self.ends.iter().map(range).collect()
    }

    /// Returns what is known of a partition.
    pub fn get(&self, topic: &str, partition: i32) -> Extent {
        let key = TopicPartition::new(topic, partition);
        Extent {
            log_start: self.starts.get(&key).copied(),
            log_end: self.ends.get(&key).copied(),
            bytes: self.sizes.partition_bytes(topic, partition),
        }
    }
}
