//! What a fetch does more where `replica.selector.class` chooses by rack (F-44 to F-46).
//!
//! Must not: choose; [`broker_core::fetch::ReplicaSelector`] does.

use broker_core::fetch::FetchClient;
use broker_core::hints;
use ids::{BrokerId, Offset};
use metadata::config::ReplicaSelector;

use crate::convert;
use crate::handlers::call::Call;
use crate::storage::hosted::Hosted;

/// What a request has to do with racks.
pub(super) enum Nearby {
    /// Nothing: no selector is configured, or the consumer names no rack.
    No,
    /// A consumer in this rack, which may be sent elsewhere.
    Consumer(String),
    /// A follower, to which consumers may be sent.
    Follower(BrokerId),
}

impl Nearby {
    /// Of a request that names this rack.
    pub fn of(call: &Call, reader: FetchClient, rack: &str) -> Nearby {
        match reader {
            _ if call.node.settings.replica_selector != ReplicaSelector::RackAware => Nearby::No,
            FetchClient::Follower { id, .. } => Nearby::Follower(id),
            FetchClient::Consumer { .. } if rack.is_empty() => Nearby::No,
            FetchClient::Consumer { .. } => Nearby::Consumer(rack.to_owned()),
        }
    }

    /// The replica at which this reader is to read instead.
    pub fn preferred(&self, call: &Call, hosted: &Hosted, from: Offset) -> Option<BrokerId> {
        let Nearby::Consumer(rack) = self else {
            return None;
        };
        // A client knows only those brokers that have the listener by which it came.
        let is_near = |broker| {
            hints::leader_endpoint(&call.image, broker, &call.listener)
                .is_some_and(|(_, there)| there == Some(rack))
        };
        let (seen, start) = (hosted.seen.load(), convert::facts(hosted.log.bounds()).start);
        let followers = hosted.followers.lock();
        followers.preferred_read_replica(&seen.assignment, from, start, is_near)
    }
}
