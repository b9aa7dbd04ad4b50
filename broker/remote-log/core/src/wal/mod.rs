//! The write-ahead log (WAL) that all diskless partitions of a broker share. It takes the place of followers.
//!
//! ```text
//!  append ─► local log ─► writer ─► WAL object ─► high watermark ─► acknowledgement
//!                      └► flush ─► remote segments; the WAL is trimmed
//!  election ─► takeover: seal the old leader's WAL, and rebuild the local log from the store
//!  planned move ─► handover (old leader), preparation (new leader) ─► election ─► a short takeover without a seal
//! ```
//!
//! Timers decide only when something happens. No safety rule depends on them.

mod discovery;
mod encode;
mod flush;
mod handover;
mod pack_scan;
mod preparation;
mod probe;
mod records;
mod seal;
mod stall;
mod step;
mod tail;
mod takeover;
mod takeovers;
mod uploads;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, MetadataOffset, Moment, PartitionId};
use local_log::ReadView;
use metadata::wal::{LeaderRequest, WalRequest};

pub use self::encode::EncodeJob;
use self::flush::Flusher;
use self::handover::Handovers;
use self::pack_scan::PackScanner;
use self::preparation::Preparations;
use self::probe::Prober;
pub(crate) use self::records::WalRecords;
pub use self::stall::{FULL_BATCH_BYTES_MIN, REQUESTS_IN_FLIGHT};
pub use self::step::{Appended, LeadershipCheck, LocalReplica, LogCommand, WalContext, WalStep, WalTicket};
use self::step::{Leadership, Poll, Purpose, Retry, TakeoverPurpose};
pub(crate) use self::tail::ObjectPlace;
use self::takeovers::Takeovers;
use self::writer::Writer;
use crate::cache::UnreadableObject;
use crate::pack_catalog::PackCatalog;
use crate::settings::WalSettings;
use crate::step::Outcome;

/// The longest time between two visits to all partitions.
const SCAN_INTERVAL: Duration = Duration::from_millis(250);

/// The same while the logs of new partitions are being opened, which no image shows.
const OPENING_SCAN_INTERVAL: Duration = Duration::from_millis(5);

