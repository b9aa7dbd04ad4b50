//! Fetch from follower, when `replica.selector.class` selects by rack (F-44 to F-46).
//!
//! This module must not select the replica. [`broker_core::fetch::ReplicaSelector`] selects the replica.

use broker_core::fetch::FetchClient;
use broker_core::leader_hint;
use broker_partitions::convert;
use broker_partitions::partition_handle::PartitionHandle;
use broker_requests::context::RequestContext;
use config::ReplicaSelector;
use ids::{BrokerId, Offset};

/// A request's role in rack-aware replica selection.
pub(super) enum RackRole {
    /// No selector is configured, or the consumer has no rack.
    Disabled,
    /// A consumer in this rack, which may be redirected to a follower.
    Consumer(String),
    /// A follower to which consumers may be redirected.
    Follower(BrokerId),
}

impl RackRole {
    /// Returns the role of a request with this rack ID.
    pub fn for_request(ctx: &RequestContext, reader: FetchClient, rack: &str) -> RackRole {
        match reader {
            _ if ctx.node.settings.replica_selector != ReplicaSelector::RackAware => RackRole::Disabled,
            FetchClient::Follower { id, .. } => RackRole::Follower(id),
            FetchClient::Consumer { .. } if rack.is_empty() => RackRole::Disabled,
            FetchClient::Consumer { .. } => RackRole::Consumer(rack.to_owned()),
        }
    }

    /// Returns the replica that this consumer should fetch from instead, if any.
    pub fn preferred_read_replica(
        &self,
        ctx: &RequestContext,
        handle: &PartitionHandle,
        from: Offset,
    ) -> Option<BrokerId> {
        let RackRole::Consumer(rack) = self else {
            return None;
        };
        // A client only knows the brokers that have its listener.
        let is_in_rack = |broker| {
            leader_hint::leader_endpoint(&ctx.image, broker, &ctx.listener)
                .is_some_and(|(_, broker_rack)| broker_rack == Some(rack))
        };
        let snapshot = handle.snapshot.load();
        let start = convert::log_offsets(handle.log.bounds()).start;
        let followers = handle.followers.lock();
        followers.preferred_read_replica(&snapshot.assignment, from, start, is_in_rack)
    }
}
