//! The write-ahead log (WAL) that all diskless partitions of a broker share. It takes the place of followers.
//!
//! ```text
//!  append ─► local log ─► writer ─► WAL object ─► high watermark ─► acknowledgement
//!                      └► flush ─► remote segments; the WAL is trimmed
//!  election ─► takeover: seal the old leader's WAL, and rebuild the local log from the store
//! ```
//!
//! Timers decide only when something happens. No safety rule depends on them.

mod discovery;
mod encode;
mod flush;
mod pack_scan;
mod probe;
mod seal;
mod step;
mod tail;
mod takeover;
mod uploads;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, MetadataOffset, Moment, PartitionId};
use metadata::wal::{LeaderRequest, WalRequest};

pub use self::encode::EncodeJob;
use self::flush::Flusher;
use self::pack_scan::PackScanner;
use self::probe::Prober;
pub use self::step::{Appended, LeadershipCheck, LocalReplica, LogCommand, WalContext, WalStep, WalTicket};
use self::step::{Leadership, Poll, Purpose, RETRY_PAUSE, Retry, TakeoverPurpose};
pub(crate) use self::tail::{ObjectPlace, Piece, Tail};
use self::takeover::Takeover;
use self::writer::Writer;
use crate::cache::UnreadableObject;
use crate::pack_catalog::PackCatalog;
use crate::settings::WalSettings;
use crate::step::Outcome;

/// The longest time between two visits to all partitions.
const SCAN_INTERVAL: Duration = Duration::from_millis(250);

/// What the broker reports about its WAL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WalStatus {
    pub unconfirmed_bytes: u64,
    pub unflushed_bytes: u64,
    /// Appends must be rejected.
    pub is_backlogged: bool,
    /// The store overwrites objects despite `If-None-Match`, so this broker writes no WAL.
    pub ignores_conditions: bool,
    /// The reasons why takeovers have failed.
    pub problems: BTreeMap<PartitionId, String>,
    /// The input for [`crate::LeaderContext::packs`].
    pub packs: Option<Result<Arc<PackCatalog>, UnreadableObject>>,
}

/// The state machine of one broker process.
#[derive(Debug)]
pub struct WalManager {
    me: BrokerId,
    settings: WalSettings,
    writer_id: u64,
    /// The next offset of the last image.
    seen: MetadataOffset,
    /// The cluster has diskless topics, or this broker still has a WAL.
    is_needed: bool,
    led: BTreeMap<PartitionId, LeaderEpoch>,
    scan_at: Moment,
    prober: Prober,
    writer: Writer,
    flusher: Flusher,
    pack_scanner: PackScanner,
    takeover: Option<Takeover>,
    takeovers: u64,
    /// The partitions whose takeover has failed, with the time of the next attempt and the reason.
    failed: BTreeMap<Leadership, (Moment, Option<String>)>,
    /// The partitions without a usable log, and since when.
    offline: BTreeMap<Leadership, Moment>,
    resignations: BTreeMap<Leadership, Retry>,
}

impl WalManager {
    /// Creates the manager. `random` must differ between processes.
    pub fn new(me: BrokerId, settings: WalSettings, random: u64) -> Self {
        Self {
            me,
            settings,
            writer_id: random,
            seen: MetadataOffset(0),
            is_needed: false,
            led: BTreeMap::new(),
            scan_at: Moment::START,
            prober: Prober::default(),
            writer: Writer::default(),
            flusher: Flusher::default(),
            pack_scanner: PackScanner::default(),
            takeover: None,
            takeovers: 0,
            failed: BTreeMap::new(),
            offline: BTreeMap::new(),
            resignations: BTreeMap::new(),
        }
    }

    /// Records an append. Every append of a diskless leader must be reported, in order.
    pub fn on_appended(&mut self, appended: &Appended) {
        self.writer.on_appended(appended);
        self.assert_invariants();
    }

    /// Confirms a leadership with the next WAL object. If no records wait, that object has no slices.
    pub fn check_leadership(&mut self, check: LeadershipCheck) {
        self.writer.check_leadership(check);
        self.assert_invariants();
    }

