//! Reads one partition of a fetch: the checks in Kafka's order, then a slice of its log (F-2 to F-9, F-22).
//!
//! Must not: wait, or touch the records.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::fetch::{
    self, ExpectedPartition, FetchBudget, FetchClient, FetchIsolation, FetchLimits, FetchRefusal,
    IsolationLevel, LeaderHint, PartitionLimit,
};
use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use broker_core::replica::FollowerFetch;
use broker_core::session::{PartitionFetchParams, PartitionKey, ReaderKind, SessionId, TopicKey};
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId};
use metadata::access::Operation;
use metadata::image::Topic;
use partition_log::{AbortedTransaction, FileSlice, FirstBatch};
use wire::ErrorCode;

use super::fetch_nearby::Nearby;
use crate::errors;
use crate::handlers::call::Call;
use crate::storage::event::Event;
use crate::storage::hosted::{Hosted, NotHere};
use crate::storage::waiting_fetches::Looked;

/// Who reads, and how.
pub(super) struct Reading {
    pub reader: FetchClient,
    pub nearby: Nearby,
    pub session: Option<SessionId>,
    pub sizes: FetchLimits,
    /// A limit of the request, or its isolation, is one that no request has.
    pub nonsense: Option<ErrorCode>,
    /// Topics that the client may not read; mostly none.
    pub forbidden: BTreeSet<TopicKey>,
}

/// The topics that a client wants and may not read. Asked once for a request, however often it reads while it waits. Whether
/// there is a topic of an id is no secret, whether there is one of a name is.
pub(super) fn forbidden(
    call: &Call,
    reader: ReaderKind,
    partitions: &[(PartitionKey, PartitionFetchParams)],
) -> BTreeSet<TopicKey> {
    let mut forbidden = BTreeSet::new();
    if reader == ReaderKind::Follower || call.node.settings.authorizer.is_none() {
        return forbidden;
    }
    let mut last = None;
    for (PartitionKey { topic: key, .. }, _) in partitions {
        if last.replace(key) == Some(key) || forbidden.contains(key) {
            continue;
        }
        let name = match (key, topic(call, key)) {
            (TopicKey::Name(name), _) => name.as_ref(),
            (TopicKey::Id(_), Ok(known)) => known.name.as_str(),
            (TopicKey::Id(_), Err(_)) => continue,
        };
        if !call.may_with_topic(Operation::Read, name) {
            forbidden.insert(key.clone());
        }
    }
    forbidden
}

/// What one partition gives.
pub struct Read {
    /// Where it was read.
    pub hosted: Arc<Hosted>,
    /// What had happened there before.
    pub looked: Looked,
    /// Under which leadership.
    pub leader_epoch: LeaderEpoch,
    /// The watermark before the read.
    pub watermark: HighWatermark,
    /// The last stable offset before the read.
    pub last_stable: Offset,
    /// First readable offset.
    pub log_start: LogStart,
    /// The log end before the read.
    pub log_end: LogEnd,
    /// The records, if there are any for this reader.
    pub slice: Option<FileSlice>,
    /// Where the reader's history leaves ours.
    pub diverging: Option<EpochEndOffset>,
    /// Where the reader is to read instead (F-45).
    pub preferred: Option<BrokerId>,
    /// Transactions whose records a read-committed reader skips.
    pub aborted: Option<Vec<AbortedTransaction>>,
}

impl Read {
    /// Bytes of records.
    pub fn size(&self) -> usize {
        self.slice.as_ref().map_or(0, |slice| slice.size_bytes as usize)
    }
}

/// Why a partition gives nothing.
pub struct Failure {
    /// Told to the client.
    pub code: ErrorCode,
    /// Who leads, where that helps (F-6).
    pub hint: Option<LeaderHint>,
    /// Whether the list of aborted transactions is null or empty: clients see both (F-9).
    pub resolved: Resolved,
    /// The log that could not be read, where that is why.
    pub broken: Option<Arc<Hosted>>,
}

/// Whether the partition was found at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolved {
    /// It was, and reading failed.
    Yes,
    /// It was not.
    No,
}

impl Failure {
    /// A failure of reading that says nothing but its code.
    pub fn plain(code: ErrorCode) -> Failure {
        Failure {
            code,
            hint: None,
            resolved: Resolved::Yes,
            broken: None,
        }
    }

