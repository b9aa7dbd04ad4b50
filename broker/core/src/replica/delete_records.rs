//! DeleteRecords: raising the log start offset (L-27). The leader raises its own immediately. The request waits until
//! every live replica has followed, because only then can no election bring the records back.

use ids::{BrokerId, LeaderEpoch, Offset};

use super::assignment::IsrEligibility;
use super::effect::Effect;
use super::leader::LeaderState;
use super::{Replica, Role};
use crate::offsets::LogStart;
use crate::produce::{WaitOutcome, WaiterId};

/// The reason why a DeleteRecords request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeleteRecordsRefusal {
    #[error("this broker is not the leader; the leader is {leader:?} in leader epoch {epoch}")]
    NotLeader {
        leader: Option<BrokerId>,
        epoch: LeaderEpoch,
    },
    #[error("the log is offline")]
    LogOffline,
    /// Only committed records may be deleted.
    #[error("offset {given} is not between 0 and the high watermark {high_watermark}")]
    OutOfRange { given: i64, high_watermark: Offset },
}

/// The offset that requests deletion up to the high watermark.
const DELETE_TO_HIGH_WATERMARK: i64 = -1;

impl Replica {
    /// Returns the log start offset that deletes everything before `before`; −1 means the high watermark. The log may
    /// already start there or later, because the log start offset never decreases.
    ///
    /// # Errors
    /// A [`DeleteRecordsRefusal`].
    pub fn validate_delete_records(&self, before: i64) -> Result<LogStart, DeleteRecordsRefusal> {
        let leader_state = match &self.role {
            Role::Leader(leader_state) => leader_state,
            Role::Offline(_) => return Err(DeleteRecordsRefusal::LogOffline),
            Role::Follower(_) => {
                let state = &self.assignment().state;
                return Err(DeleteRecordsRefusal::NotLeader {
                    leader: state.leader,
                    epoch: state.leader_epoch,
                });
            }
        };
        let high_watermark = leader_state.log().high_watermark.0;
        match before {
            DELETE_TO_HIGH_WATERMARK => Ok(LogStart(high_watermark)),
            before if (0..=high_watermark.0).contains(&before) => Ok(LogStart(Offset(before))),
            given => Err(DeleteRecordsRefusal::OutOfRange {
                given,
                high_watermark,
            }),
        }
    }

    /// Waits until no live replica has records before `start`, and completes immediately if that is already true. Call
    /// it after raising the local log start offset.
    #[must_use]
    pub fn await_low_watermark(&mut self, waiter: WaiterId, start: LogStart) -> Vec<Effect> {
        let outcome = match &mut self.role {
            Role::Leader(leader_state) => return leader_state.await_low_watermark(waiter, start),
            Role::Offline(_) => WaitOutcome::LogOffline,
            Role::Follower(follower_state) => WaitOutcome::NotLeader {
                leader: follower_state.assignment.state.leader,
                epoch: follower_state.assignment.state.leader_epoch,
            },
        };
        vec![Effect::Completed { waiter, outcome }]
    }

    /// Returns the smallest log start offset of the leader and the live followers. Returns `None` if one is unknown or
    /// this broker is not the leader.
    #[must_use]
    pub fn low_watermark(&self) -> Option<LogStart> {
        match &self.role {
            Role::Leader(leader_state) => leader_state.low_watermark(),
            Role::Offline(_) | Role::Follower(_) => None,
        }
    }
}

impl LeaderState {
    fn low_watermark(&self) -> Option<LogStart> {
        let is_alive = |broker: &BrokerId| {
            let registered = self.assignment().registrations.get(broker);
            registered.is_some_and(|registered| registered.eligibility != IsrEligibility::Fenced)
        };
        let mut min = self.log.start;
        if self.assignment().is_diskless() {
            min = min.min(LogStart(self.assignment().stored_log_start));
        }
        for (_, progress) in self.followers().iter().filter(|(broker, _)| is_alive(broker)) {
            min = min.min(progress.log_start?);
        }
        Some(min)
    }

    fn await_low_watermark(&mut self, waiter: WaiterId, start: LogStart) -> Vec<Effect> {
        assert!(
            start <= self.log.start,
            "the leader must move its own log start offset first"
        );
        self.delete_records_waiters.add(waiter, start.0);
        self.complete_delete_records()
    }

    /// Completes the DeleteRecords waiters that every live replica has caught up with.
    pub(super) fn complete_delete_records(&mut self) -> Vec<Effect> {
        if self.delete_records_waiters.is_empty() {
            return Vec::new();
        }
        let Some(low) = self.low_watermark() else {
            return Vec::new();
        };
        let outcome = WaitOutcome::Replicated;
        let released = self.delete_records_waiters.release(low.0).into_iter();
        released
            .map(|waiter| Effect::Completed { waiter, outcome })
            .collect()
    }
}
