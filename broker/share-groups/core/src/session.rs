//! The share sessions of a broker: which partitions each member fetches from it (H-1).

use std::collections::{BTreeMap, BTreeSet};

use groups_core::{GroupId, MemberId};
use ids::PartitionId;

/// The most partitions in all sessions together. They take about 50 MB.
const PARTITIONS_MAX: usize = 1_000_000;

/// A member of a share group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionKey {
    pub group: GroupId,
    pub member: MemberId,
}

/// The number of a request within its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionEpoch(pub i32);

impl SessionEpoch {
    /// The epoch of the request that opens or replaces a session.
    pub const OPEN: Self = Self(0);
    /// The epoch of the request that closes a session.
    pub const CLOSE: Self = Self(-1);
}

/// The reason why a request does not fit its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionRefusal {
    #[error("the share session does not exist")]
    NotFound,
    #[error("the share session expects another epoch")]
    InvalidEpoch,
    #[error(
        "the broker has reached group.share.max.share.sessions, or its limit of partitions in share sessions"
    )]
    LimitReached,
}

#[derive(Clone, Debug)]
struct Session<T> {
    next_epoch: SessionEpoch,
    partitions: BTreeSet<PartitionId>,
    fetches: usize,
    handle: T,
}

/// The open sessions, each with a handle that belongs to the shell.
#[derive(Clone, Debug)]
#[doc(alias = "ShareSessionCache")]
pub struct ShareSessions<T> {
    sessions: BTreeMap<SessionKey, Session<T>>,
    sessions_max: usize,
    partition_count: usize,
}

impl<T> ShareSessions<T> {
    /// Creates a cache without sessions.
    #[must_use]
    pub fn new(sessions_max: usize) -> Self {
        Self {
            sessions: BTreeMap::new(),
            sessions_max,
            partition_count: 0,
        }
    }

    /// Returns the number of sessions.
    #[must_use]
    pub fn count(&self) -> usize {
        self.sessions.len()
    }

    /// Returns the number of partitions in all sessions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// Returns the handle of a session.
    pub fn get(&self, key: &SessionKey) -> Option<&T> {
        self.sessions.get(key).map(|session| &session.handle)
    }

    /// Opens a session without partitions. Returns the handle of the session that it replaces.
    ///
    /// # Errors
    /// The cache is full.
    pub fn open(&mut self, key: SessionKey, handle: T) -> Result<Option<T>, SessionRefusal> {
        let replaced = self.close(&key);
        if self.sessions.len() >= self.sessions_max {
            return Err(SessionRefusal::LimitReached);
        }
        let session = Session {
            next_epoch: SessionEpoch(1),
            partitions: BTreeSet::new(),
            fetches: 0,
            handle,
        };
        self.sessions.insert(key, session);
        self.assert_invariants();
        Ok(replaced)
    }

    /// Accepts a later request of a session. The caller closes the session after a request with the closing epoch.
    ///
    /// # Errors
    /// There is no such session, or the request is out of order.
    pub fn advance(&mut self, key: &SessionKey, epoch: SessionEpoch) -> Result<&T, SessionRefusal> {
        if epoch == SessionEpoch::OPEN {
            return Err(SessionRefusal::InvalidEpoch);
        }
        let session = self.sessions.get_mut(key).ok_or(SessionRefusal::NotFound)?;
        if epoch != SessionEpoch::CLOSE {
            if epoch != session.next_epoch {
                return Err(SessionRefusal::InvalidEpoch);
            }
            session.next_epoch = SessionEpoch(epoch.0.checked_add(1).unwrap_or(1));
        }
        Ok(&session.handle)
    }

    /// Changes the partitions of a session, and returns them in fetch order. Each request starts at another partition,
    /// so that a busy one cannot starve the rest.
    ///
    /// # Errors
    /// There is no such session, or the cache is full.
    pub fn update_partitions(
        &mut self,
        key: &SessionKey,
        added: &[PartitionId],
        forgotten: &[PartitionId],
    ) -> Result<Vec<PartitionId>, SessionRefusal> {
        let session = self.sessions.get_mut(key).ok_or(SessionRefusal::NotFound)?;
        let new = added.iter().filter(|id| !session.partitions.contains(id));
        if self.partition_count + new.count() > PARTITIONS_MAX {
            return Err(SessionRefusal::LimitReached);
        }
        self.partition_count -= session.partitions.len();
        session.partitions.extend(added);
        for partition in forgotten {
            session.partitions.remove(partition);
        }
        self.partition_count += session.partitions.len();
        let mut ordered: Vec<_> = session.partitions.iter().copied().collect();
        // A client may alternate between ShareFetch and ShareAcknowledge, so the epoch would skip partitions.
        let first = session.fetches.checked_rem(ordered.len()).unwrap_or(0);
        session.fetches += 1;
        ordered.rotate_left(first);
        self.assert_invariants();
        Ok(ordered)
    }

    /// Removes a session, and returns its handle.
    pub fn close(&mut self, key: &SessionKey) -> Option<T> {
        let session = self.sessions.remove(key)?;
        self.partition_count -= session.partitions.len();
        self.assert_invariants();
        Some(session.handle)
    }

    fn assert_invariants(&self) {
        assert!(
            self.sessions.len() <= self.sessions_max,
            "the sessions stay within their limit"
        );
        assert!(
            self.partition_count <= PARTITIONS_MAX,
            "the partitions stay within their limit"
        );
    }
}
