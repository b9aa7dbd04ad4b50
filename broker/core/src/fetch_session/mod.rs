//! Incremental fetch sessions (KIP-227). A session caches a client's earlier requests and responses, so that later ones
//! carry only changes (F-18 to F-21).
//!
//! A request reads only the session's active partitions. A partition becomes idle when the client has all of it, and active
//! again when its parameters or its log change.
//!
//! Holds only names and numbers. This module must not read logs or know the wire format.

mod cache;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

pub use self::cache::{
    ChangedPartitions, FetchContext, FetchSessionCache, ReaderKind, SessionFetchRequest, SessionRefusal,
};
use crate::offsets::{HighWatermark, LogStart};

/// A fetch session ID. Never 0, which means no session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub i32);

/// The request counter of a session. It starts at 1 and wraps to 1 (F-18).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionEpoch(pub i32);

impl SessionEpoch {
    /// The epoch of the first incremental request.
    pub const FIRST: Self = Self(1);

    /// Returns the epoch of the next request.
    #[must_use]
    pub fn next_epoch(self) -> Self {
        Self(self.0.checked_add(1).unwrap_or(1))
    }
}

/// The session operation that a fetch request specifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionRequest {
    /// A full request without a session. The session `close` is removed.
    Sessionless {
        close: Option<SessionId>,
    },
    /// A full request that creates a session. The session `close` is removed.
    Create {
        close: Option<SessionId>,
    },
    Incremental {
        session: SessionId,
        epoch: SessionEpoch,
    },
}

impl SessionRequest {
    /// Decodes a request's session ID and epoch. ID 0 means no session. Epoch -1 closes a session, 0 creates one, and
    /// any other continues one.
    #[must_use]
    pub fn from_id_and_epoch(id: i32, epoch: i32) -> Self {
        let named = (id != 0).then_some(SessionId(id));
        match (named, epoch) {
            (close, -1) => Self::Sessionless { close },
            (close, 0) => Self::Create { close },
            (named, epoch) => Self::Incremental {
                session: named.unwrap_or(SessionId(0)),
                epoch: SessionEpoch(epoch),
            },
        }
    }
}

/// The way a request identifies topics. A session uses only one way (F-18, error 106).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicNaming {
    /// Fetch below version 13.
    ByName,
    ById,
}

/// A topic as a request identifies it. An unknown topic ID is kept and resolved again on each request (F-21).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicKey {
    Id(TopicId),
    Name(Arc<str>),
}

/// A partition as a request identifies it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionKey {
    pub topic: TopicKey,
    pub index: PartitionIndex,
}

/// The fetch parameters of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionFetchParams {
    pub offset: Offset,
    /// A negative size causes an error for this partition only (F-10).
    pub max_bytes: i32,
    /// The leader epoch that the client expects.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The epoch of the client's last record.
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// A follower's log start offset.
    pub log_start: Option<LogStart>,
}

/// The parts of one partition's response that the session needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionReadResult {
    Read {
        records: RecordsPresent,
        high_watermark: HighWatermark,
        log_start: LogStart,
        hint: ResponseHint,
    },
    Failed,
}

impl PartitionReadResult {
    fn is_idle(self) -> bool {
        matches!(
            self,
            Self::Read {
                records: RecordsPresent::CaughtUp,
                hint: ResponseHint::None,
                ..
            }
        )
    }
}

/// The presence of records in a partition's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsPresent {
    Yes,
    /// The next request must read the partition again: a size limit or a throttle held records back, or the follower is
    /// outside the ISR and joins it through a later fetch.
    No,
    /// The client has everything, and a repeated read would change nothing.
    CaughtUp,
}

/// Information in a partition's response besides records and offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseHint {
    None,
    /// The client should fetch from this replica (F-45).
    PreferredReplica(BrokerId),
    /// The client's log diverges (F-22).
    Diverging,
}

/// One fetch session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSession {
    naming: TopicNaming,
    /// The epoch expected in the next request.
    epoch: SessionEpoch,
    partitions: BTreeMap<PartitionKey, CachedPartition>,
    /// The active partitions in read order. A partition that returned records moves to the back (F-11).
    active: BTreeMap<u64, PartitionKey>,
    next_position: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct CachedPartition {
    position: u64,
    /// The topic's name when its ID was first resolved. It is kept after the topic is deleted (F-21).
    name: Option<Arc<str>>,
    params: PartitionFetchParams,
    /// The value last sent to the client. `None` before the first response and after an error.
    high_watermark: Option<HighWatermark>,
    log_start: Option<LogStart>,
}

