//! The old leader's part of a handover.
//!
//! ```text
//!  old leader:  flush ─► Flushed            stop writing, confirm the rest ─► HandOver
//!  new leader:              └─► prepare ─► Prepared ┘                            └─► election ─► read the last objects
//! ```
//!
//! Once the leader has stopped writing a partition, it never starts again in that leader epoch. The next leader relies on
//! that in place of a seal. Later appends stay unconfirmed, so their producers send them to the next leader.

use std::collections::BTreeMap;

use ids::Moment;
use metadata::wal::{HandoverStage, LeaderRequest, WalRequest};

use super::flush::Flusher;
use super::step::{Leadership, Poll, Purpose, Retry};
use super::writer::Writer;
use crate::mutants::{self, Mutant};

/// A partition whose handover waits for a flush.
#[derive(Debug)]
struct Flushing {
    started_at: Moment,
    /// [`Writer::confirmed_bytes`] at that time.
    confirmed_bytes: u64,
    report: Retry,
}

#[derive(Debug, Default)]
pub(super) struct Handovers {
    flushing: BTreeMap<Leadership, Flushing>,
    /// The time since which a prepared partition has waited for the others.
    prepared_since: Option<Moment>,
    /// The partitions that the writer no longer writes.
    stopped: BTreeMap<Leadership, Retry>,
}

impl Handovers {
    pub(super) fn follow_image(&mut self, poll: &mut Poll<'_>, writer: &mut Writer, flusher: &mut Flusher) {
        let now = poll.ctx.now;
        self.stopped.retain(|leadership, _| poll.leads(*leadership));
        let mut was_flushing = std::mem::take(&mut self.flushing);
        let mut prepared = Vec::new();
        let mut is_preparing = false;
        for (id, handover) in &poll.ctx.image.wal.handovers {
            let Some(leadership) = poll.led.get(id).map(|epoch| (*id, *epoch)) else {
                continue;
            };
            match handover.stage {
                _ if self.stopped.contains_key(&leadership) => {}
                HandoverStage::Requested => {
                    let flushing = was_flushing.remove(&leadership).unwrap_or_else(|| {
                        flusher.start_soon(writer, now);
                        Flushing {
                            started_at: now,
                            confirmed_bytes: writer.confirmed_bytes,
                            report: Retry::default(),
                        }
                    });
                    self.flushing.insert(leadership, flushing);
                    is_preparing = true;
                }
                HandoverStage::Flushed(_) => {
                    // The last objects will wait for those that are written now.
                    if was_flushing.contains_key(&leadership) {
                        writer.hurry(now);
                    }
                    is_preparing = true;
                }
                HandoverStage::Prepared => prepared.push(leadership),
                HandoverStage::Done(_) => {}
            }
        }
        // Each election closes the WAL and delays the partitions that stay, so as many as possible leave together.
        if prepared.is_empty() {
            self.prepared_since = None;
        } else if !is_preparing
            || now.since(*self.prepared_since.get_or_insert(now)) >= poll.settings.failing_after / 5
        {
            for leadership in prepared {
                writer.stop_writing(leadership, now);
                self.stopped.insert(leadership, Retry::default());
            }
        }
    }

    /// A flush only shortens the preparation, so a slow one is not awaited.
    pub(super) fn report_flushes(&mut self, poll: &mut Poll<'_>, writer: &Writer, flusher: &Flusher) {
        let Some(position) = writer.position() else {
            return;
        };
        for (&(id, epoch), flushing) in &mut self.flushing {
            let is_flushed =
                flusher.has_trimmed(flushing.confirmed_bytes) && !poll.ctx.image.has_pending_wals(id);
            if is_flushed || poll.ctx.now.since(flushing.started_at) >= poll.settings.failing_after * 2 / 5 {
                let request = WalRequest::Leader(id, epoch, LeaderRequest::Flushed(position));
                poll.commit(&mut flushing.report, Purpose::Flushed((id, epoch)), request);
            }
        }
    }

    /// Requests the elections once the last records of the stopped partitions are confirmed.
    pub(super) fn finish(&mut self, poll: &mut Poll<'_>, writer: &Writer) {
        let is_confirmed = self
            .stopped
            .keys()
            .all(|leadership| writer.is_confirmed(*leadership));
        if !is_confirmed && !mutants::is_selected(Mutant::HandedOverEarly) {
            return;
        }
        let Some(end) = writer.position() else {
            return;
        };
        for (&(id, epoch), retry) in &mut self.stopped {
            let request = WalRequest::Leader(id, epoch, LeaderRequest::HandOver(end));
            poll.commit(retry, Purpose::HandOver((id, epoch)), request);
        }
    }

    pub(super) fn is_flushing(&self) -> bool {
        !self.flushing.is_empty()
    }

    pub(super) fn on_flush_reported(&mut self, leadership: Leadership, now: Moment) {
        if let Some(flushing) = self.flushing.get_mut(&leadership) {
            flushing.report = Retry::paused(now);
        }
    }

    pub(super) fn on_election_requested(&mut self, leadership: Leadership, now: Moment) {
        if let Some(retry) = self.stopped.get_mut(&leadership) {
            *retry = Retry::paused(now);
        }
    }
}
