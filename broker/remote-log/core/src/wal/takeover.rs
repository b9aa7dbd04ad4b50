//! Builds the local logs of newly elected partitions from the object store. They share the work on the WALs.
//!
//! ```text
//!  restart each log at its remote end ─┬─► append the tails ─► serve
//!  seal the WALs, read directories ────┘   check the epochs
//! ```
//!
//! The leader epochs are checked with the controller, because the WALs of a deposed broker's partitions may have been
//! deleted. It could acknowledge nothing, but would show consumers a log that is too short. After a handover, the objects
//! to read are known, so a deleted one is noticed without that.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId};
use local_log::RestartPoint;
use metadata::remote_log::RemoteChange;
use metadata::wal::{LeaderRequest, WalRequest};

use super::discovery::{Discovery, READS_MAX};
use super::step::{Leadership, LogCommand, Poll, Purpose, TakeoverPurpose, WalStep};
use super::tail::{Read, Tail, plan_reads};
use super::uploads::UNCONFIRMED_OBJECTS_MAX;
use crate::cache::UnreadableObject;
use crate::format::FormatError;
use crate::keys::wal_object;
use crate::step::{Outcome, StoreRequest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Discovery,
    Replay,
    Serve,
}

#[derive(Debug)]
pub(super) struct Takeover {
    number: u64,
    /// The partitions that have not failed.
    pub partitions: BTreeMap<PartitionId, LeaderEpoch>,
    /// The partitions that need another takeover, with the reason if an operator should know it.
    pub failed: Vec<(Leadership, Option<String>)>,
    /// The store has rejected one of its reads.
    pub is_refused: bool,
    phase: Phase,
    discovery: Discovery,
    log_starts: Vec<(PartitionId, Offset)>,
    reads: Vec<Read>,
    /// The number of reads that were passed to the logs.
    appended: usize,
    /// The following reads that were requested, with their results.
    downloads: VecDeque<Option<Result<Bytes, FormatError>>>,
    queued: Vec<(TakeoverPurpose, WalStep)>,
    /// The steps that are queued or in flight, and for each partition those of them that change its log.
    unfinished: usize,
    unfinished_commands: BTreeMap<PartitionId, usize>,
}

impl Takeover {
    pub(super) fn new(
        number: u64,
        partitions: BTreeMap<PartitionId, LeaderEpoch>,
        discovery: Discovery,
    ) -> Self {
        let mut takeover = Self {
            number,
            discovery,
            partitions: partitions.clone(),
            failed: Vec::new(),
            is_refused: false,
            phase: Phase::Discovery,
            log_starts: Vec::new(),
            reads: Vec::new(),
            appended: 0,
            downloads: VecDeque::new(),
            queued: Vec::new(),
            unfinished: 0,
            unfinished_commands: BTreeMap::new(),
        };
        for (id, epoch) in partitions {
            takeover.queue(TakeoverPurpose::Log((id, epoch)), WalStep::Restart(id, epoch));
        }
        takeover
    }

    /// Returns true while no other takeover may build this partition's log, because a command could still reach it.
    pub(super) fn uses_log(&self, id: PartitionId) -> bool {
        self.partitions.contains_key(&id) || self.unfinished_commands.contains_key(&id)
    }

