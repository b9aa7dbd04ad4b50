//! What a fetch does more where `replica.selector.class` chooses by rack (F-44 to F-46).
//!
//! Must not: choose; [`broker_core::fetch::ReplicaSelector`] does.

use broker_core::fetch::FetchClient;
use broker_core::leader_hint;
use ids::{BrokerId, Offset};
use metadata::config::ReplicaSelector;

use crate::convert;
use crate::handlers::context::RequestContext;
use crate::storage::partition_handle::PartitionHandle;

/// What a request has to do with racks.
pub(super) enum RackRole {
    /// Nothing: no selector is configured, or the consumer names no rack.
    Disabled,
    /// A consumer in this rack, which may be sent elsewhere.
    Consumer(String),
    /// A follower, to which consumers may be sent.
    Follower(BrokerId),
}

impl RackRole {
    /// Of a request that names this rack.
    pub fn for_request(ctx: &RequestContext, reader: FetchClient, rack: &str) -> RackRole {
        match reader {
            _ if ctx.node.settings.replica_selector != ReplicaSelector::RackAware => RackRole::Disabled,
            FetchClient::Follower { id, .. } => RackRole::Follower(id),
            FetchClient::Consumer { .. } if rack.is_empty() => RackRole::Disabled,
            FetchClient::Consumer { .. } => RackRole::Consumer(rack.to_owned()),
        }
    }

    /// The replica at which this reader is to read instead.
    pub fn preferred_read_replica(
        &self,
        ctx: &RequestContext,
        handle: &PartitionHandle,
        from: Offset,
    ) -> Option<BrokerId> {
        let RackRole::Consumer(rack) = self else {
            return None;
        };
        // A client knows only those brokers that have the listener by which it came.
        let is_in_rack = |broker| {
            leader_hint::leader_endpoint(&ctx.image, broker, &ctx.listener)
                .is_some_and(|(_, broker_rack)| broker_rack == Some(rack))
        };
        let (snapshot, start) = (
            handle.snapshot.load(),
            convert::log_offsets(handle.log.bounds()).start,
        );
        let followers = handle.followers.lock();
        followers.preferred_read_replica(&snapshot.assignment, from, start, is_in_rack)
    }
}
