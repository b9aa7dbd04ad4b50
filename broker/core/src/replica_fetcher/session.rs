//! The follower's side of an incremental fetch session (KIP-227, F-18 to F-21), like Kafka's `FetchSessionHandler`.
//!
//! Without a session, each record of a busy partition would cause thousands of idle partitions to be listed, read and
//! returned. A session belongs to one connection and ends with it. This module must not know the wire format.

use std::collections::BTreeMap;

use ids::PartitionId;

use super::messages::PartitionFetch;
use crate::fetch_session::{SessionEpoch, SessionId};

/// The fetch session state of one connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchSessionHandler {
    /// The session ID and next epoch, once the leader has created a session.
    session: Option<(SessionId, SessionEpoch)>,
    partitions: BTreeMap<PartitionId, PartitionFetch>,
}

/// The session-related contents of a fetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionDelta {
    /// The session to continue. `None` means a full request that creates a session.
    pub session: Option<(SessionId, SessionEpoch)>,
    /// New or changed partitions, or all partitions in a full request.
    pub fetches: Vec<(PartitionId, PartitionFetch)>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionId>,
}

impl FetchSessionHandler {
    /// Returns how many of these partitions the session already has with the same parameters.
    #[must_use]
    pub fn count_unchanged(&self, fetches: &[(PartitionId, PartitionFetch)]) -> usize {
        let is_known = |(partition, fetch): &&(PartitionId, PartitionFetch)| {
            self.partitions.get(partition) == Some(fetch)
        };
        fetches.iter().filter(is_known).count()
    }

    /// Returns the delta that makes the session contain exactly `fetches`.
    #[must_use]
    pub fn build_request(&mut self, fetches: &[(PartitionId, PartitionFetch)]) -> SessionDelta {
        let requested: BTreeMap<PartitionId, PartitionFetch> = fetches.iter().copied().collect();
        let before = std::mem::replace(&mut self.partitions, requested);
        let Some((session, epoch)) = self.session else {
            return SessionDelta {
                session: None,
                fetches: fetches.to_vec(),
                forgotten: Vec::new(),
            };
        };
        self.session = Some((session, epoch.next_epoch()));
        let is_new =
            |(partition, fetch): &&(PartitionId, PartitionFetch)| before.get(partition) != Some(fetch);
        let is_forgotten = |partition: &&PartitionId| !self.partitions.contains_key(partition);
        SessionDelta {
            session: Some((session, epoch)),
            fetches: fetches.iter().filter(is_new).copied().collect(),
            forgotten: before.keys().filter(is_forgotten).copied().collect(),
        }
    }

    /// Handles the session ID in a response. If it is missing or different, the next request is a full one.
    pub fn on_response(&mut self, session: Option<SessionId>) {
        match (self.session, session) {
            (None, Some(created)) => self.session = Some((created, SessionEpoch::FIRST)),
            (Some((current, _)), Some(named)) if current == named => {}
            _ => *self = FetchSessionHandler::default(),
        }
    }

    /// Resets the session after an error, so that the next request is a full one (F-18).
    pub fn on_error(&mut self) {
        *self = FetchSessionHandler::default();
    }
}

#[cfg(test)]
mod tests {
    use ids::{LeaderEpoch, Offset};

    use super::*;
    use crate::offsets::LogStart;
    use crate::testing::partition;

    const SESSION: SessionId = SessionId(77);

    fn partition_fetch(index: i32, offset: i64) -> (PartitionId, PartitionFetch) {
        let fetch = PartitionFetch {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(3),
            last_fetched_epoch: None,
            log_start: LogStart(Offset(0)),
        };
        (partition(index), fetch)
    }

    fn with_session(fetches: &[(PartitionId, PartitionFetch)]) -> FetchSessionHandler {
        let mut handler = FetchSessionHandler::default();
        let _ = handler.build_request(fetches);
        handler.on_response(Some(SESSION));
        handler
    }

    #[test]
    fn requests_are_full_until_the_leader_creates_a_session() {
        let mut handler = FetchSessionHandler::default();
        let fetches = [partition_fetch(0, 5), partition_fetch(1, 6)];
        let everything = SessionDelta {
            session: None,
            fetches: fetches.to_vec(),
            forgotten: Vec::new(),
        };
        assert_eq!(handler.build_request(&fetches), everything);
        // The leader's session cache is full.
        handler.on_response(None);
        assert_eq!(handler.build_request(&fetches), everything);
    }

    #[test]
    fn an_incremental_request_contains_only_changes() {
        let mut handler = with_session(&[
            partition_fetch(0, 5),
            partition_fetch(1, 6),
            partition_fetch(2, 0),
        ]);
        let delta = handler.build_request(&[
            partition_fetch(3, 9),
            partition_fetch(1, 8),
            partition_fetch(0, 5),
        ]);
        assert_eq!(delta.session, Some((SESSION, SessionEpoch::FIRST)));
        assert_eq!(delta.fetches, [partition_fetch(3, 9), partition_fetch(1, 8)]);
        assert_eq!(delta.forgotten, [partition(2)]);
        handler.on_response(Some(SESSION));
        let delta = handler.build_request(&[
            partition_fetch(0, 5),
            partition_fetch(1, 8),
            partition_fetch(3, 9),
        ]);
        assert_eq!(delta.session, Some((SESSION, SessionEpoch(2))));
        assert_eq!((delta.fetches.len(), delta.forgotten.len()), (0, 0));
    }

    #[test]
    fn a_full_request_follows_the_end_of_a_session() {
        let fetches = [partition_fetch(0, 5), partition_fetch(1, 6)];
        let outcomes: [fn(&mut FetchSessionHandler); 3] = [
            FetchSessionHandler::on_error,
            |handler| handler.on_response(None),
            |handler| handler.on_response(Some(SessionId(78))),
        ];
        for end in outcomes {
            let mut handler = with_session(&fetches);
            end(&mut handler);
            let delta = handler.build_request(&fetches);
            assert_eq!((delta.session, delta.fetches.as_slice()), (None, &fetches[..]));
        }
    }

    #[test]
    fn count_unchanged_counts_partitions_with_the_same_parameters() {
        let handler = with_session(&[partition_fetch(0, 5), partition_fetch(1, 6)]);
        assert_eq!(
            handler.count_unchanged(&[
                partition_fetch(0, 5),
                partition_fetch(1, 7),
                partition_fetch(2, 0)
            ]),
            1
        );
    }
}
