//! Commands from the lanes to the replica fetchers.
//!
//! This module must not specify how to fetch.

use broker_core::offsets::HighWatermark;
use broker_core::replica_fetcher::LocalLog;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use local_log::TopicPartition;

/// A command from a lane to the fetchers.
#[derive(Clone, Debug)]
pub enum FetcherCommand {
    /// Starts fetching from this leader, replacing any previous leader (F-27).
    Start {
        partition: PartitionId,
        name: TopicPartition,
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
        /// The state of the local log.
        log: LocalLog,
        /// The local high watermark.
        high_watermark: HighWatermark,
    },
    /// Stops fetching the partition.
    Stop(PartitionId),
    /// Starts the repair of the partition, whatever its role.
    Repair(PartitionId),
}

impl FetcherCommand {
    /// Returns the partition that the command is for.
    pub fn partition(&self) -> PartitionId {
        match self {
            FetcherCommand::Start { partition, .. }
            | FetcherCommand::Stop(partition)
            | FetcherCommand::Repair(partition) => *partition,
        }
    }
}
