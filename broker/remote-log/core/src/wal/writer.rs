//! Decides when the next WAL object is written and what goes into it, and raises the high watermarks.
//!
//! The writer uses only the WAL that is open in its image, and only for the leader epochs in that same image. A new
//! leader epoch closes that WAL, so the next leader seals it before it serves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{Moment, Offset};
use metadata::wal::{WalId, WalPosition, WalRequest};

use super::encode::{EncodeJob, Source};
use super::stall::StallDetector;
use super::step::{Appended, Leadership, LeadershipCheck, LogCommand, Poll, Purpose, Retry, WalStep};
use super::uploads::Uploads;
use crate::format::{WalObject, WalSlice};
use crate::mutants::{self, Mutant};

/// Covers the retries of the producers whose partitions have moved.
const HURRY_TIME: Duration = Duration::from_secs(1);

/// An offset, and the bytes that were appended before it in the leader epoch.
#[derive(Clone, Copy, Debug)]
struct Position {
    offset: Offset,
    bytes: u64,
}

impl Position {
    /// Ignores older records. They belong to a cursor that was dropped at the end of its leader epoch, and that a late
    /// append has created again.
    fn advance(&mut self, offset: Offset, size_bytes: u32) {
        if self.offset < offset {
            self.offset = offset;
            self.bytes += u64::from(size_bytes);
        }
    }
}

/// The progress of one partition.
#[derive(Debug)]
struct Cursor {
    epoch_start: Offset,
    appended: Position,
    /// The records before it are in objects of the open WAL, or confirmed.
    written: Position,
    confirmed: Position,
    /// The end of the last batch for which a transaction waits.
    urgent_end: Offset,
    /// The partition that has waited longest goes first when not everything fits.
    written_at: Moment,
    is_unreadable: bool,
}

/// The newest [`LeadershipCheck`] of a partition.
#[derive(Debug)]
struct PendingCheck {
    id: u64,
    /// The first object of the open WAL whose upload starts after the request.
    object: u64,
}

#[derive(Debug, Default)]
pub(super) struct Writer {
    cursors: BTreeMap<Leadership, Cursor>,
    /// The cursors with unconfirmed records.
    active: BTreeSet<Leadership>,
    checks: BTreeMap<Leadership, PendingCheck>,
    /// The partitions that are being handed over, each with the bytes that were appended too late.
    stopped: BTreeMap<Leadership, u64>,
    /// Until this time, objects are written at the urgent interval.
    hurried_until: Moment,
    stall: StallDetector,
    pub uploads: Option<Uploads>,
    pub open: Retry,
    is_encoding: bool,
    encoded_at: Option<Moment>,
    /// The bytes that this process has confirmed.
    pub confirmed_bytes: u64,
    /// The time of the next object, if records wait for it.
    pub due_at: Option<Moment>,
}

impl Writer {
    pub(super) fn on_appended(&mut self, appended: &Appended) {
        let leadership = (appended.partition, appended.leader_epoch);
        if let Some(ignored_bytes) = self.stopped.get_mut(&leadership) {
            *ignored_bytes += u64::from(appended.size_bytes);
            return;
        }
        let start = Position {
            offset: appended.offsets.start,
            bytes: 0,
        };
        let cursor = self.cursors.entry(leadership).or_insert(Cursor {
            epoch_start: start.offset,
            appended: start,
            written: start,
            confirmed: start,
            urgent_end: start.offset,
            written_at: Moment::START,
            is_unreadable: false,
        });
        cursor.appended.advance(appended.offsets.end, appended.size_bytes);
        self.stall.on_appended(appended.size_bytes);
        if appended.is_urgent {
            cursor.urgent_end = appended.offsets.end;
        }
        self.active.insert(leadership);
    }

    pub(super) fn check_leadership(&mut self, check: LeadershipCheck) {
        let leadership = (check.partition, check.leader_epoch);
        // After a handover, a WAL without a seal does not prove that there is no newer leader.
        if !self.stopped.contains_key(&leadership) {
            let id = check.id;
            let object = self.next_object();
            self.checks.insert(leadership, PendingCheck { id, object });
        }
    }