impl FetchSession {
    fn new(naming: TopicNaming, params: Vec<(PartitionKey, PartitionFetchParams)>) -> Self {
        let mut session = Self {
            naming,
            epoch: SessionEpoch::FIRST,
            partitions: BTreeMap::new(),
            active: BTreeMap::new(),
            next_position: 0,
        };
        session.update(params, &[]);
        session
    }

    /// Applies the additions, changes and removals of an incremental request.
    fn update(&mut self, params: Vec<(PartitionKey, PartitionFetchParams)>, forgotten: &[PartitionKey]) {
        for (key, params) in params {
            match self.partitions.get_mut(&key) {
                Some(cached) => {
                    cached.params = params;
                    self.active.insert(cached.position, key);
                }
                None => {
                    let position = self.push_back(key.clone());
                    let cached = CachedPartition {
                        position,
                        name: None,
                        params,
                        high_watermark: None,
                        log_start: None,
                    };
                    self.partitions.insert(key, cached);
                }
            }
        }
        for key in forgotten {
            if let Some(cached) = self.partitions.remove(key) {
                self.active.remove(&cached.position);
            }
        }
    }

    /// Makes the next response include a partition.
    fn forget_sent_offsets(&mut self, key: &PartitionKey) {
        if let Some(cached) = self.partitions.get_mut(key) {
            cached.high_watermark = None;
        }
    }

    fn push_back(&mut self, key: PartitionKey) -> u64 {
        let position = self.next_position;
        self.next_position += 1;
        self.active.insert(position, key);
        position
    }

    fn activate(&mut self, key: PartitionKey) {
        if let Some(cached) = self.partitions.get(&key) {
            self.active.insert(cached.position, key);
        }
    }

    fn activate_all(&mut self) {
        self.active = self
            .partitions
            .iter()
            .map(|(key, cached)| (cached.position, key.clone()))
            .collect();
    }

    /// Returns the active partitions in read order.
    fn active_partitions(&self) -> Vec<(PartitionKey, PartitionFetchParams)> {
        self.active
            .values()
            .map(|key| (key.clone(), self.partitions[key].params))
            .collect()
    }

    /// Stops reading a partition until it changes.
    fn set_idle(&mut self, key: &PartitionKey) {
        if let Some(cached) = self.partitions.get(key) {
            self.active.remove(&cached.position);
        }
    }

    /// Records a partition's result and returns whether an incremental response must include it (F-19). Full responses
    /// include everything but record their results too.
    fn record_response(
        &mut self,
        key: &PartitionKey,
        result: PartitionReadResult,
        name: impl FnOnce() -> Option<Arc<str>>,
    ) -> ResponseInclusion {
        let Some(cached) = self.partitions.get_mut(key) else {
            return ResponseInclusion::Included;
        };
        cached.name = cached.name.take().or_else(name);
        let PartitionReadResult::Read {
            records,
            high_watermark,
            log_start,
            hint,
        } = result
        else {
            // The client must be notified when the error clears, even if no offset has moved.
            cached.high_watermark = None;
            return ResponseInclusion::Included;
        };
        let moved = cached.high_watermark != Some(high_watermark) || cached.log_start != Some(log_start);
        cached.high_watermark = Some(high_watermark);
        // A follower that must truncate ignores the rest of the response.
        cached.log_start = (hint != ResponseHint::Diverging).then_some(log_start);
        // The response that creates a session keeps the request's order.
        if records == RecordsPresent::Yes && self.epoch != SessionEpoch::FIRST {
            let old_position = cached.position;
            self.active.remove(&old_position);
            let position = self.push_back(key.clone());
            self.partitions
                .get_mut(key)
                .expect("the partition must exist, because it was found above")
                .position = position;
        }
        let included = moved || records == RecordsPresent::Yes || hint != ResponseHint::None;
        if included {
            ResponseInclusion::Included
        } else {
            ResponseInclusion::Omitted
        }
    }

    /// Returns the number of partitions in the session.
    #[must_use]
    pub fn len(&self) -> usize {
        self.partitions.len()
    }

    /// Returns true if the session has no partitions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }
}

/// The decision to include a partition in a response or to omit it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseInclusion {
    Included,
    /// Nothing has changed since the last response.
    Omitted,
}
