//! The rules of a diskless leader, whose records are committed when the write-ahead log (WAL) has them.

use ids::{LeaderEpoch, Moment};

use super::{Effect, Replica, Role};
use crate::offsets::LogEnd;
use crate::produce::{Acks, ProduceRefusal, WaitOutcome, WaiterId};

impl Replica {
    /// Records that the WAL has the records of this leader epoch up to `end`.
    #[must_use]
    pub fn on_wal_confirmed(&mut self, epoch: LeaderEpoch, end: LogEnd, at: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Leader(leader) if leader.assignment().state.leader_epoch == epoch => {
                leader.on_wal_confirmed(end, at)
            }
            _ => Vec::new(),
        }
    }

    /// Returns true if a response must wait for the high watermark. A diskless leader's own log promises nothing, so there
    /// `acks=1` waits too.
    #[must_use]
    pub fn must_await_commit(&self, acks: Acks) -> bool {
        acks == Acks::All || (acks == Acks::Leader && self.assignment().is_diskless())
    }

    /// Adds a waiter for [`Self::on_leadership_confirmed`], and returns the leader epoch to confirm. Returns `None` if a
    /// rejection can be sent at once.
    ///
    /// A diskless partition can return to a broker that has not noticed its deposition. Clients then find a log that lacks
    /// the records of the leader in between. With followers that cannot happen, because only an ISR member is elected.
    #[must_use]
    pub fn await_leadership_check(&mut self, waiter: WaiterId, acks: Acks) -> Option<LeaderEpoch> {
        match &mut self.role {
            Role::Leader(leader) if leader.assignment().is_diskless() && acks != Acks::None => {
                leader.leadership_waiters.insert(waiter);
                Some(leader.assignment().state.leader_epoch)
            }
            _ => None,
        }
    }

    /// Records that the WAL was still unsealed after `last` began to wait. Waiter IDs must increase.
    #[must_use]
    pub fn on_leadership_confirmed(&mut self, last: WaiterId) -> Vec<Effect> {
        let Role::Leader(leader) = &mut self.role else {
            return Vec::new();
        };
        let outcome = WaitOutcome::Replicated;
        let confirmed = leader.leadership_waiters.extract_if(..=last, |_| true);
        confirmed
            .map(|waiter| Effect::Completed { waiter, outcome })
            .collect()
    }

    /// Applies back-pressure. A duplicate passes, for the reason that [`Self::validate_append`] gives.
    ///
    /// # Errors
    /// The partition is diskless, and too many bytes wait for the object store.
    pub fn check_wal_backlog(
        &self,
        is_backlogged: bool,
        is_duplicate: impl FnOnce() -> bool,
    ) -> Result<(), ProduceRefusal> {
        if is_backlogged && self.assignment().is_diskless() && !is_duplicate() {
            Err(ProduceRefusal::WalBacklog)
        } else {
            Ok(())
        }
    }
}
