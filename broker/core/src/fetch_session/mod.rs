//! Fetch sessions (KIP-227): what a reader said in earlier requests, so that it need not say it again, and what it was
//! told, so that it is told only what is new (F-18 to F-21).
//!
//! Holds names and numbers; must not read, and must not know the wire.

mod cache;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

pub use self::cache::{FetchContext, FetchSessionCache, ReaderKind, SessionFetchRequest, SessionRefusal};
use crate::offsets::{HighWatermark, LogStart};

/// Names a session. Never 0: that means none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub i32);

/// Counts the requests of a session, from 1; after the largest comes 1 again (F-18).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionEpoch(pub i32);

impl SessionEpoch {
    /// Of the first request after the one that created the session.
    pub const FIRST: Self = Self(1);

    /// The epoch of the request after this.
    #[must_use]
    pub fn next_epoch(self) -> Self {
        Self(self.0.checked_add(1).unwrap_or(1))
    }
}

/// What a request wants of the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionRequest {
    /// A full request without a session; the one named is dropped.
    Sessionless {
        /// To be dropped.
        close: Option<SessionId>,
    },
    /// A full request that begins a session; the one named is dropped.
    Create {
        /// To be dropped.
        close: Option<SessionId>,
    },
    /// An incremental request.
    Incremental {
        /// Which session.
        session: SessionId,
        /// The request's epoch.
        epoch: SessionEpoch,
    },
}

impl SessionRequest {
    /// From the two numbers as they stand in a request: id 0 is none; epoch -1 ends, 0 begins, others continue.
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

/// How a request names topics; a session keeps to one way (F-18's error 106).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicNaming {
    /// By name: Fetch below version 13.
    ByName,
    /// By identity.
    ById,
}

/// A topic as a request names it. An identity that is not known yet stays as it is and is looked up each time (F-21).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicKey {
    /// By identity.
    Id(TopicId),
    /// By name.
    Name(Arc<str>),
}

/// A partition as a request names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionKey {
    /// The topic.
    pub topic: TopicKey,
    /// The partition.
    pub index: PartitionIndex,
}

/// What a request says of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionFetchParams {
    /// From where.
    pub offset: Offset,
    /// How much at most; a negative size is answered with an error of its own (F-10).
    pub max_bytes: i32,
    /// The leader epoch the reader believes in.
    pub leader_epoch: Option<LeaderEpoch>,
    /// Epoch of the reader's last record.
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// Where a follower's log starts.
    pub log_start: Option<LogStart>,
}

/// What is answered for one partition, as far as the session must know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionReadResult {
    /// It was read.
    Read {
        /// Whether records come with it.
        records: RecordsPresent,
        /// The watermark told.
        high_watermark: HighWatermark,
        /// The log start told.
        log_start: LogStart,
        /// Something else that must be told: a preferred replica, a diverging epoch.
        hint: ResponseHint,
    },
    /// It has an error.
    Failed,
}

/// Whether an answer carries records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsPresent {
    /// It does.
    Yes,
    /// It does not.
    No,
}

/// Whether an answer carries news besides records and offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseHint {
    /// No.
    None,
    /// Another replica should be asked (F-45).
    PreferredReplica(BrokerId),
    /// The histories differ (F-22).
    Diverging,
}

/// One session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchSession {
    naming: TopicNaming,
    /// Of the next request.
    epoch: SessionEpoch,
    /// By name; each knows its place in the order.
    partitions: BTreeMap<PartitionKey, CachedPartition>,
    /// The order in which they are read: who got records goes to the back (F-11).
    order: BTreeMap<u64, PartitionKey>,
    next_position: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct CachedPartition {
    position: u64,
    /// What its topic was called when its identity was first known: that outlives the topic (F-21).
    name: Option<Arc<str>>,
    params: PartitionFetchParams,
    /// What the reader was told last; unknown before the first answer and after an error.
    high_watermark: Option<HighWatermark>,
    log_start: Option<LogStart>,
}

impl FetchSession {
    fn new(naming: TopicNaming, params: Vec<(PartitionKey, PartitionFetchParams)>) -> Self {
        let mut session = Self {
            naming,
            epoch: SessionEpoch::FIRST,
            partitions: BTreeMap::new(),
            order: BTreeMap::new(),
            next_position: 0,
        };
        session.update(params, &[]);
        session
    }

    /// Takes in what an incremental request adds, changes and forgets.
    fn update(&mut self, params: Vec<(PartitionKey, PartitionFetchParams)>, forgotten: &[PartitionKey]) {
        for (key, params) in params {
            match self.partitions.get_mut(&key) {
                Some(cached) => cached.params = params,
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
                self.order.remove(&cached.position);
            }
        }
    }

    fn push_back(&mut self, key: PartitionKey) -> u64 {
        let position = self.next_position;
        self.next_position += 1;
        self.order.insert(position, key);
        position
    }

    /// Partitions in the order in which they are to be read.
    pub fn in_order(&self) -> impl Iterator<Item = (&PartitionKey, &PartitionFetchParams)> {
        self.order.values().map(|key| (key, &self.partitions[key].params))
    }

    /// Takes note of what a partition is answered, and says whether an incremental answer must list it (F-19). Full
    /// answers list everything, and take note all the same.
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
            // Once it recovers, that must be told, even if nothing has moved since.
            cached.high_watermark = None;
            return ResponseInclusion::Included;
        };
        let moved = cached.high_watermark != Some(high_watermark) || cached.log_start != Some(log_start);
        cached.high_watermark = Some(high_watermark);
        cached.log_start = Some(log_start);
        // The answer that begins a session leaves the order as it was asked for.
        if records == RecordsPresent::Yes && self.epoch != SessionEpoch::FIRST {
            let old_position = cached.position;
            self.order.remove(&old_position);
            let position = self.push_back(key.clone());
            self.partitions
                .get_mut(key)
                .expect("the partition was found above")
                .position = position;
        }
        let included = moved || records == RecordsPresent::Yes || hint != ResponseHint::None;
        if included {
            ResponseInclusion::Included
        } else {
            ResponseInclusion::Omitted
        }
    }

    /// How many partitions it holds.
    #[must_use]
    pub fn len(&self) -> usize {
        self.partitions.len()
    }

    /// Whether it holds none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }
}

/// Whether an answer lists a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseInclusion {
    /// It does.
    Included,
    /// There is nothing new to tell.
    Omitted,
}
