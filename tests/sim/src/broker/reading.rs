//! Reads: of consumers up to the watermark, of followers up to the log's end, and the wait for more.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker_core::fetch::{
    self, ClientMetadata, ExpectedPartition, FetchClient, FetchIsolation, FetchRefusal, IsolationLevel,
    LeaderHint, WakeReason,
};
use broker_core::fetcher::{PartitionError, PartitionFetch};
use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use broker_core::replica::{FollowerFetch, ServingState};
use broker_core::transaction::Request;
use bytes::Bytes;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId};
use partition_log::{FileSlice, FirstBatch};

use super::Broker;
use super::posts::Asker;
use super::waits::{Consume, Parked, Place, Waiting};
use crate::message::{Ask, CallKey, ClientAnswer, ClientError, Fetched, FollowerAnswer, Told};
use crate::node::{At, Output};

/// A fetch waits at most so long for records.
const WAIT_MAX: Duration = Duration::from_millis(400);
/// Most bytes of one partition in an answer: small, so that batches of several answers make up a log.
const PARTITION_BYTES_MAX: u32 = 1024;

impl Broker {
    /// Lets the fetches that wait for this look again.
    pub(super) fn wake(&mut self, at: At, partition: PartitionId, wake: WakeReason, out: &mut Vec<Output>) {
        let (woken, still) = std::mem::take(&mut self.parked)
            .into_iter()
            .partition(|parked| parked.is_woken(partition, wake));
        self.parked = still;
        let woken: VecDeque<Parked> = woken;
        for parked in woken {
            self.look(at, parked.what, parked.deadline, out);
        }
    }

    pub(super) fn expire_parked(&mut self, at: At, out: &mut Vec<Output>) {
        let (due, still) = std::mem::take(&mut self.parked)
            .into_iter()
            .partition(|parked| parked.deadline <= at.world);
        self.parked = still;
        let due: VecDeque<Parked> = due;
        for parked in due {
            self.look(at, parked.what, parked.deadline, out);
        }
    }

    fn look(&mut self, at: At, waiting: Waiting, deadline: Duration, out: &mut Vec<Output>) {
        let is_due = deadline <= at.world;
        match waiting {
            Waiting::Consumer(place, consume) => {
                let read = self.read_as_consumer(consume);
                if is_due || read.as_ref().map_or(true, |fetched| !fetched.batches.is_empty()) {
                    return self.end(at, place, ClientAnswer::Fetched(read), out);
                }
                self.parked.push_back(Parked {
                    deadline,
                    what: Waiting::Consumer(place, consume),
                });
            }
            Waiting::Follower(call, follower, epoch, fetches) => {
                let answers = self.read_as_follower(at, follower, epoch, &fetches, out);
                let is_news = |answer: &FollowerAnswer| match answer {
                    FollowerAnswer::Records { batches, .. } => !batches.is_empty(),
                    FollowerAnswer::Diverging(_) | FollowerAnswer::Failed(_) => true,
                };
                if is_due || answers.values().any(is_news) {
                    out.push(Output::Answer(call, Told::Fetch(answers)));
                    return;
                }
                let what = Waiting::Follower(call, follower, epoch, fetches);
                self.parked.push_back(Parked { deadline, what });
            }
        }
    }

    pub(super) fn consumer_reads(&mut self, at: At, place: Place, consume: Consume, out: &mut Vec<Output>) {
        self.look(at, Waiting::Consumer(place, consume), at.world + WAIT_MAX, out);
    }

    pub(super) fn asked(&mut self, at: At, call: CallKey, ask: Ask, out: &mut Vec<Output>) {
        match ask {
            Ask::Fetch {
                follower,
                epoch,
                fetches,
            } => {
                let waiting = Waiting::Follower(call, follower, epoch, fetches);
                self.look(at, waiting, at.world + WAIT_MAX, out);
            }
            Ask::LogEnd(partition, epoch) => {
                let end = self.as_leader(partition, epoch).map(|log| log.end);
                out.push(Output::Answer(call, Told::LogEnd(end)));
            }
            Ask::LogStart(partition, epoch) => {
                let start = self.as_leader(partition, epoch).map(|log| log.start);
                out.push(Output::Answer(call, Told::LogStart(start)));
            }
            Ask::Verify(id, add) => {
                self.transaction_asked(at, Asker::Leader(call), Request::Add(id, add), out)
            }
            Ask::Mark(marker, partition) => self.marker_asked(at, call, marker, &partition, out),
            Ask::AnybodyThere => out.push(Output::Answer(call, self.is_there())),
            Ask::Command(_) => {}
        }
    }

    fn as_leader(
        &self,
        partition: PartitionId,
        epoch: LeaderEpoch,
    ) -> Option<broker_core::offsets::LogOffsets> {
        let view = self.hosted.get(&partition)?.replica.view();
        let hint = LeaderHint {
            leader: view.leader,
            epoch: view.leader_epoch,
        };
        fetch::check_leader_epoch(Some(epoch), hint).ok()?;
        match view.serving {
            ServingState::Leader { log, .. } => Some(log),
            ServingState::Follower { .. } | ServingState::Offline => None,
        }
    }