    fn unresolved(code: ErrorCode) -> Failure {
        Failure {
            resolved: Resolved::No,
            ..Failure::plain(code)
        }
    }
}

impl From<FetchRefusal> for Failure {
    fn from(refusal: FetchRefusal) -> Failure {
        let hint = match refusal {
            FetchRefusal::NotLeader { hint }
            | FetchRefusal::FencedLeaderEpoch { hint, .. }
            | FetchRefusal::NotAReplica { hint, .. }
            | FetchRefusal::StaleBrokerEpoch { hint, .. } => Some(hint),
            FetchRefusal::InconsistentTopicId { .. }
            | FetchRefusal::LogOffline
            | FetchRefusal::UnknownLeaderEpoch { .. }
            | FetchRefusal::OffsetOutOfRange { .. } => None,
        };
        Failure {
            hint,
            ..Failure::plain(errors::of_fetch(&refusal))
        }
    }
}

fn topic<'a>(call: &'a Call, key: &TopicKey) -> Result<&'a Arc<Topic>, Failure> {
    match key {
        TopicKey::Id(id) => call
            .image
            .topics
            .get(id)
            .ok_or_else(|| Failure::unresolved(ErrorCode::UNKNOWN_TOPIC_ID)),
        TopicKey::Name(name) => {
            let known = call.image.topic_by_name(name);
            known.ok_or_else(|| Failure::unresolved(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))
        }
    }
}

/// What has the name now under which a session knew a topic that is gone (F-21). Its id is another, so nothing is read there.
fn successor<'a>(
    call: &'a Call,
    reading: &Reading,
    key: &PartitionKey,
) -> Option<Result<&'a Arc<Topic>, Failure>> {
    let name = call.node.fetch_sessions.name(reading.session?, key)?;
    if matches!(reading.reader, FetchClient::Consumer { .. }) && !call.may_with_topic(Operation::Read, &name)
    {
        return Some(Err(Failure::unresolved(ErrorCode::TOPIC_AUTHORIZATION_FAILED)));
    }
    Some(topic(call, &TopicKey::Name(name)))
}

/// Reads one partition.
///
/// # Errors
/// The first check that fails.
pub fn read(
    call: &Call,
    reading: &Reading,
    key: &PartitionKey,
    wanted: &PartitionFetchParams,
    budget: &FetchBudget,
) -> Result<Read, Failure> {
    if reading.forbidden.contains(&key.topic) {
        return Err(Failure::unresolved(ErrorCode::TOPIC_AUTHORIZATION_FAILED));
    }
    let hosted = hosted(call, reading, key)?;
    let looked = hosted.waits.looked();
    let (bound, leader_epoch) = admitted(&hosted, reading, key, wanted)?;
    let size_max = budget
        .next_partition(wanted.max_bytes)
        .map_err(|_| Failure::plain(errors::NEGATIVE_FETCH_SIZE))?;
    let mut read = unread(&hosted, looked, leader_epoch);
    read.preferred = reading.nearby.preferred(call, &hosted, wanted.offset);
    if read.preferred.is_some() {
        return Ok(read);
    }
    if let Some(last_fetched) = wanted.last_fetched_epoch {
        let found = epoch_end(&hosted, last_fetched);
        read.diverging =
            fetch::diverging_epoch(last_fetched, wanted.offset, found, read.log_start, read.log_end)?;
        if read.diverging.is_some() {
            return Ok(read);
        }
    }
    fetch::check_offset_range(wanted.offset, read.log_start, read.log_end)?;
    let upto = match bound {
        FetchIsolation::LogEnd => read.log_end.0,
        FetchIsolation::HighWatermark => read.watermark.0,
        FetchIsolation::LastStable => read.last_stable,
    };
    let (limit, first) = match size_max {
        PartitionLimit::OneBatchOrUpTo(limit) => (limit, FirstBatch::Always),
        PartitionLimit::UpTo(limit) => (limit, FirstBatch::WithinLimit),
    };
    if wanted.offset < upto {
        let limit = u32::try_from(limit).unwrap_or(u32::MAX);
        let slice = hosted.log.read(wanted.offset, upto, limit, first);
        read.slice = slice.map_err(|error| Failure {
            broken: Some(Arc::clone(&hosted)),
            ..Failure::plain(errors::of_read(&error))
        })?;
    }
    if let FetchClient::Consumer {
        isolation: IsolationLevel::ReadCommitted,
        ..
    } = reading.reader
    {
        read.aborted = Some(aborted(&hosted, wanted.offset, upto, read.slice.as_ref())?);
    }
    Ok(read)
}

