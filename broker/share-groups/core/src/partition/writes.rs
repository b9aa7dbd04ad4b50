//! The changes of a share partition that the share coordinator has not stored yet (H-12).
//!
//! One write is in flight at a time, and the next one carries all changes since. A committed write also proves that no
//! newer leader had read the state when it was sent. A deposed leader could otherwise deliver a record that a member has
//! already accepted at its successor.

use std::time::Duration;

use ids::{Moment, Offset};

use crate::mutants::{self, Mutant};
use crate::progress::{Progress, StateBatch};

/// How long a committed write lets a leader deliver records.
pub const LEADER_LEASE: Duration = Duration::from_millis(250);
/// The time after which a fenced leader delivers no records, even if its clock is slower.
pub const LEASE_EXPIRY: Duration = Duration::from_millis(275);

/// The number of a change. Changes are stored in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangeId(u64);

#[derive(Clone, Debug, Default)]
pub(super) struct StateWrites {
    unsent: Progress,
    pub latest: ChangeId,
    /// The last change of the write in flight, and when it was sent.
    in_flight: Option<(ChangeId, Moment)>,
    pub committed: ChangeId,
    lease_end: Option<Moment>,
}

impl StateWrites {
    /// Returns the number that the next change gets.
    pub fn next_change(&self) -> ChangeId {
        ChangeId(self.latest.0 + 1)
    }

    /// Requests a write, even if nothing else changes.
    pub fn request(&mut self) {
        self.latest = self.next_change();
    }

    /// Adds the new state of some records to the next write.
    pub fn add(&mut self, batch: StateBatch) {
        self.unsent.add(batch);
        self.request();
    }

    /// Adds a new start offset to the next write.
    pub fn advance_start(&mut self, start: Offset) {
        self.unsent.advance_start(start);
    }

    /// Returns true if [`Self::start`] would return a write.
    pub fn is_due(&self) -> bool {
        self.in_flight.is_none() && self.committed < self.latest
    }

    /// Returns the next write, if one is due.
    pub fn start(&mut self, now: Moment) -> Option<Progress> {
        if !self.is_due() {
            return None;
        }
        self.in_flight = Some((self.latest, now));
        let empty = Progress::starting_at(self.unsent.start());
        Some(std::mem::replace(&mut self.unsent, empty))
    }

    /// Records that the write in flight is committed.
    pub fn finish(&mut self) {
        if let Some((change, sent_at)) = self.in_flight.take() {
            self.committed = change;
            self.lease_end = Some(sent_at.after(LEADER_LEASE));
        }
    }

    /// Returns true if a fetch that arrived at this time may acquire records. Otherwise requests a write that renews the
    /// lease. The time of arrival counts, so a fetch succeeds however long the write takes.
    pub fn ensure_lease(&mut self, arrived_at: Moment) -> bool {
        let is_ignored = self.lease_end.is_some() && mutants::is_selected(Mutant::ShareLeaseIgnored);
        if Some(arrived_at) <= self.lease_end || is_ignored {
            return true;
        }
        let is_renewing = match self.in_flight {
            Some((change, sent_at)) => arrived_at <= sent_at.after(LEADER_LEASE) || change < self.latest,
            None => self.is_due(),
        };
        if !is_renewing {
            self.request();
        }
        false
    }
}
