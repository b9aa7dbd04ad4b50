//! A follower's fetch under this leader's throttle: what is beyond it gives no records, and ends no wait (F-16).

use broker_core::fetch::FetchClient;
use ids::{BrokerId, Offset};

use super::fetch_read::Read;
use crate::handlers::call::Call;

/// One pass over the partitions of a request.
pub(super) struct Throttled<'a> {
    call: &'a Call,
    follower: BrokerId,
    /// Throttled bytes that the answer holds so far.
    promised: u64,
}

impl<'a> Throttled<'a> {
    /// Nothing for a consumer, and where no throttle is set.
    pub fn of(call: &'a Call, reader: FetchClient) -> Option<Self> {
        let FetchClient::Follower { id: follower, .. } = reader else {
            return None;
        };
        let promised = 0;
        (!call.node.leader_throttle.lock().is_disabled()).then_some(Self {
            call,
            follower,
            promised,
        })
    }

    /// Takes the records out of what was read from there, if they are too many.
    pub fn hold_back(&mut self, read: &mut Read, from: Offset) {
        let (node, copy) = (&self.call.node, (read.hosted.id, self.follower));
        let throttle = node.leader_throttle.lock();
        // Not the image of the request: the follower may have joined while it waited.
        if throttle.is_throttled(&node.published.load().image, copy) {
            read.slice
                .take_if(|_| throttle.is_quota_exceeded(copy, from, self.promised, node.now()));
            self.promised += read.size() as u64;
        }
    }

    /// This goes out.
    pub fn charge(&self, read: &Read) {
        let (node, copy) = (&self.call.node, (read.hosted.id, self.follower));
        let mut throttle = node.leader_throttle.lock();
        if read.slice.is_some() && throttle.is_throttled(&node.published.load().image, copy) {
            throttle.record(copy, read.size() as u64, read.log_end.0, node.now());
        }
    }
}
