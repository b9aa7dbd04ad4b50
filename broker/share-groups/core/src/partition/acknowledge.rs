//! Ends locks: by an acknowledgement, by a timeout, or because the member's session has closed (H-4, H-7 to H-9).

use std::ops::Range;

use groups_core::MemberId;
use ids::{Moment, Offset};

use super::in_flight::{DeadLetterCause, RecordState, SharePartition};
use super::writes::ChangeId;
use crate::mutants::{self, Mutant};
use crate::progress::length;

/// What a member says about a record that it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap,
    Accept,
    Release,
    Reject,
    /// The member needs more time.
    Renew,
}

/// The acknowledgement of consecutive records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    pub offsets: Range<Offset>,
    pub kind: AcknowledgeType,
}

/// The reason why a share partition rejects acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AcknowledgeRefusal {
    #[error("the member does not hold the record; its lock has timed out, or the partition has a new leader")]
    NotAcquired,
    #[error("the offset is beyond the records that have been delivered")]
    BeyondEnd,
    #[error("the group has share.renew.acknowledge.enable=false")]
    RenewDisabled,
}

impl SharePartition {
    /// Applies all of these acknowledgements, which are in offset order, or none. Returns the change that must be stored
    /// before they are confirmed, if it is not stored yet.
    ///
    /// # Errors
    /// The member does not hold every record. Records below the start offset are ignored.
    pub fn acknowledge(
        &mut self,
        member: &MemberId,
        acknowledgements: &[Acknowledgement],
        now: Moment,
    ) -> Result<Option<ChangeId>, AcknowledgeRefusal> {
        self.tick(now);
        let mut checked_end = self.window.start;
        for acknowledgement in acknowledgements
            .iter()
            .filter(|acknowledgement| self.window.start < acknowledgement.offsets.end)
        {
            if acknowledgement.offsets.start.max(self.window.start) < checked_end {
                return Err(AcknowledgeRefusal::NotAcquired);
            }
            self.validate(member, acknowledgement)?;
            checked_end = acknowledgement.offsets.end;
        }
        for acknowledgement in acknowledgements {
            for (offsets, delivery_count) in self.locks(&acknowledgement.offsets, |_, _| true) {
                self.apply(member, acknowledgement.kind, offsets, delivery_count, now);
            }
        }
        // A retry changes nothing, but must still wait for the write of the first attempt.
        let needs_write = acknowledgements
            .iter()
            .any(|acknowledgement| acknowledgement.kind != AcknowledgeType::Renew)
            && self.writes.committed < self.writes.latest
            && !mutants::is_selected(Mutant::AcknowledgedBeforeStored);
        self.assert_invariants();
        Ok(needs_write.then_some(self.writes.latest))
    }

    /// Releases all records of a member whose session has closed.
    pub fn release_member(&mut self, member: &MemberId) {
        for (offsets, delivery_count) in self.locks(&self.window, |holder, _| holder == member) {
            self.release(offsets, delivery_count);
        }
        self.assert_invariants();
    }

    /// Returns when [`Self::tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.next_lock_timeout.into_iter().chain(self.paused_until).min()
    }

    /// Releases the records whose locks have timed out.
    pub fn tick(&mut self, now: Moment) {
        self.paused_until.take_if(|until| *until <= now);
        if self.next_lock_timeout.is_none_or(|timeout| now < timeout) {
            return;
        }
        let expires_all = mutants::is_selected(Mutant::ShareLocksExpireTogether);
        for (offsets, delivery_count) in self.locks(&self.window, |_, until| until <= now || expires_all) {
            self.counts.lock_timeouts += length(&offsets);
            self.release(offsets, delivery_count);
        }
        let timeouts = self.records.iter().filter_map(|(_, record)| match record.state {
            RecordState::Acquired(_, until) => Some(until),
            _ => None,
        });
        self.next_lock_timeout = timeouts.min();
        self.assert_invariants();
    }

    fn validate(
        &self,
        member: &MemberId,
        acknowledgement: &Acknowledgement,
    ) -> Result<(), AcknowledgeRefusal> {
        if self.window.end < acknowledgement.offsets.end {
            return Err(if self.window.is_empty() {
                AcknowledgeRefusal::NotAcquired
            } else {
                AcknowledgeRefusal::BeyondEnd
            });
        }
        if acknowledgement.kind == AcknowledgeType::Renew && !self.config.allows_renew {
            return Err(AcknowledgeRefusal::RenewDisabled);
        }
        let is_held = self
            .entries(&acknowledgement.offsets)
            .all(|(_, record)| match &record.state {
                RecordState::Acquired(holder, _) => holder == member,
                RecordState::Archived => acknowledgement.kind == AcknowledgeType::Gap,
                _ => false,
            });
        if is_held {
            Ok(())
        } else {
            Err(AcknowledgeRefusal::NotAcquired)
        }
    }

    fn apply(
        &mut self,
        member: &MemberId,
        kind: AcknowledgeType,
        offsets: Range<Offset>,
        delivery_count: i16,
        now: Moment,
    ) {
        let count = length(&offsets);
        match kind {
            AcknowledgeType::Gap => self.set(offsets, RecordState::Archived, delivery_count),
            AcknowledgeType::Accept => {
                self.counts.accepted += count;
                self.set(offsets, RecordState::Acknowledged, delivery_count);
            }
            AcknowledgeType::Release => {
                self.counts.released += count;
                self.release(offsets, delivery_count);
            }
            AcknowledgeType::Reject => {
                self.counts.rejected += count;
                self.archive(offsets, delivery_count, DeadLetterCause::Rejected);
            }
            AcknowledgeType::Renew => {
                self.counts.renewed += count;
                let lock =
                    RecordState::Acquired(member.clone(), now.after(self.config.delivery.lock_duration));
                self.set_in_memory(offsets, lock, delivery_count);
            }
        }
    }

    /// Returns the acquired records whose holder and lock timeout match, with their delivery counts.
    fn locks(
        &self,
        offsets: &Range<Offset>,
        matches: impl Fn(&MemberId, Moment) -> bool,
    ) -> Vec<(Range<Offset>, i16)> {
        let found = self.entries(offsets).filter(|(_, record)| match &record.state {
            RecordState::Acquired(holder, until) => matches(holder, *until),
            _ => false,
        });
        found
            .map(|(offsets, record)| (offsets, record.delivery_count))
            .collect()
    }
}
