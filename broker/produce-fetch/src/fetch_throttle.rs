//! Applies the leader's replication throttle to a follower's fetch. A partition over the quota returns no records and
//! does not end the wait (F-16).

use broker_core::fetch::FetchClient;
use broker_requests::context::RequestContext;
use ids::{BrokerId, Offset};

use super::fetch_read::PartitionRead;

/// The throttle state for one pass over a request's partitions.
pub(super) struct FollowerThrottle<'a> {
    ctx: &'a RequestContext,
    follower: BrokerId,
    /// The throttled bytes in the response so far.
    pending_bytes: u64,
}

impl<'a> FollowerThrottle<'a> {
    /// Returns `None` for a consumer or if no throttle is set.
    pub fn for_reader(ctx: &'a RequestContext, reader: FetchClient) -> Option<Self> {
        let FetchClient::Follower { id: follower, .. } = reader else {
            return None;
        };
        let pending_bytes = 0;
        (!ctx.node.leader_throttle.lock().is_disabled()).then_some(Self {
            ctx,
            follower,
            pending_bytes,
        })
    }

    /// Drops the records of `read` if they would exceed the quota.
    pub fn maybe_throttle(&mut self, read: &mut PartitionRead, from: Offset) {
        let node = &self.ctx.node;
        let replica = (read.handle.id, self.follower);
        let throttle = node.leader_throttle.lock();
        // Use the latest image: the follower may have joined the ISR while the fetch waited.
        if throttle.is_throttled(&node.published.load().image, replica) {
            if read.slice.is_some()
                && throttle.is_quota_exceeded(replica, from, self.pending_bytes, node.now())
            {
                read.slice = None;
            }
            self.pending_bytes += read.size() as u64;
        }
    }

    /// Charges the records that are sent to the throttle.
    pub fn record(&self, read: &PartitionRead) {
        let node = &self.ctx.node;
        let replica = (read.handle.id, self.follower);
        let mut throttle = node.leader_throttle.lock();
        if read.slice.is_some() && throttle.is_throttled(&node.published.load().image, replica) {
            throttle.record(replica, read.size() as u64, read.log_end.0, node.now());
        }
    }
}
