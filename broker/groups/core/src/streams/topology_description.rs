//! Collects the description of a group's topology, which lists its processors and stores, for StreamsGroupDescribe.

use std::time::Duration;

use super::group::{DescriptionState, StreamsGroup};
use crate::context::GroupContext;
use crate::refusal::Refusal;
use crate::request::{StreamsHeartbeat, TopologyDescriptionUpdate};

/// One description is enough, so another member gets a request only if none has arrived within this time.
const REQUEST_BACKOFF: Duration = Duration::from_secs(30);
/// Enough for about ten thousand processors.
const DESCRIPTION_BYTES_MAX: usize = 1 << 20;

impl StreamsGroup {
    /// Returns true if the response to this heartbeat must request the description.
    pub(super) fn should_request_description(
        &mut self,
        ctx: &GroupContext<'_>,
        request: &StreamsHeartbeat,
    ) -> bool {
        let is_due = match self.description {
            DescriptionState::Missing => true,
            DescriptionState::RequestedAt(at) => at.after(REQUEST_BACKOFF) <= ctx.at.now,
            DescriptionState::Received(_) | DescriptionState::TooLarge => false,
        };
        let member_epoch = self.members[&request.member].metadata.topology_epoch;
        let requests = is_due && !request.is_old_client && self.has_topology_epoch(member_epoch);
        if requests {
            self.description = DescriptionState::RequestedAt(ctx.at.now);
        }
        requests
    }

    /// Handles StreamsGroupTopologyDescriptionUpdate.
    pub fn store_description(&mut self, update: TopologyDescriptionUpdate) -> Result<(), Refusal> {
        self.validate_member(&update.member, None)?;
        if !self.has_topology_epoch(update.topology_epoch) {
            return Err(Refusal::InvalidRequest(
                "the topology epoch is not that of the group",
            ));
        }
        if update.description.len() > DESCRIPTION_BYTES_MAX {
            self.description = DescriptionState::TooLarge;
            return Err(Refusal::DescriptionTooLarge);
        }
        self.description = DescriptionState::Received(update.description);
        self.assert_invariants();
        Ok(())
    }

    fn has_topology_epoch(&self, epoch: i32) -> bool {
        self.topology
            .as_ref()
            .is_some_and(|topology| topology.epoch == epoch)
    }
}