    /// Writes what the partition has appended so far, and nothing more in this leader epoch.
    pub(super) fn stop_writing(&mut self, leadership: Leadership, now: Moment) {
        self.stopped.insert(leadership, 0);
        self.encoded_at = None;
        self.hurry(now);
    }

    /// Shortens the interval for a moment, because writes also have to wait for a change of their leader.
    pub(super) fn hurry(&mut self, now: Moment) {
        self.hurried_until = now.after(HURRY_TIME);
    }

    pub(super) fn is_confirmed(&self, leadership: Leadership) -> bool {
        !self.active.contains(&leadership)
    }

    /// Returns the end of the confirmed objects of the open WAL.
    pub(super) fn position(&self) -> Option<WalPosition> {
        self.uploads.as_ref().map(|uploads| WalPosition {
            wal: uploads.wal,
            number: uploads.first_unconfirmed(),
        })
    }

    fn next_object(&self) -> u64 {
        self.uploads.as_ref().map_or(0, |uploads| uploads.next_number)
    }

    fn has_unwritten_check(&self) -> bool {
        self.checks
            .values()
            .any(|check| self.next_object() <= check.object)
    }

    pub(super) fn unconfirmed_bytes(&self) -> u64 {
        self.active
            .iter()
            .map(|leadership| &self.cursors[leadership])
            .map(|cursor| cursor.appended.bytes - cursor.confirmed.bytes)
            .chain(self.stopped.values().copied())
            .sum()
    }

    pub(super) fn confirmed_ends(&self) -> impl Iterator<Item = (Leadership, Offset)> {
        self.cursors
            .iter()
            .map(|(leadership, cursor)| (*leadership, cursor.confirmed.offset))
    }

