//! A follower's fetch under this leader's throttle: what is beyond it gives no records, and ends no wait (F-16).

use broker_core::fetch::FetchClient;
use ids::{BrokerId, Offset};

use super::fetch_read::PartitionRead;
use crate::handlers::context::RequestContext;

/// One pass over the partitions of a request.
pub(super) struct FollowerThrottle<'a> {
    ctx: &'a RequestContext,
    follower: BrokerId,
    /// Throttled bytes that the answer holds so far.
    pending_bytes: u64,
}

impl<'a> FollowerThrottle<'a> {
    /// Nothing for a consumer, and where no throttle is set.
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

    /// Takes the records out of what was read from there, if they are too many.
    pub fn maybe_throttle(&mut self, read: &mut PartitionRead, from: Offset) {
        let (node, replica) = (&self.ctx.node, (read.handle.id, self.follower));
        let throttle = node.leader_throttle.lock();
        // Not the image of the request: the follower may have joined while it waited.
        if throttle.is_throttled(&node.published.load().image, replica) {
            read.slice
                .take_if(|_| throttle.is_quota_exceeded(replica, from, self.pending_bytes, node.now()));
            self.pending_bytes += read.size() as u64;
        }
    }

    /// This goes out.
    pub fn record(&self, read: &PartitionRead) {
        let (node, replica) = (&self.ctx.node, (read.handle.id, self.follower));
        let mut throttle = node.leader_throttle.lock();
        if read.slice.is_some() && throttle.is_throttled(&node.published.load().image, replica) {
            throttle.record(replica, read.size() as u64, read.log_end.0, node.now());
        }
    }
}