/// What the broker reports about its WAL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WalStatus {
    pub unconfirmed_bytes: u64,
    pub unflushed_bytes: u64,
    /// Appends must be rejected.
    pub is_backlogged: bool,
    /// The store overwrites objects despite `If-None-Match`, so this broker writes no WAL.
    pub ignores_conditions: bool,
    /// A handover waits for commits: the input for [`crate::CommitQueue::set_hurried`].
    pub is_handing_over: bool,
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
    handovers: Handovers,
    preparations: Preparations,
    takeovers: Takeovers,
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
            handovers: Handovers::default(),
            preparations: Preparations::default(),
            takeovers: Takeovers::default(),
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
        self.continue_takeovers(&mut poll);
        if self.scan_at <= ctx.now {
            self.scan(&mut poll);
        }
        self.pack_scanner.send_requests(&mut poll);
        if self.can_write(&poll) {
            self.writer.poll(&mut poll);
        }
        self.handovers.finish(&mut poll, &self.writer);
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
            is_backlogged: unconfirmed_bytes > self.settings.unconfirmed_bytes_max
                || unflushed_bytes > self.settings.unflushed_bytes_max,
            ignores_conditions: self.is_needed && self.prober.ignores_conditions,
            is_handing_over: self.handovers.is_flushing(),
            problems: self.takeovers.problems(),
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
            (Purpose::Takeover(..) | Purpose::Preparation(..), Outcome::Failed | Outcome::Refused(_)) => {
                self.prober.suspect(now, now)
            }
            (Purpose::Upload(..), _) => self.prober.on_upload(&outcome, &self.settings, now),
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
            (Purpose::Flushed(leadership), _) => self.handovers.on_flush_reported(leadership, now),
            (Purpose::HandOver(leadership), _) => self.handovers.on_election_requested(leadership, now),
            (Purpose::Prepared(id), _) => self.preparations.on_reported(id, now),
            (Purpose::Preparation(number, purpose), outcome) => {
                self.preparations.complete(number, purpose, outcome, now)
            }
            (Purpose::Takeover(number, purpose), outcome) => {
                self.takeovers.complete(number, purpose, outcome)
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
            waiting_since.filter(|at| poll.ctx.now.since(*at) >= self.settings.failing_after / 4)
        {
            self.prober.suspect(since, poll.ctx.now);
        }
        if self.is_needed {
            self.prober.poll(poll);
        }
    }

    fn continue_takeovers(&mut self, poll: &mut Poll<'_>) {
        if self.preparations.poll(poll) {
            self.scan_at = poll.ctx.now;
        }
        if self.takeovers.poll(poll) {
            self.writer.hurry(poll.ctx.now);
            self.scan_at = poll.ctx.now;
        }
        for leadership in std::mem::take(&mut self.takeovers.resignations) {
            self.resign(leadership, poll.ctx.now);
        }
    }

    fn scan(&mut self, poll: &mut Poll<'_>) {
        let now = poll.ctx.now;
        self.scan_at = now.after(SCAN_INTERVAL);
        self.writer.follow_image(poll, self.writer_id);
        self.takeovers.follow_image(poll);
        self.check_store(poll);
        self.handovers
            .follow_image(poll, &mut self.writer, &mut self.flusher);
        let (serving, waiting) = self.find_replicas(poll);
        self.send_resignations(poll);
        self.flusher.poll(poll, &self.writer, &serving);
        for leadership in self.flusher.stuck_partitions(poll, &self.writer, &serving) {
            self.resign(leadership, now);
        }
        self.handovers.report_flushes(poll, &self.writer, &self.flusher);
        if self.can_write(poll) {
            self.preparations.follow_image(poll);
            // Partitions that were elected together share their takeover.
            if self
                .offline
                .values()
                .any(|since| now.since(*since) < SCAN_INTERVAL)
            {
                self.scan_at = now.after(OPENING_SCAN_INTERVAL);
            } else {
                self.takeovers.start(poll, &waiting, &mut self.preparations);
            }
            self.continue_takeovers(poll);
        }
        self.pack_scanner.poll(poll);
    }

    /// Returns the partitions that serve, and those that need a takeover.
    fn find_replicas(&mut self, poll: &Poll<'_>) -> (Vec<(Leadership, ReadView)>, Vec<Leadership>) {
        let now = poll.ctx.now;
        let was_offline = std::mem::take(&mut self.offline);
        let mut serving = Vec::new();
        let mut waiting = Vec::new();
        for leadership @ (id, _) in poll.led.iter().map(|(id, epoch)| (*id, *epoch)) {
            match poll.replica(leadership) {
                Some(replica) if replica.is_serving => serving.push((leadership, replica.log)),
                // After a rollback, the partition's task first finds the newest manifest.
                Some(_) if poll.ctx.image.is_remote_log_stale(id) => {}
                Some(_) => waiting.push(leadership),
                None => {
                    let since = was_offline.get(&leadership).copied().unwrap_or(now);
                    self.offline.insert(leadership, since);
                    if now.since(since) >= self.settings.failing_after / 2 {
                        self.resign(leadership, now);
                    }
                }
            }
        }
        (serving, waiting)
    }

    fn send_resignations(&mut self, poll: &mut Poll<'_>) {
        self.resignations.retain(|leadership, _| poll.leads(*leadership));
        for (&(id, epoch), retry) in &mut self.resignations {
            poll.commit(
                retry,
                Purpose::Resign((id, epoch)),
                WalRequest::Leader(id, epoch, LeaderRequest::Resign),
            );
        }
    }

    fn assert_invariants(&self) {
        assert!(
            self.flusher.flushed_bytes <= self.writer.confirmed_bytes,
            "only confirmed bytes are flushed"
        );
    }
}
