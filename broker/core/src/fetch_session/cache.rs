//! The fetch session cache of a broker and its eviction policy (F-20).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{
    FetchSession, PartitionFetchParams, PartitionKey, PartitionReadResult, ResponseInclusion, SessionEpoch,
    SessionId, SessionRequest, TopicNaming,
};
use ids::Moment;

/// Any new session may evict a session that has been idle this long. A larger session may evict one that is this old
/// (F-20).
const EVICTION_AGE: Duration = Duration::from_secs(120);

/// The partition limit of the cache per slot, shared by all sessions. Sessions also cache partitions that do not exist,
/// so a limit on the number of sessions alone would not bound memory.
const PARTITIONS_PER_SLOT: usize = 500;

/// The reason why an incremental fetch is rejected. An existing session is left unchanged (F-18).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionRefusal {
    /// The session does not exist, or was just evicted (error 70).
    #[error("fetch session {0:?} was not found")]
    NotFound(SessionId),
    /// The session expects another epoch (error 71).
    #[error("fetch session {session:?} expects epoch {expected:?}, but the request has {given:?}")]
    InvalidEpoch {
        session: SessionId,
        expected: SessionEpoch,
        given: SessionEpoch,
    },
    /// The request uses topic names and the session topic IDs, or the reverse (error 106).
    #[error("fetch session {session:?} identifies topics {expected:?}, but the request does not")]
    TopicIdError {
        session: SessionId,
        expected: TopicNaming,
    },
}

/// Eviction priority: followers evict consumers (F-20).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Consumer,
    Follower,
}

/// The partitions that one request reads, and how its response is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchContext {
    /// No session. The response lists every partition.
    Sessionless {
        /// In request order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// A new session. The response lists every partition, and the session caches them.
    Full {
        session: SessionId,
        /// In request order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// An existing session. The response lists only partitions that changed.
    Incremental {
        session: SessionId,
        /// The epoch of the request.
        epoch: SessionEpoch,
        /// The active partitions, in session order.
        partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    },
    /// The session has no partitions left and is closed. The response is empty and has no session ID (F-18).
    Closed,
}

impl FetchContext {
    /// Returns the partitions to read, in order.
    #[must_use]
    pub fn partitions(&self) -> &[(PartitionKey, PartitionFetchParams)] {
        match self {
            Self::Sessionless { partitions }
            | Self::Full { partitions, .. }
            | Self::Incremental { partitions, .. } => partitions,
            Self::Closed => &[],
        }
    }

    /// Returns true if the request has no partitions at all, not even idle ones.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !matches!(self, Self::Incremental { .. }) && self.partitions().is_empty()
    }

    fn next_epoch(&self) -> SessionEpoch {
        match self {
            Self::Incremental { epoch, .. } => epoch.next_epoch(),
            Self::Sessionless { .. } | Self::Full { .. } | Self::Closed => SessionEpoch::FIRST,
        }
    }

    /// Returns the session ID for the response.
    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        match self {
            Self::Full { session, .. } | Self::Incremental { session, .. } => Some(*session),
            Self::Sessionless { .. } | Self::Closed => None,
        }
    }
}

/// The parts of a fetch request that the cache needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionFetchRequest {
    pub session_request: SessionRequest,
    pub naming: TopicNaming,
    pub reader: ReaderKind,
    pub partitions: Vec<(PartitionKey, PartitionFetchParams)>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionKey>,
}

/// The partitions of a session that a read may find changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedPartitions {
    Listed(Vec<PartitionKey>),
    /// Something changed that affects every read, such as the isolation level or the ACLs.
    All,
}

/// The sender of a fetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderKind {
    Consumer,
    Follower,
}

/// All fetch sessions of a broker.
#[derive(Clone, Debug)]
pub struct FetchSessionCache {
    /// `max.incremental.fetch.session.cache.slots`.
    slots: usize,
    /// The partition limit of all sessions together.
    partitions_max: usize,
    entries: BTreeMap<SessionId, Entry>,
    /// The total number of evicted sessions.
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
    /// Creates a cache for up to `slots` sessions.
    #[must_use]
    pub fn new(slots: usize) -> Self {
        Self {
            slots,
            partitions_max: slots.saturating_mul(PARTITIONS_PER_SLOT),
            entries: BTreeMap::new(),
            evictions: 0,
        }
    }

