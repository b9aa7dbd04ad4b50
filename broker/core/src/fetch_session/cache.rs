//! All fetch sessions of a broker, and who gives way when there are too many (F-20).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{
    FetchSession, PartitionFetchParams, PartitionKey, PartitionReadResult, ResponseInclusion, SessionEpoch,
    SessionId, SessionRequest, TopicNaming,
};
use ids::Moment;

/// A session that was not used for so long gives way to anyone; one that is older than this may give way to one that
/// is bigger (F-20).
const EVICTION_AGE: Duration = Duration::from_secs(120);

/// For each slot the cache holds so many partitions, in whichever sessions: what a reader names is remembered whether
/// it exists or not, so that the number of sessions alone bounds no memory.
const PARTITIONS_PER_SLOT: usize = 500;

/// Why a session cannot be continued; a session that there is stays as it is (F-18).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionRefusal {
    /// There is no such session, or it gave way just now (70).
    #[error("fetch session {0:?} was not found")]
    NotFound(SessionId),
    /// It is at another request (71).
    #[error("fetch session {session:?} expects epoch {expected:?}, but the request has {given:?}")]
    InvalidEpoch {
        session: SessionId,
        /// Expected.
        expected: SessionEpoch,
        /// As given.
        given: SessionEpoch,
    },
    /// It names topics the other way (106).
    #[error("fetch session {session:?} identifies topics {expected:?}, but the request does not")]
    TopicIdError {
        session: SessionId,
        /// As it began.
        expected: TopicNaming,
    },
}

/// Who reads in a session: followers displace consumers (F-20).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Consumer,
    Follower,
}

/// What one request reads, and how its answer is put together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchContext {
    /// Every partition is answered; there is no session.
    Sessionless {
        /// In request order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// Every partition is answered, and remembered in this new session.
    Full {
        /// The new session.
        session: SessionId,
        /// In request order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// What is new is answered.
    Incremental {
        /// The session.
        session: SessionId,
        /// In the session's order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// The session was left without partitions and is closed: the answer is empty and names no session (F-18).
    Closed,
}

impl FetchContext {
    /// What to read, in order.
    #[must_use]
    pub fn partitions(&self) -> &[(PartitionKey, PartitionFetchParams)] {
        match self {
            Self::Sessionless { partitions }
            | Self::Full { partitions, .. }
            | Self::Incremental { partitions, .. } => partitions,
            Self::Closed => &[],
        }
    }

    /// The session to name in the answer.
    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        match self {
            Self::Full { session, .. } | Self::Incremental { session, .. } => Some(*session),
            Self::Sessionless { .. } | Self::Closed => None,
        }
    }
}

/// One fetch request, as the cache must know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionFetchRequest {
    /// What it wants of the cache.
    pub session_request: SessionRequest,
    /// How it names topics.
    pub naming: TopicNaming,
    /// Who reads.
    pub reader: ReaderKind,
    /// Partitions it lists.
    pub partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    /// Partitions it no longer wants.
    pub forgotten: Vec<PartitionKey>,
}

/// Who sends a fetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderKind {
    /// A consumer.
    Consumer,
    /// A follower.
    Follower,
}

/// All sessions of a broker.
#[derive(Clone, Debug)]
pub struct FetchSessionCache {
    /// `max.incremental.fetch.session.cache.slots`.
    slots: usize,
    /// How many partitions all sessions together may hold.
    partitions_max: usize,
    entries: BTreeMap<SessionId, Entry>,
    /// How many sessions had to give way, ever.
    evictions: u64,
}

#[derive(Clone, Debug)]
struct Entry {
    session: FetchSession,
    priority: Priority,
    created_at: Moment,
    used_at: Moment,
}

impl FetchSessionCache {
    /// A cache of so many sessions.
    #[must_use]
    pub fn new(slots: usize) -> Self {
        Self {
            slots,
            partitions_max: slots.saturating_mul(PARTITIONS_PER_SLOT),
            entries: BTreeMap::new(),
            evictions: 0,
        }
    }

    /// Finds out what a request reads. `fresh` is a random number for the case that a session begins; the nearest free
    /// id from there on is taken.
    ///
    /// # Errors
    /// A [`SessionRefusal`]: the whole request is answered with it.
    pub fn new_context(
        &mut self,
        request: SessionFetchRequest,
        random_id: i32,
        now: Moment,
    ) -> Result<FetchContext, SessionRefusal> {
        let SessionFetchRequest {
            session_request,
            naming,
            reader,
            partitions: params,
            forgotten,
        } = request;
        match session_request {
            SessionRequest::Sessionless { close } => {
                self.remove(close);
                Ok(FetchContext::Sessionless { partitions: params })
            }
            SessionRequest::Create { close } => {
                self.remove(close);
                Ok(self.create_session(naming, reader, params, random_id, now))
            }
            SessionRequest::Incremental { session, epoch } => {
                self.continue_session(session, epoch, naming, params, &forgotten, now)
            }
        }
    }

    fn remove(&mut self, session: Option<SessionId>) {
        if let Some(session) = session {
            self.entries.remove(&session);
        }
    }

