//! The in-flight records of a share partition. Every change of a record goes through this module, which keeps the indexes
//! and the next write. Consecutive records with the same state share one entry.

use std::ops::Range;

use groups_core::MemberId;
use ids::{LeaderEpoch, Moment, Offset};
use rangemap::{RangeMap, RangeSet};

use super::writes::{ChangeId, LEASE_EXPIRY, StateWrites};
use crate::config::ShareConfig;
use crate::progress::{DeliveryState, StateBatch, intersect, length};
use crate::record::{StateEpoch, StoredState};
use crate::request::StateUpdate;

/// The reason why a record goes to the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterCause {
    Rejected,
    DeliveryCountExceeded,
}

/// The state of an in-flight record (H-2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordState {
    Available,
    /// The member holds the record's lock until this time.
    Acquired(MemberId, Moment),
    Acknowledged,
    /// The dead letter is written once this change is stored.
    Archiving(DeadLetterCause, ChangeId),
    Archived,
}

impl RecordState {
    fn stored(&self) -> DeliveryState {
        match self {
            Self::Available | Self::Acquired(..) => DeliveryState::Available,
            Self::Acknowledged => DeliveryState::Acknowledged,
            Self::Archiving(..) => DeliveryState::Archiving,
            Self::Archived => DeliveryState::Archived,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InFlight {
    pub state: RecordState,
    pub delivery_count: i16,
}

/// What has happened to records since the leader loaded the share partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeliveryCounts {
    pub accepted: i64,
    pub released: i64,
    pub rejected: i64,
    pub renewed: i64,
    pub lock_timeouts: i64,
    /// Deliveries after the first of a record.
    pub redelivered: i64,
    /// Records that were rejected or reached the delivery count limit.
    pub archived: i64,
}

/// The delivery state of one share group at one partition leader.
#[derive(Clone, Debug)]
pub struct SharePartition {
    pub config: ShareConfig,
    state_epoch: StateEpoch,
    leader_epoch: LeaderEpoch,
    /// The offsets of the in-flight records. The first one is never complete.
    pub(super) window: Range<Offset>,
    /// Covers exactly `window`.
    pub(super) records: RangeMap<Offset, InFlight>,
    pub(super) available: RangeSet<Offset>,
    pub(super) archiving: RangeSet<Offset>,
    /// No lock ends before this time.
    pub(super) next_lock_timeout: Option<Moment>,
    /// Set until the lease of the previous leader has ended.
    pub(super) paused_until: Option<Moment>,
    pub(super) writes: StateWrites,
    pub(super) counts: DeliveryCounts,
}

impl SharePartition {
    /// Creates a share partition from the state that the leader has just read. `reset_offset` applies if the state has no
    /// start offset.
    #[must_use]
    pub fn new(
        config: ShareConfig,
        stored: &StoredState,
        leader_epoch: LeaderEpoch,
        reset_offset: Offset,
        now: Moment,
    ) -> Self {
        let start = stored.progress.start().unwrap_or(reset_offset);
        let mut partition = Self {
            config,
            state_epoch: stored.state_epoch,
            leader_epoch,
            window: start..start,
            records: RangeMap::new(),
            available: RangeSet::new(),
            archiving: RangeSet::new(),
            next_lock_timeout: None,
            // No leader delivers before it has stored a start offset. The extra tenth allows for clock drift.
            paused_until: (stored.progress.start()).map(|_| now.after(LEASE_EXPIRY)),
            writes: StateWrites::default(),
            counts: DeliveryCounts::default(),
        };
        partition.writes.advance_start(start);
        partition.writes.request();
        for batch in stored.progress.batches() {
            partition.extend_window(batch.offsets.end);
            let state = partition.loaded_state(&batch);
            let offsets = intersect(&batch.offsets, &partition.window);
            partition.set_in_memory(offsets, state, batch.delivery_count);
        }
        partition.advance_start();
        partition
    }

    /// Returns the offsets from the start offset to the end offset.
    #[must_use]
    pub fn in_flight_offsets(&self) -> Range<Offset> {
        self.window.clone()
    }

    /// Returns the number of entries in memory. Each takes about 100 bytes.
    #[must_use]
    pub fn entry_count(&self) -> usize {
        self.records.len()
    }

    /// Returns what has happened to records since the load.
    #[must_use]
    pub fn counts(&self) -> DeliveryCounts {
        self.counts
    }

    /// Checks with the share coordinator that the group's offsets have not been reset. Call it for each new session.
    pub fn revalidate(&mut self) {
        self.writes.request();
        self.assert_invariants();
    }

    /// Returns true if [`Self::start_write`] would return a write.
    #[must_use]
    pub fn is_write_due(&self) -> bool {
        self.writes.is_due()
    }

    /// Returns the next write. The shell retries it until it is committed, or drops the share partition.
    pub fn start_write(&mut self, now: Moment) -> Option<StateUpdate> {
        self.assert_invariants();
        Some(StateUpdate {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            change: self.writes.start(now)?,
        })
    }

    /// Records that the write in flight is committed. Returns the last stored change.
    pub fn on_written(&mut self) -> ChangeId {
        self.writes.finish();
        self.assert_invariants();
        self.writes.committed
    }

    /// Returns true if dropping the share partition loses nothing but locks, and delays no dead letter.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.writes.committed == self.writes.latest && self.archiving.is_empty()
    }

    /// Returns the entries within a range, cut to it.
    pub(super) fn entries(
        &self,
        offsets: &Range<Offset>,
    ) -> impl Iterator<Item = (Range<Offset>, &InFlight)> {
        let offsets = offsets.clone();
        let found = self.records.overlapping(offsets.clone());
        let cut = found.map(move |(range, record)| (intersect(range, &offsets), record));
        cut.filter(|(range, _)| !range.is_empty())
    }

    /// Adds available records up to this offset.
    pub(super) fn extend_window(&mut self, end: Offset) {
        let added = self.window.end..end;
        self.window.end = self.window.end.max(end);
        self.set_in_memory(added, RecordState::Available, 0);
    }

    /// Changes records without storing the change.
    pub(super) fn set_in_memory(&mut self, offsets: Range<Offset>, state: RecordState, delivery_count: i16) {
        if offsets.is_empty() {
            return;
        }
        self.available.remove(offsets.clone());
        self.archiving.remove(offsets.clone());
        match state {
            RecordState::Available => self.available.insert(offsets.clone()),
            RecordState::Archiving(..) => self.archiving.insert(offsets.clone()),
            RecordState::Acquired(_, until) => {
                self.next_lock_timeout = Some(self.next_lock_timeout.map_or(until, |next| next.min(until)));
            }
            RecordState::Acknowledged | RecordState::Archived => {}
        }
        self.records.insert(
            offsets,
            InFlight {
                state,
                delivery_count,
            },
        );
    }

    /// Changes records, and stores the change.
    pub(super) fn set(&mut self, offsets: Range<Offset>, state: RecordState, delivery_count: i16) {
        self.writes.add(StateBatch {
            offsets: offsets.clone(),
            state: state.stored(),
            delivery_count,
        });
        self.set_in_memory(offsets, state, delivery_count);
        self.advance_start();
    }

    /// Makes records available again, unless they have reached the delivery count limit (H-5).
    pub(super) fn release(&mut self, offsets: Range<Offset>, delivery_count: i16) {
        if delivery_count < self.config.delivery.delivery_count_limit {
            self.set(offsets, RecordState::Available, delivery_count);
        } else {
            self.archive(offsets, delivery_count, DeadLetterCause::DeliveryCountExceeded);
        }
    }

    /// Abandons the delivery of records.
    pub(super) fn archive(&mut self, offsets: Range<Offset>, delivery_count: i16, cause: DeadLetterCause) {
        self.counts.archived += length(&offsets);
        let state = match self.config.dead_letters {
            Some(_) => RecordState::Archiving(cause, self.writes.next_change()),
            None => RecordState::Archived,
        };
        self.set(offsets, state, delivery_count);
    }

    /// Moves the start offset over complete records (H-10).
    fn advance_start(&mut self) {
        while let Some((offsets, record)) = self.records.first_range_value()
            && record.state.stored().is_complete()
        {
            self.window.start = offsets.end;
            self.records.remove(offsets.clone());
        }
        self.writes.advance_start(self.window.start);
    }

    /// The cause of a dead letter is not stored, so the delivery count stands in for it.
    fn loaded_state(&self, batch: &StateBatch) -> RecordState {
        let cause = if batch.delivery_count < self.config.delivery.delivery_count_limit {
            DeadLetterCause::Rejected
        } else {
            DeadLetterCause::DeliveryCountExceeded
        };
        match batch.state {
            DeliveryState::Available => RecordState::Available,
            DeliveryState::Acknowledged => RecordState::Acknowledged,
            DeliveryState::Archiving => RecordState::Archiving(cause, ChangeId::default()),
            DeliveryState::Archived => RecordState::Archived,
        }
    }

    pub(super) fn assert_invariants(&self) {
        assert!(
            self.writes.committed <= self.writes.latest,
            "only a change that was made can be committed"
        );
        assert!(
            self.available.is_empty() || !self.records.is_empty(),
            "every available record is in flight"
        );
        assert!(
            self.archiving.is_empty() || !self.records.is_empty(),
            "every archiving record is in flight"
        );
    }
}
