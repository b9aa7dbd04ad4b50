//! The follower's side of an incremental fetch session (KIP-227, F-18 to F-21), like Kafka's `FetchSessionHandler`.
//!
//! The session keeps its partitions between requests, so that building a request costs only what changed. This module must
//! not know the wire format.

use std::collections::{BTreeMap, BTreeSet};

use ids::PartitionId;

use super::messages::{FetchPlan, FetchRequestId, PartitionFetch};
use crate::fetch_session::{SessionEpoch, SessionId};

/// One fetch session with a leader. It has at most one request in flight.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchSessionHandler {
    /// The session ID and next epoch, once the leader has created a session.
    session: Option<(SessionId, SessionEpoch)>,
    partitions: BTreeMap<PartitionId, PartitionFetch>,
    /// The partitions that were added, changed or removed since the last request.
    unsent: BTreeSet<PartitionId>,
    in_flight: Option<FetchRequestId>,
    /// The first partition of the last full request.
    last_first_partition: Option<PartitionId>,
}

impl FetchSessionHandler {
    /// Returns the request that awaits its response.
    pub fn in_flight(&self) -> Option<FetchRequestId> {
        self.in_flight
    }

    /// Returns the number of partitions in the session.
    pub(super) fn len(&self) -> usize {
        self.partitions.len()
    }

    /// Returns the parameters with which the session fetches a partition.
    pub fn get(&self, partition: PartitionId) -> Option<PartitionFetch> {
        self.partitions.get(&partition).copied()
    }

    /// Adds or updates a partition, or removes it if `fetch` is `None`.
    pub fn set(&mut self, partition: PartitionId, fetch: Option<PartitionFetch>) {
        let before = match fetch {
            Some(fetch) => self.partitions.insert(partition, fetch),
            None => self.partitions.remove(&partition),
        };
        if before != fetch && self.session.is_some() {
            self.unsent.insert(partition);
        }
    }

    /// Removes all partitions and returns them.
    pub fn take_partitions(&mut self) -> Vec<PartitionId> {
        let taken: Vec<PartitionId> = self.partitions.keys().copied().collect();
        taken.iter().for_each(|partition| self.set(*partition, None));
        taken
    }

    /// Builds the next request. It lists every partition until the leader has created a session.
    pub fn build_request(&mut self, request: FetchRequestId) -> FetchPlan {
        self.in_flight = Some(request);
        let session = self.session;
        let mut fetches = Vec::new();
        let mut forgotten = Vec::new();
        match &mut self.session {
            Some((_, epoch)) => *epoch = epoch.next_epoch(),
            None => fetches = self.list_all(),
        }
        for partition in std::mem::take(&mut self.unsent) {
            match self.get(partition) {
                Some(fetch) => fetches.push((partition, fetch)),
                None => forgotten.push(partition),
            }
        }
        FetchPlan {
            request,
            session,
            fetches,
            forgotten,
        }
    }

    /// The leader reads in request order and may reach its byte limit early, so each list starts one partition later than the
    /// previous one. Within a session, the leader rotates the order itself.
    fn list_all(&mut self) -> Vec<(PartitionId, PartitionFetch)> {
        let mut all: Vec<_> = self.partitions.iter().map(|(id, fetch)| (*id, *fetch)).collect();
        let first = all.partition_point(|(id, _)| Some(*id) <= self.last_first_partition);
        all.rotate_left(first);
        self.last_first_partition = all.first().map(|(id, _)| *id);
        all
    }

    /// Ends the request in flight. If the response has no session ID or another one, the next request is a full one (F-18).
    pub fn on_response(&mut self, session: Option<SessionId>) {
        self.in_flight = None;
        self.session = match (self.session, session) {
            (None, Some(created)) => Some((created, SessionEpoch::FIRST)),
            (Some((current, epoch)), Some(named)) if current == named => Some((current, epoch)),
            _ => None,
        };
    }
}