    /// Forgets the leader epochs that have ended, and switches to the WAL that is open. `writer` identifies this process.
    pub(super) fn follow_image(&mut self, poll: &mut Poll<'_>, writer: u64) {
        let image = poll.ctx.image;
        self.cursors.retain(|(id, epoch), _| {
            image
                .partition(*id)
                .is_some_and(|state| state.leader_epoch <= *epoch)
        });
        self.active
            .retain(|leadership| self.cursors.contains_key(leadership));
        self.checks.retain(|leadership, _| poll.leads(*leadership));
        self.stopped.retain(|leadership, _| poll.leads(*leadership));
        let open = image
            .wal
            .open_log(poll.me)
            .map(|(id, _)| id)
            .filter(|id| id.writer == writer);
        if open != self.uploads.as_ref().map(|uploads| uploads.wal) {
            let previous = self.uploads.take();
            self.uploads = open.map(|wal| match previous {
                Some(previous) => previous.continue_in(wal),
                None => Uploads::new(wal),
            });
            self.open = Retry::default();
            self.encoded_at = None;
            for check in self.checks.values_mut() {
                check.object = 0;
            }
            if !mutants::is_selected(Mutant::NotWrittenAgain) {
                for cursor in self.cursors.values_mut() {
                    cursor.written = cursor.confirmed;
                }
            }
        }
        let needs_wal = !poll.led.is_empty() || poll.incoming().next().is_some();
        if open.is_none() && needs_wal {
            poll.commit(&mut self.open, Purpose::Open, WalRequest::Open { writer });
        }
    }

    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) {
        self.due_at = None;
        self.stall.on_polled(poll.ctx.now);
        let Some(uploads) = &mut self.uploads else { return };
        let confirmed = uploads.poll(poll);
        let first_unconfirmed = uploads.first_unconfirmed();
        for (leadership, check) in self
            .checks
            .extract_if(.., |_, check| check.object < first_unconfirmed)
        {
            poll.command(leadership, LogCommand::ConfirmLeadership(check.id));
        }
        if uploads.has_room() && !self.is_encoding {
            let wal = uploads.wal;
            self.maybe_encode(poll, wal);
        }
        for slice in &confirmed {
            self.confirm(poll, slice);
        }
    }

    fn confirm(&mut self, poll: &mut Poll<'_>, slice: &WalSlice) {
        let leadership = (slice.partition, slice.leader_epoch);
        self.confirmed_bytes += u64::from(slice.size_bytes);
        self.stall.on_confirmed(poll.ctx.now);
        let Some(cursor) = self.cursors.get_mut(&leadership) else {
            return;
        };
        cursor.confirmed.advance(slice.offsets.end, slice.size_bytes);
        if cursor.confirmed.offset == cursor.appended.offset {
            self.active.remove(&leadership);
        }
        poll.command(leadership, LogCommand::Confirm(slice.offsets.end));
    }

    fn maybe_encode(&mut self, poll: &mut Poll<'_>, wal: WalId) {
        let settings = poll.settings;
        let now = poll.ctx.now;
        let cursors = self
            .active
            .iter()
            .map(|leadership| (*leadership, &self.cursors[leadership]));
        let mut waiting: Vec<_> = cursors
            .filter(|(_, cursor)| cursor.written.offset < cursor.appended.offset && !cursor.is_unreadable)
            .collect();
        let bytes: u64 = waiting
            .iter()
            .map(|(_, cursor)| cursor.appended.bytes - cursor.written.bytes)
            .sum();
        let is_urgent = waiting
            .iter()
            .any(|(_, cursor)| cursor.written.offset < cursor.urgent_end);
        let due_at = self.next_object_at(is_urgent, bytes, poll);
        if now < due_at && bytes < settings.object_bytes.into() {
            self.due_at = (bytes > 0 || self.has_unwritten_check()).then_some(due_at);
            return;
        }
        waiting.sort_by_key(|(_, cursor)| cursor.written_at);
        let sources = waiting.into_iter().filter_map(|(leadership, cursor)| {
            Some(Source {
                partition: leadership.0,
                leader_epoch: leadership.1,
                epoch_start: cursor.epoch_start,
                offsets: cursor.written.offset..cursor.appended.offset,
                log: poll.replica(leadership)?.log,
            })
        });
        let job = EncodeJob {
            sources: sources.collect(),
            max_bytes: settings.object_bytes,
        };
        if !job.sources.is_empty() || self.has_unwritten_check() {
            self.is_encoding = true;
            self.encoded_at = Some(now);
            self.stall.on_written();
            poll.push(Purpose::Encode(wal), WalStep::Encode(job));
        }
    }

    fn next_object_at(&self, is_urgent: bool, waiting_bytes: u64, poll: &Poll<'_>) -> Moment {
        let Some(encoded_at) = self.encoded_at else {
            return poll.ctx.now;
        };
        let regular = encoded_at.after(poll.settings.interval);
        let earliest = regular.min(encoded_at.after(poll.settings.urgent_interval));
        if is_urgent || poll.ctx.now < self.hurried_until {
            return earliest;
        }
        match self.stall.refill_ends_at(waiting_bytes) {
            Some(at) if self.stall.is_window_full() => at.max(earliest),
            // After a slow upload, the first batch of a window would otherwise leave without the others.
            Some(at) => at.max(regular),
            None => regular,
        }
    }

    pub(super) fn on_encoded(&mut self, wal: WalId, object: WalObject, now: Moment) {
        self.is_encoding = false;
        let is_needed = !object.slices.is_empty() || self.has_unwritten_check();
        let Some(uploads) = self.uploads.as_mut().filter(|uploads| uploads.wal == wal) else {
            return;
        };
        for slice in &object.slices {
            if let Some(cursor) = self.cursors.get_mut(&(slice.partition, slice.leader_epoch)) {
                cursor.written.advance(slice.offsets.end, slice.size_bytes);
                cursor.written_at = now;
            }
        }
        for (partition, epoch, _) in &object.unreadable {
            self.cursors
                .entry((*partition, *epoch))
                .and_modify(|cursor| cursor.is_unreadable = true);
        }
        if is_needed {
            uploads.add(object, now < self.hurried_until, now);
        }
    }
}
