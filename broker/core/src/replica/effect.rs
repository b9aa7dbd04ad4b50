//! The effects of a replica.

use ids::{BrokerId, LeaderEpoch};

use super::isr::IsrProposal;
use crate::offsets::{HighWatermark, LogEnd, LogStart};
use crate::produce::{WaitOutcome, WaiterId};

/// An action for the shell to execute, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Write this leader epoch durably to the leader epoch cache before anything is appended (F-37, L-54).
    EpochStarted {
        leader_epoch: LeaderEpoch,
        /// The epoch's start offset, which is the log end offset.
        at: LogEnd,
    },
    /// Fetch from the leader, starting at the local log end offset. Replaces any earlier fetch (F-27).
    StartFetching {
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
        from: LogEnd,
    },
    /// Stop fetching. Data from in-flight fetches must not be appended.
    StopFetching,
    /// Publish the new high watermark, store it with the next checkpoint, and wake consumers (F-14).
    HighWatermarkMoved { to: HighWatermark },
    /// The leader deleted its oldest records. Delete them locally too (F-25).
    LogStartMoved { to: LogStart },
    /// Send an ISR change to the controller. The shell must retry until it gets a response (F-32, R3.56).
    ProposeIsr(IsrProposal),
    /// The confirmed ISR has changed.
    IsrChanged { isr: Vec<BrokerId> },
    /// The wait of an acks=all produce has ended.
    Completed { waiter: WaiterId, outcome: WaitOutcome },
    /// The role, leader or leader epoch changed. Publish the change and wake all delayed fetches (F-13, F-38).
    RoleChanged,
}
