//! What a lane wants of those who fetch.
//!
//! Must not: say how it is fetched.

use broker_core::offsets::HighWatermark;
use broker_core::replica_fetcher::LocalLog;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use partition_log::TopicPartition;

/// What a lane wants of the fetchers.
#[derive(Clone, Debug)]
pub enum FetcherCommand {
    /// Follow this leader from now on; replaces what was followed before (F-27).
    Start {
        /// Which partition.
        partition: PartitionId,
        /// Its name.
        name: TopicPartition,
        /// From whom.
        leader: BrokerId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
        /// The log here.
        log: LocalLog,
        /// Its watermark.
        high_watermark: HighWatermark,
    },
    /// Follow nobody.
    Stop(PartitionId),
}

impl FetcherCommand {
    /// Which partition it is about.
    pub fn partition(&self) -> PartitionId {
        match self {
            FetcherCommand::Start { partition, .. } | FetcherCommand::Stop(partition) => *partition,
        }
    }
}