/// The replica here (F-2).
fn hosted(call: &Call, reading: &Reading, key: &PartitionKey) -> Result<Arc<Hosted>, Failure> {
    let topic =
        topic(call, &key.topic).or_else(|unknown| successor(call, reading, key).unwrap_or(Err(unknown)))?;
    let id = PartitionId {
        topic: topic.id,
        index: key.index,
    };
    let state = topic
        .partitions
        .get(&key.index)
        .ok_or_else(|| Failure::unresolved(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
    let hosted = call
        .node
        .partitions
        .find(id, state, call.node.id)
        .map_err(|why| match why {
            NotHere::Unopened => FetchRefusal::LogOffline,
            NotHere::Unknown => {
                let hint = LeaderHint {
                    leader: state.leader,
                    epoch: state.leader_epoch,
                };
                FetchRefusal::NotLeader { hint }
            }
        })?;
    Ok(hosted)
}

/// How far this reader may see, and under which leadership (F-3 to F-7).
fn admitted(
    hosted: &Hosted,
    reading: &Reading,
    key: &PartitionKey,
    wanted: &PartitionFetchParams,
) -> Result<(FetchIsolation, LeaderEpoch), Failure> {
    let seen = hosted.seen.load();
    let claim = ExpectedPartition {
        leader_epoch: wanted.leader_epoch,
        topic: match key.topic {
            TopicKey::Id(id) => Some(id),
            TopicKey::Name(_) => None,
        },
    };
    let bound = fetch::validate_fetch(&seen.view, &seen.assignment, reading.reader, claim)?;
    Ok((bound, seen.view.leader_epoch))
}

/// What is said of a partition whatever comes of the read. The watermark is older than the records, never newer (F-9).
fn unread(hosted: &Arc<Hosted>, looked: Looked, leader_epoch: LeaderEpoch) -> Read {
    let bounds = hosted.log.bounds();
    Read {
        hosted: Arc::clone(hosted),
        looked,
        leader_epoch,
        watermark: HighWatermark(bounds.high_watermark),
        last_stable: bounds.last_stable,
        log_start: LogStart(bounds.log_start),
        log_end: LogEnd(bounds.log_end),
        slice: None,
        diverging: None,
        preferred: None,
        aborted: None,
    }
}

fn aborted(
    hosted: &Hosted,
    from: Offset,
    upto: Offset,
    slice: Option<&FileSlice>,
) -> Result<Vec<AbortedTransaction>, Failure> {
    let Some(slice) = slice else {
        return Ok(Vec::new());
    };
    let found = hosted.log.aborted_in_slice(slice, from, upto);
    found.map_err(|fault| Failure::plain(errors::of_fault(&fault)))
}

/// Where an epoch ended in this log (L-51).
pub fn epoch_end(hosted: &Hosted, epoch: LeaderEpoch) -> Option<EpochEndOffset> {
    match hosted.log.end_offset_for_epoch(epoch) {
        partition_log::EpochEnd::Undefined => None,
        partition_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
    }
}

/// Tells the lane that a follower fetched (F-29).
pub(super) fn report(
    call: &Call,
    reading: &Reading,
    follower: BrokerId,
    epoch: Option<BrokerEpoch>,
    wanted: &PartitionFetchParams,
    read: &Read,
) {
    let fetch = FollowerFetch {
        leader_epoch: read.leader_epoch,
        broker_epoch: epoch,
        fetch_offset: LogEnd(wanted.offset),
        log_start: wanted.log_start.unwrap_or(read.log_start),
        leader_end: read.log_end,
        at: call.node.now(),
    };
    if let Nearby::Follower(_) = reading.nearby {
        read.hosted.followers.lock().on_follower_fetch(follower, fetch);
    }
    let partition = read.hosted.id;
    read.hosted.lane.bring(Event::FollowerFetched {
        partition,
        follower,
        fetch,
    });
}