    /// Returns the steps to execute. Call it after appends, completions and new images, and at [`Self::next_poll_at`].
    pub fn poll(&mut self, ctx: WalContext<'_>) -> Vec<(WalTicket, WalStep)> {
        let image = ctx.image;
        let mut led = std::mem::take(&mut self.led);
        if self.seen != image.next_offset {
            let states = image
                .diskless_partitions()
                .filter_map(|id| Some((id, image.partition(id)?)));
            led = states
                .filter(|(_, state)| state.leader == Some(self.me))
                .map(|(id, state)| (id, state.leader_epoch))
                .collect();
            self.is_needed =
                image.diskless_topics().next().is_some() || image.wal.open_log(self.me).is_some();
            self.seen = image.next_offset;
            self.scan_at = ctx.now;
        }
        let mut poll = Poll {
            ctx,
            me: self.me,
            settings: self.settings,
            led: &led,
            steps: Vec::new(),
        };
        self.continue_takeover(&mut poll);
        if self.scan_at <= ctx.now {
            self.scan_at = ctx.now.after(SCAN_INTERVAL);
            self.writer.follow_image(&mut poll, self.writer_id);
            self.check_store(&mut poll);
            self.scan_partitions(&mut poll);
            self.pack_scanner.poll(&mut poll);
        }
        self.pack_scanner.send_requests(&mut poll);
        if self.can_write(&poll) {
            self.writer.poll(&mut poll);
        }
        let timers = [
            self.writer.due_at,
            self.writer
                .uploads
                .as_ref()
                .and_then(|uploads| uploads.next_hedge_at()),
        ];
        self.writer.due_at = timers.into_iter().flatten().filter(|at| ctx.now < *at).min();
        let steps = poll.steps;
        self.led = led;
        self.assert_invariants();
        steps
    }

    /// Returns when the next timer is due.
    pub fn next_poll_at(&self) -> Option<Moment> {
        self.is_needed
            .then(|| self.writer.due_at.map_or(self.scan_at, |at| at.min(self.scan_at)))
    }

    /// Returns the state after the last poll.
    pub fn status(&self) -> WalStatus {
        let unconfirmed_bytes = self.writer.unconfirmed_bytes();
        let unflushed_bytes = self.writer.confirmed_bytes - self.flusher.flushed_bytes;
        WalStatus {
            unconfirmed_bytes,
            unflushed_bytes,
            is_backlogged: self.settings.unconfirmed_bytes_max < unconfirmed_bytes
                || self.settings.unflushed_bytes_max < unflushed_bytes,
            ignores_conditions: self.is_needed && self.prober.ignores_conditions,
            problems: self
                .failed
                .iter()
                .filter_map(|((id, _), (_, reason))| Some((*id, reason.clone()?)))
                .collect(),
            packs: self.pack_scanner.result.clone(),
        }
    }

    /// Records the outcome of a step.
    pub fn complete(&mut self, WalTicket(purpose): WalTicket, outcome: Outcome, now: Moment) {
        let paused = Retry::paused(now);
        match (purpose, &outcome) {
            (
                Purpose::Log(leadership) | Purpose::Takeover(_, TakeoverPurpose::Log(leadership)),
                Outcome::Rejected,
            ) => self.resign(leadership, now),
            (Purpose::Takeover(..), Outcome::Failed) => self.prober.suspect(now, now),
            _ => {}
        }
        match (purpose, outcome) {
            (Purpose::Probe, outcome) => {
                self.prober.complete(&outcome, &self.settings, now);
                self.scan_at = now;
            }
            (Purpose::Report, _) => self.prober.report = paused,
            (Purpose::Open, _) => self.writer.open = paused,
            (Purpose::Trim, _) => self.flusher.trim = paused,
            (Purpose::Release(leadership), _) => {
                if let Some(release) = self.flusher.releases.get_mut(&leadership) {
                    release.retry = paused;
                }
            }
            (Purpose::Resign(leadership), _) => {
                self.resignations.insert(leadership, paused);
            }
            (Purpose::Encode(wal), Outcome::Encoded(object)) => {
                for (id, epoch, _) in &object.unreadable {
                    self.resign((*id, *epoch), now);
                }
                self.writer.on_encoded(wal, object, now);
            }
            (Purpose::Upload(wal, number), outcome) => {
                if let Some(uploads) = self.writer.uploads.as_mut().filter(|uploads| uploads.wal == wal) {
                    uploads.complete(number, &outcome, now);
                }
            }
            (Purpose::Takeover(number, purpose), outcome) => {
                if let Some(takeover) = self
                    .takeover
                    .as_mut()
                    .filter(|takeover| takeover.number == number)
                {
                    takeover.complete(purpose, outcome);
                }
            }
            (Purpose::PackScan(number, request), outcome) => {
                self.pack_scanner
                    .complete(number, request, outcome, &self.settings, now)
            }
            (Purpose::Log(_) | Purpose::Encode(_), _) => {}
        }
        self.assert_invariants();
    }