    fn create_session(
        &mut self,
        naming: TopicNaming,
        reader: ReaderKind,
        params: Vec<(PartitionKey, PartitionFetchParams)>,
        random_id: i32,
        now: Moment,
    ) -> FetchContext {
        let priority = match reader {
            ReaderKind::Consumer => Priority::Consumer,
            ReaderKind::Follower => Priority::Follower,
        };
        if !self.try_evict(priority, params.len(), now) {
            return FetchContext::Sessionless { partitions: params };
        }
        let id = self.free_id(random_id);
        let session = FetchSession::new(naming, params.clone());
        self.entries.insert(
            id,
            Entry {
                session,
                priority,
                created_at: now,
                used_at: now,
            },
        );
        assert!(
            self.entries.len() <= self.slots,
            "the cache never has more sessions than slots"
        );
        assert!(
            self.partition_count() <= self.partitions_max,
            "the cache never exceeds its partition limit"
        );
        FetchContext::Full {
            session: id,
            partitions: params,
        }
    }

    fn free_id(&self, random_id: i32) -> SessionId {
        let mut id = SessionId((random_id & i32::MAX).max(1));
        while self.entries.contains_key(&id) {
            id = SessionId(id.0.checked_add(1).unwrap_or(1));
        }
        id
    }

    /// Whether there is room for one more of so many partitions, if need be by evicting others (F-20).
    fn try_evict(&mut self, new_priority: Priority, size: usize, now: Moment) -> bool {
        if self.slots == 0 || self.partitions_max < size {
            return false;
        }
        let mut cached = self.partition_count();
        while self.slots <= self.entries.len() || self.partitions_max - size < cached {
            let Some(victim) = self.eviction_candidate(new_priority, size, now) else {
                return false;
            };
            let Some(entry) = self.entries.remove(&victim) else {
                return false;
            };
            cached -= entry.session.len();
            self.evictions += 1;
        }
        true
    }

    /// Who gives way to a newcomer, if anybody must.
    fn eviction_candidate(&self, new_priority: Priority, size: usize, now: Moment) -> Option<SessionId> {
        let idle = self
            .entries
            .iter()
            .min_by_key(|(id, entry)| (entry.used_at, **id));
        match idle {
            Some((id, entry)) if EVICTION_AGE < now.since(entry.used_at) => Some(*id),
            _ => self.evictable_by(new_priority, size, now),
        }
    }

    /// The least session among those that a newcomer may displace, if the newcomer is not less than it: followers come
    /// before consumers, then size counts.
    fn evictable_by(&self, new_priority: Priority, size: usize, now: Moment) -> Option<SessionId> {
        let is_evictable = |entry: &Entry| {
            let is_old = EVICTION_AGE < now.since(entry.created_at);
            is_old || new_priority == Priority::Follower && entry.priority == Priority::Consumer
        };
        self.entries
            .iter()
            .filter(|(_, entry)| is_evictable(entry))
            .map(|(id, entry)| (entry.priority, entry.session.len(), *id))
            .min()
            .filter(|(priority, cached_size, _)| (*priority, *cached_size) <= (new_priority, size))
            .map(|(_, _, id)| id)
    }

    fn continue_session(
        &mut self,
        id: SessionId,
        epoch: SessionEpoch,
        naming: TopicNaming,
        params: Vec<(PartitionKey, PartitionFetchParams)>,
        forgotten: &[PartitionKey],
        now: Moment,
    ) -> Result<FetchContext, SessionRefusal> {
        let entry = self.entries.get_mut(&id).ok_or(SessionRefusal::NotFound(id))?;
        let session = &mut entry.session;
        if session.epoch != epoch {
            return Err(SessionRefusal::InvalidEpoch {
                session: id,
                expected: session.epoch,
                given: epoch,
            });
        }
        if session.naming != naming {
            return Err(SessionRefusal::TopicIdError {
                session: id,
                expected: session.naming,
            });
        }
        let size_before = session.len();
        session.update(params, forgotten);
        if session.is_empty() {
            self.entries.remove(&id);
            return Ok(FetchContext::Closed);
        }
        session.epoch = epoch.next_epoch();
        entry.used_at = now;
        let grew = size_before < session.len();
        if grew && self.partitions_max < self.partition_count() {
            // As if it had been evicted: its reader begins anew, and finds out there whether others give way to it.
            self.entries.remove(&id);
            self.evictions += 1;
            return Err(SessionRefusal::NotFound(id));
        }
        let session = &self.entries[&id].session;
        let partitions = session
            .in_order()
            .map(|(key, params)| (key.clone(), *params))
            .collect();
        Ok(FetchContext::Incremental {
            session: id,
            partitions,
        })
    }

    /// Takes note of one partition's answer and says whether the answer lists it (F-19). `name` is that of its topic,
    /// asked for until there is one.
    pub fn record_response(
        &mut self,
        context: &FetchContext,
        key: &PartitionKey,
        result: PartitionReadResult,
        name: impl FnOnce() -> Option<Arc<str>>,
    ) -> ResponseInclusion {
        let Some(entry) = context.session().and_then(|id| self.entries.get_mut(&id)) else {
            return ResponseInclusion::Included;
        };
        let inclusion = entry.session.record_response(key, result, name);
        match context {
            FetchContext::Incremental { .. } => inclusion,
            FetchContext::Sessionless { .. } | FetchContext::Full { .. } | FetchContext::Closed => {
                ResponseInclusion::Included
            }
        }
    }

    /// What the topic of a partition was called in a session.
    #[must_use]
    pub fn topic_name(&self, session: SessionId, key: &PartitionKey) -> Option<Arc<str>> {
        self.entries
            .get(&session)?
            .session
            .partitions
            .get(key)?
            .name
            .clone()
    }

    /// How many sessions there are, for the metric.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// How many partitions all sessions hold, for the metric.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.entries.values().map(|entry| entry.session.len()).sum()
    }

    /// How many sessions had to give way, ever, for the metric.
    #[must_use]
    pub fn evictions(&self) -> u64 {
        self.evictions
    }
}
