//! Builds the local logs of newly elected partitions from the object store. They share the work on the WALs.
//!
//! ```text
//!  restart each log at its remote end ─┬─► append the tails ─► serve
//!  seal the WALs, read directories ────┘   check the epochs
//! ```
//!
//! The leader epochs are checked with the controller, because the WALs of a deposed broker's partitions may have been
//! deleted. It could acknowledge nothing, but would show consumers a log that is too short.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::remote::RemoteChange;
use metadata::wal::{LeaderRequest, WalRequest};
use partition_log::RestartPoint;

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
    pub number: u64,
    /// The partitions that have not failed.
    pub partitions: BTreeMap<PartitionId, LeaderEpoch>,
    /// The partitions that need another takeover, with the reason if an operator should know it.
    pub failed: Vec<(Leadership, Option<String>)>,
    phase: Phase,
    discovery: Discovery,
    log_starts: Vec<(PartitionId, Offset)>,
    reads: Vec<Read>,
    /// The number of reads that were passed to the logs.
    appended: usize,
    /// The following reads that were requested, with their results.
    downloads: VecDeque<Option<Option<Bytes>>>,
    queued: Vec<(TakeoverPurpose, WalStep)>,
    /// The steps that are queued or in flight, and those of them that change a log.
    unfinished: usize,
    unfinished_commands: usize,
}

impl Takeover {
    pub(super) fn new(number: u64, partitions: BTreeMap<PartitionId, LeaderEpoch>, poll: &Poll<'_>) -> Self {
        let mut takeover = Self {
            number,
            discovery: Discovery::new(poll.ctx.image, partitions.keys().copied(), poll.settings),
            partitions: partitions.clone(),
            failed: Vec::new(),
            phase: Phase::Discovery,
            log_starts: Vec::new(),
            reads: Vec::new(),
            appended: 0,
            downloads: VecDeque::new(),
            queued: Vec::new(),
            unfinished: 0,
            unfinished_commands: 0,
        };
        for (id, epoch) in partitions {
            takeover.queue(TakeoverPurpose::Log((id, epoch)), WalStep::Restart(id, epoch));
        }
        takeover
    }

    /// Returns true once the takeover has ended.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) -> bool {
        self.partitions.retain(|id, epoch| poll.leads((*id, *epoch)));
        if !self.partitions.is_empty() {
            self.advance(poll);
        }
        for (purpose, step) in self.queued.drain(..) {
            poll.push(Purpose::Takeover(self.number, purpose), step);
        }
        // A command must not reach a log that the next takeover is building.
        self.unfinished_commands == 0 && (self.partitions.is_empty() || self.phase == Phase::Serve)
    }

    fn advance(&mut self, poll: &Poll<'_>) {
        if self.phase == Phase::Discovery {
            for (purpose, request) in self.discovery.next_requests() {
                self.queue(purpose, WalStep::Store(request));
            }
            if self.unfinished == 0 {
                self.plan_replay(poll);
            }
        }
        if self.phase == Phase::Replay {
            self.replay(UNCONFIRMED_OBJECTS_MAX * u64::from(poll.settings.object_bytes));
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
                    self.check_epoch((id, epoch));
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

    /// Appends one download at a time, and keeps up to `bytes_max` of further ones in flight.
    fn replay(&mut self, bytes_max: u64) {
        while self.unfinished_commands == 0
            && let Some(bytes) = self.downloads.front_mut().and_then(Option::take)
        {
            for piece in std::mem::take(&mut self.reads[self.appended].pieces) {
                let batches = bytes.as_ref().map(|bytes| {
                    self.reads[self.appended]
                        .batches(&piece, bytes)
                        .ok_or(FormatError::Damaged)
                });
                match batches.unwrap_or(Err(FormatError::Missing)) {
                    Ok(batches) => self.command(piece.slice.partition, LogCommand::Append(batches)),
                    Err(reason) => {
                        let key = wal_object(piece.object.wal, piece.object.number);
                        self.fail(
                            piece.slice.partition,
                            Some(UnreadableObject { key, reason }.to_string()),
                        );
                    }
                }
            }
            self.downloads.pop_front();
            self.appended += 1;
        }
        let mut bytes = 0;
        for index in (self.appended..self.reads.len()).take(READS_MAX) {
            bytes += self.reads[index].range.end - self.reads[index].range.start;
            if index == self.appended + self.downloads.len()
                && (bytes <= bytes_max || self.downloads.is_empty())
            {
                self.downloads.push_back(None);
                self.download(index);
            }
        }
    }

    pub(super) fn complete(&mut self, purpose: TakeoverPurpose, outcome: Outcome) {
        self.unfinished -= 1;
        self.unfinished_commands -= usize::from(matches!(purpose, TakeoverPurpose::Log(_)));
        match (purpose, outcome) {
            (TakeoverPurpose::Log(_) | TakeoverPurpose::CheckEpoch(_), Outcome::Done) => {}
            (TakeoverPurpose::CheckEpoch(leadership), Outcome::Failed) => self.check_epoch(leadership),
            (TakeoverPurpose::Log((id, _)) | TakeoverPurpose::CheckEpoch((id, _)), _) => self.fail(id, None),
            (TakeoverPurpose::Read(index), Outcome::Read(bytes)) => {
                self.downloads[index - self.appended] = Some(bytes)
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
        self.unfinished_commands += usize::from(matches!(purpose, TakeoverPurpose::Log(_)));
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