    fn can_write(&self, poll: &Poll<'_>) -> bool {
        poll.ctx.is_store_verified && self.prober.is_verified && !self.prober.ignores_conditions
    }

    /// Requests a new leader epoch. The pause limits the elections if every broker fails in the same way.
    fn resign(&mut self, leadership: Leadership, now: Moment) {
        self.resignations.entry(leadership).or_insert(Retry::paused(now));
    }

    fn check_store(&mut self, poll: &mut Poll<'_>) {
        let waiting_since = self
            .writer
            .uploads
            .as_ref()
            .and_then(|uploads| uploads.waiting_since());
        if let Some(since) =
            waiting_since.filter(|at| self.settings.failing_after / 4 <= poll.ctx.now.since(*at))
        {
            self.prober.suspect(since, poll.ctx.now);
        }
        if self.is_needed {
            self.prober.poll(poll);
        }
    }

    fn continue_takeover(&mut self, poll: &mut Poll<'_>) {
        let Some(takeover) = &mut self.takeover else {
            return;
        };
        let has_ended = takeover.poll(poll);
        let retry_at = poll.ctx.now.after(RETRY_PAUSE);
        self.failed.extend(
            takeover
                .failed
                .drain(..)
                .map(|(leadership, reason)| (leadership, (retry_at, reason))),
        );
        if has_ended {
            self.failed
                .retain(|(id, _), _| !takeover.partitions.contains_key(id));
            self.takeover = None;
            self.scan_at = poll.ctx.now;
        }
    }

    fn scan_partitions(&mut self, poll: &mut Poll<'_>) {
        let now = poll.ctx.now;
        let was_offline = std::mem::take(&mut self.offline);
        let mut serving = Vec::new();
        let mut waiting = BTreeMap::new();
        for leadership @ (id, epoch) in poll.led.iter().map(|(id, epoch)| (*id, *epoch)) {
            match poll.replica(leadership) {
                Some(replica) if replica.is_serving => serving.push((leadership, replica.log)),
                // After a rollback, the partition's task first finds the newest manifest.
                Some(_)
                    if poll.ctx.image.is_remote_log_stale(id)
                        || self
                            .failed
                            .get(&leadership)
                            .is_some_and(|(retry_at, _)| now < *retry_at) => {}
                Some(_) => drop(waiting.insert(id, epoch)),
                None => {
                    let since = *self
                        .offline
                        .entry(leadership)
                        .or_insert(was_offline.get(&leadership).copied().unwrap_or(now));
                    if self.settings.failing_after / 2 <= now.since(since) {
                        self.resign(leadership, now);
                    }
                }
            }
        }
        self.failed.retain(|leadership, _| poll.leads(*leadership));
        self.resignations.retain(|leadership, _| poll.leads(*leadership));
        for (&(id, epoch), retry) in &mut self.resignations {
            poll.commit(
                retry,
                Purpose::Resign((id, epoch)),
                WalRequest::Leader(id, epoch, LeaderRequest::Resign),
            );
        }
        self.flusher.poll(poll, &self.writer, &serving);
        if self.takeover.is_none() && !waiting.is_empty() && self.can_write(poll) {
            self.takeovers += 1;
            self.takeover = Some(Takeover::new(self.takeovers, waiting, poll));
            self.continue_takeover(poll);
        }
    }

    fn assert_invariants(&self) {
        assert!(
            self.flusher.flushed_bytes <= self.writer.confirmed_bytes,
            "only confirmed bytes are flushed"
        );
    }
}
