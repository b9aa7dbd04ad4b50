//! What a replica asks to have done.

use ids::{BrokerId, LeaderEpoch};

use super::isr::IsrProposal;
use crate::offsets::{HighWatermark, LogEnd, LogStart};
use crate::produce::{WaitOutcome, WaiterId};

/// What must be done. The order is the order in which it must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Write this leader epoch into the log's history, durably, before anything is appended (F-37, L-54).
    EpochStarted {
        /// The leadership that begins.
        leader_epoch: LeaderEpoch,
        /// Its start offset: the log's end.
        at: LogEnd,
    },
    /// Fetch from another broker, from the log's own end; replaces what was fetched before (F-27).
    StartFetching {
        /// From whom.
        leader: BrokerId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
        /// From where.
        from: LogEnd,
    },
    /// Fetch no more. Nothing that is still on its way may be appended.
    StopFetching,
    /// Consumers may see everything below: publish, save with the next checkpoint, wake consumers (F-14).
    HighWatermarkMoved {
        /// The new watermark.
        to: HighWatermark,
    },
    /// The leader dropped its oldest records: drop them here too (F-25).
    LogStartMoved {
        /// The new log start.
        to: LogStart,
    },
    /// Ask the controller for another in-sync set. Never given up: the answer must come back (F-32, R3.56).
    ProposeIsr(IsrProposal),
    /// The confirmed in-sync set is another one.
    IsrChanged {
        /// The members now.
        isr: Vec<BrokerId>,
    },
    /// A wait of an acks=all produce is over.
    Completed {
        waiter: WaiterId,
        /// How it ended.
        outcome: WaitOutcome,
    },
    /// Role, leader or leader epoch changed: publish, and let every waiting fetch look again (F-13, F-38).
    RoleChanged,
}