    /// Returns true once the takeover has ended. It shares the limits on reads with the others of `running` takeovers.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>, running: usize) -> bool {
        self.partitions.retain(|id, epoch| poll.leads((*id, *epoch)));
        if !self.partitions.is_empty() {
            self.advance(poll, running);
        }
        for (purpose, step) in self.queued.drain(..) {
            poll.push(Purpose::Takeover(self.number, purpose), step);
        }
        self.unfinished_commands.is_empty() && (self.partitions.is_empty() || self.phase == Phase::Serve)
    }

    fn advance(&mut self, poll: &Poll<'_>, running: usize) {
        let reads_max = (READS_MAX / running).max(1);
        if self.phase == Phase::Discovery {
            for (purpose, request) in self.discovery.next_requests(reads_max) {
                self.queue(purpose, WalStep::Store(request));
            }
            if self.unfinished == 0 {
                self.plan_replay(poll);
            }
        }
        if self.phase == Phase::Replay {
            let bytes_max = UNCONFIRMED_OBJECTS_MAX * u64::from(poll.settings.object_bytes) / running as u64;
            loop {
                self.request_downloads(reads_max, bytes_max);
                if !self.append_next_download() {
                    break;
                }
            }
            if self.unfinished == 0 {
                self.phase = Phase::Serve;
                for (id, start) in std::mem::take(&mut self.log_starts) {
                    self.command(id, LogCommand::Serve(start));
                }
            }
        }
    }

    fn plan_replay(&mut self, poll: &Poll<'_>) {
        let mut tails = Vec::new();
        for (id, epoch) in self.partitions.clone() {
            match Tail::new(
                poll.ctx.image.remote.log(id),
                self.discovery.found.remove(&id).unwrap_or_default(),
            ) {
                Ok(tail) => {
                    if !self.discovery.is_handover_only() {
                        self.check_epoch((id, epoch));
                    }
                    if let Some(start) = tail.restart_at {
                        self.command(id, LogCommand::Restart(empty_log(start)));
                    }
                    self.log_starts.push((id, tail.log_start));
                    tails.push(tail.pieces);
                }
                Err(lost) => self.fail(
                    id,
                    Some(format!(
                        "the object store lacks committed records from offset {}",
                        lost.start
                    )),
                ),
            }
        }
        self.reads = plan_reads(tails);
        self.phase = Phase::Replay;
    }

    /// Appends one download at a time. Returns false if the next one has to wait.
    fn append_next_download(&mut self) -> bool {
        if !self.unfinished_commands.is_empty() {
            return false;
        }
        let Some(Some(downloaded)) = self.downloads.pop_front_if(|download| download.is_some()) else {
            return false;
        };
        for piece in std::mem::take(&mut self.reads[self.appended].pieces) {
            let read = &self.reads[self.appended];
            let batches = downloaded
                .clone()
                .and_then(|bytes| read.batches(&piece, &bytes).ok_or(FormatError::Damaged));
            match batches {
                Ok(batches) => self.command(piece.slice.partition, LogCommand::Append(batches)),
                Err(reason) => {
                    let key = wal_object(piece.object.wal, piece.object.number);
                    let object = UnreadableObject { key, reason };
                    self.fail(piece.slice.partition, Some(object.to_string()));
                }
            }
        }
        self.appended += 1;
        true
    }

    /// Keeps at least one download in flight, and further ones within the limits.
    fn request_downloads(&mut self, reads_max: usize, bytes_max: u64) {
        let mut bytes = 0;
        for index in (self.appended..self.reads.len()).take(reads_max) {
            let range = &self.reads[index].range;
            bytes += range.end - range.start;
            let is_next = index == self.appended + self.downloads.len();
            if !is_next || (bytes > bytes_max && !self.downloads.is_empty()) {
                continue;
            }
            if range.is_empty() {
                self.downloads.push_back(Some(Ok(Bytes::new())));
            } else {
                self.downloads.push_back(None);
                self.download(index);
            }
        }
    }

    pub(super) fn complete(&mut self, purpose: TakeoverPurpose, outcome: Outcome) {
        self.unfinished -= 1;
        self.is_refused |= matches!(outcome, Outcome::Refused(_));
        if let TakeoverPurpose::Log((id, _)) = purpose
            && let Entry::Occupied(mut count) = self.unfinished_commands.entry(id)
        {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        match (purpose, outcome) {
            (TakeoverPurpose::Log(_) | TakeoverPurpose::CheckEpoch(_), Outcome::Done) => {}
            (TakeoverPurpose::CheckEpoch(leadership), Outcome::Failed) => self.check_epoch(leadership),
            (TakeoverPurpose::Log((id, _)) | TakeoverPurpose::CheckEpoch((id, _)), _) => self.fail(id, None),
            (TakeoverPurpose::Read(index), Outcome::Read(bytes)) => {
                self.downloads[index - self.appended] = Some(bytes.ok_or(FormatError::Missing));
            }
            (TakeoverPurpose::Read(index), Outcome::Refused(reason)) => {
                self.downloads[index - self.appended] = Some(Err(FormatError::Refused(reason)));
            }
            (TakeoverPurpose::Read(index), _) => self.download(index),
            (_, outcome) => {
                if let Err(object) = self.discovery.complete(purpose, outcome) {
                    let affected: Vec<_> = self
                        .partitions
                        .keys()
                        .copied()
                        .filter(|id| self.discovery.needs_object(*id, &object.key))
                        .collect();
                    for id in affected {
                        self.fail(id, Some(object.to_string()));
                    }
                }
            }
        }
    }

    fn fail(&mut self, id: PartitionId, reason: Option<String>) {
        if let Some(leadership) = self.partitions.remove_entry(&id) {
            self.failed.push((leadership, reason));
        }
    }

    fn download(&mut self, index: usize) {
        let Read { object, range, .. } = &self.reads[index];
        let request = StoreRequest::Get {
            key: wal_object(object.wal, object.number),
            range: range.clone(),
        };
        self.queue(TakeoverPurpose::Read(index), WalStep::Store(request));
    }

    fn check_epoch(&mut self, (id, epoch): Leadership) {
        let change = RemoteChange::Wal(WalRequest::Leader(id, epoch, LeaderRequest::CheckEpoch));
        self.queue(TakeoverPurpose::CheckEpoch((id, epoch)), WalStep::Commit(change));
    }

    fn command(&mut self, id: PartitionId, command: LogCommand) {
        if let Some(&epoch) = self.partitions.get(&id) {
            self.queue(
                TakeoverPurpose::Log((id, epoch)),
                WalStep::Log(id, epoch, command),
            );
        }
    }

    fn queue(&mut self, purpose: TakeoverPurpose, step: WalStep) {
        self.unfinished += 1;
        if let TakeoverPurpose::Log((id, _)) = purpose {
            *self.unfinished_commands.entry(id).or_default() += 1;
        }
        self.queued.push((purpose, step));
    }
}

fn empty_log(start: Offset) -> RestartPoint {
    RestartPoint {
        log_start: start,
        offset: start,
        epochs: Default::default(),
        producer_snapshot: Bytes::new(),
    }
}