    /// Resolves a request into the partitions to read. A new session gets the first free ID at or after `random_id`.
    ///
    /// # Errors
    /// A [`SessionRefusal`], which fails the whole request.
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
            "the cache must not have more sessions than slots"
        );
        assert!(
            self.partition_count() <= self.partitions_max,
            "the cache must not exceed its partition limit"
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

    /// Makes space for a new session of `size` partitions, evicting others if needed. Returns false if it cannot
    /// (F-20).
    fn try_evict(&mut self, new_priority: Priority, size: usize, now: Moment) -> bool {
        if self.slots == 0 || size > self.partitions_max {
            return false;
        }
        let mut cached = self.partition_count();
        while self.slots <= self.entries.len() || cached > self.partitions_max - size {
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

    /// Returns the session to evict for a new one, if there is one.
    fn eviction_candidate(&self, new_priority: Priority, size: usize, now: Moment) -> Option<SessionId> {
        let idle = self
            .entries
            .iter()
            .min_by_key(|(id, entry)| (entry.used_at, **id));
        match idle {
            Some((id, entry)) if now.since(entry.used_at) > EVICTION_AGE => Some(*id),
            _ => self.evictable_by(new_priority, size, now),
        }
    }

    /// Returns the lowest-ranked evictable session, unless the new session ranks lower. Followers rank above consumers,
    /// then larger above smaller.
    fn evictable_by(&self, new_priority: Priority, size: usize, now: Moment) -> Option<SessionId> {
        let is_evictable = |entry: &Entry| {
            let is_old = now.since(entry.created_at) > EVICTION_AGE;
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
        if entry.priority == Priority::Follower {
            // A follower also lists a partition after a response that it could not apply, for example on a full disk.
            params
                .iter()
                .for_each(|(key, _)| session.forget_sent_offsets(key));
        }
        session.update(params, forgotten);
        if session.is_empty() {
            self.entries.remove(&id);
            return Ok(FetchContext::Closed);
        }
        session.epoch = epoch.next_epoch();
        entry.used_at = now;
        let grew = size_before < session.len();
        if grew && self.partition_count() > self.partitions_max {
            // Treat it as an eviction. The client creates a new session, which may then evict others.
            self.entries.remove(&id);
            self.evictions += 1;
            return Err(SessionRefusal::NotFound(id));
        }
        Ok(FetchContext::Incremental {
            session: id,
            epoch,
            partitions: self.entries[&id].session.active_partitions(),
        })
    }

    /// Activates the partitions whose logs have changed, and adds them to the partitions that an incremental request reads.
    pub fn activate(&mut self, context: &mut FetchContext, changed: ChangedPartitions) {
        let Some(entry) = context.session().and_then(|id| self.entries.get_mut(&id)) else {
            return;
        };
        match changed {
            ChangedPartitions::Listed(keys) if keys.is_empty() => return,
            ChangedPartitions::Listed(keys) => keys.into_iter().for_each(|key| entry.session.activate(key)),
            ChangedPartitions::All => entry.session.activate_all(),
        }
        if let FetchContext::Incremental { partitions, .. } = context {
            *partitions = entry.session.active_partitions();
        }
    }

    /// Returns true if the session exists.
    #[must_use]
    pub fn contains(&self, session: SessionId) -> bool {
        self.entries.contains_key(&session)
    }

    /// Records one partition's result and returns whether the response includes it (F-19). `name` supplies the topic
    /// name, and is called until it returns one.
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
        // The client may have sent its next request without waiting, and this result is then out of date.
        if result.is_idle() && context.next_epoch() == entry.session.epoch {
            entry.session.set_idle(key);
        }
        match context {
            FetchContext::Incremental { .. } => inclusion,
            FetchContext::Sessionless { .. } | FetchContext::Full { .. } | FetchContext::Closed => {
                ResponseInclusion::Included
            }
        }
    }

    /// Returns the topic name that a session cached for a partition.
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

    /// Returns the number of sessions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if there are no sessions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the number of partitions in all sessions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.entries.values().map(|entry| entry.session.len()).sum()
    }

    /// Returns the total number of evicted sessions.
    #[must_use]
    pub fn evictions(&self) -> u64 {
        self.evictions
    }
}