    fn read_as_consumer(
        &self,
        (partition, offset, leader_epoch, isolation): Consume,
    ) -> Result<Fetched, ClientError> {
        let hosted = self.hosted.get(&partition).ok_or(ClientError::NotLeader)?;
        let reader = FetchClient::Consumer {
            client_metadata: ClientMetadata::Present,
            isolation,
        };
        let claim = ExpectedPartition {
            leader_epoch,
            topic: Some(partition.topic),
        };
        let admitted =
            fetch::validate_fetch(&hosted.replica.view(), hosted.replica.assignment(), reader, claim);
        let bound = admitted.map_err(|refusal| match refusal {
            FetchRefusal::FencedLeaderEpoch { .. } | FetchRefusal::UnknownLeaderEpoch { .. } => {
                ClientError::OtherEpoch
            }
            FetchRefusal::NotLeader { .. } => ClientError::NotLeader,
            _ => ClientError::TryAgain("not readable"),
        })?;
        let bounds = hosted.log.bounds();
        let (start, end) = (LogStart(bounds.log_start), LogEnd(bounds.log_end));
        fetch::check_offset_range(offset, start, end).map_err(|_| ClientError::OutOfRange)?;
        let watermark = bounds.high_watermark;
        let upto = match bound {
            FetchIsolation::LogEnd => end.0,
            FetchIsolation::HighWatermark => watermark,
            FetchIsolation::LastStable => bounds.last_stable,
        };
        let view = hosted.log.view();
        let slice = slice(&view, offset, upto);
        let aborted = match &slice {
            Some(slice) if isolation == IsolationLevel::ReadCommitted => {
                view.aborted_in_slice(slice, offset, upto)
            }
            _ => Ok(Vec::new()),
        };
        let batches = read(slice);
        Ok(Fetched {
            aborted: aborted.map_err(|_| ClientError::TryAgain("the disk"))?,
            batches,
            watermark: HighWatermark(watermark),
        })
    }

    fn read_as_follower(
        &mut self,
        at: At,
        follower: BrokerId,
        epoch: Option<BrokerEpoch>,
        fetches: &[(PartitionId, PartitionFetch)],
        out: &mut Vec<Output>,
    ) -> BTreeMap<PartitionId, FollowerAnswer> {
        let mut answers = BTreeMap::new();
        for (partition, fetch) in fetches {
            let answer = self.read_one(at, (follower, epoch), *partition, fetch, out);
            answers.insert(*partition, answer.unwrap_or_else(FollowerAnswer::Failed));
        }
        answers
    }

    fn read_one(
        &mut self,
        at: At,
        (follower, epoch): (BrokerId, Option<BrokerEpoch>),
        partition: PartitionId,
        fetch: &PartitionFetch,
        out: &mut Vec<Output>,
    ) -> Result<FollowerAnswer, PartitionError> {
        let now = self.now(at);
        let hosted = self.hosted.get_mut(&partition).ok_or(PartitionError::Retriable)?;
        let (view, assignment) = (hosted.replica.view(), hosted.replica.assignment());
        let claim = ExpectedPartition {
            leader_epoch: Some(fetch.leader_epoch),
            topic: Some(partition.topic),
        };
        let reader = FetchClient::Follower { id: follower, epoch };
        fetch::validate_fetch(&view, assignment, reader, claim).map_err(|refusal| failure(&refusal))?;
        let bounds = hosted.log.bounds();
        let (start, end) = (LogStart(bounds.log_start), LogEnd(bounds.log_end));
        if let Some(last) = fetch.last_fetched_epoch {
            let log = hosted.log.view();
            let found = match log.end_offset_for_epoch(ids::LeaderEpoch(last.0)) {
                partition_log::EpochEnd::Undefined => None,
                partition_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
            };
            let diverging = fetch::diverging_epoch(last, fetch.offset, found, start, end);
            if let Some(theirs) = diverging.map_err(|refusal| failure(&refusal))? {
                return Ok(FollowerAnswer::Diverging(theirs));
            }
        }
        fetch::check_offset_range(fetch.offset, start, end).map_err(|refusal| failure(&refusal))?;
        let batches = read(slice(&hosted.log.view(), fetch.offset, end.0));
        let fetched = FollowerFetch {
            leader_epoch: view.leader_epoch,
            broker_epoch: epoch,
            fetch_offset: LogEnd(fetch.offset),
            log_start: fetch.log_start,
            leader_end: end,
            at: now,
        };
        let effects = hosted
            .replica
            .on_follower_fetch(follower, fetched)
            .map_err(|_| PartitionError::Retriable)?;
        let (watermark, log_start) = (hosted.watermark(), start);
        self.carry_out(at, partition, effects, out);
        Ok(FollowerAnswer::Records {
            batches,
            watermark,
            log_start,
        })
    }
}

/// Whole batches, at least one; a read that fails gives none, and is tried again.
fn slice(view: &partition_log::ReadView, from: Offset, upto: Offset) -> Option<FileSlice> {
    view.read(from, upto, PARTITION_BYTES_MAX, FirstBatch::Always)
        .ok()?
}

fn read(slice: Option<FileSlice>) -> Bytes {
    let bytes = slice.and_then(|slice| slice.read().ok());
    bytes.map(Bytes::from).unwrap_or_default()
}

fn failure(refusal: &FetchRefusal) -> PartitionError {
    match refusal {
        FetchRefusal::OffsetOutOfRange { .. } => PartitionError::OutOfRange,
        FetchRefusal::FencedLeaderEpoch { .. } => PartitionError::FencedLeaderEpoch,
        _ => PartitionError::Retriable,
    }
}
