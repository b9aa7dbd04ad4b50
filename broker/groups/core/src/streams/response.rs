//! Builds the response to a member's heartbeat.

use std::sync::Arc;
use std::time::Duration;

use super::group::StreamsGroup;
use super::member::Member;
use crate::consumer_record::MemberState;
use crate::context::GroupContext;
use crate::request::StreamsHeartbeat;
use crate::streams_record::task_roles;
use crate::streams_reply::{StreamsHeartbeatResult, StreamsStatus};

/// The longest heartbeat interval of a member that waits for a task. A released task does not run until its next
/// member sends a heartbeat.
const WAITING_INTERVAL_MAX: Duration = Duration::from_millis(500);

impl StreamsGroup {
    /// Returns the response to a member that stays in the group. `has_changed` is true if its tasks have just changed.
    pub(super) fn response(
        &mut self,
        ctx: &GroupContext<'_>,
        request: &StreamsHeartbeat,
        has_changed: bool,
    ) -> StreamsHeartbeatResult {
        let (endpoints_epoch, endpoints) = self.endpoints(ctx.image);
        let requests_description = self.should_request_description(ctx, request);
        let member = &self.members[&request.member];
        let current = &member.current;
        // A client reports its tasks again after an error or a timeout, when it may have missed its assignment.
        let may_have_missed = request.epoch != current.epoch
            || (request.owned.as_ref()).is_some_and(|owned| *owned != task_roles(&current.assigned));
        let interval = self.config.timing.heartbeat_interval;
        StreamsHeartbeatResult {
            member: request.member.clone(),
            epoch: current.epoch,
            interval: match current.state {
                MemberState::UnreleasedPartitions => interval.min(WAITING_INTERVAL_MAX),
                MemberState::Stable | MemberState::UnrevokedPartitions => interval,
            },
            task_offset_interval: self.config.task_offset_interval,
            acceptable_recovery_lag: Some(self.config.acceptable_recovery_lag),
            tasks: (has_changed || may_have_missed).then(|| task_roles(&current.assigned)),
            statuses: self.statuses(member),
            endpoints_epoch,
            endpoints: (endpoints_epoch != request.endpoints_epoch).then_some(endpoints),
            requests_description,
        }
    }

    fn statuses(&self, member: &Member) -> Vec<StreamsStatus> {
        let topology_epoch = self.topology.as_ref().map(|topology| topology.epoch);
        let stale = topology_epoch.filter(|epoch| member.metadata.topology_epoch < *epoch);
        // Kafka Streams stops all tasks of a thread while it has this status.
        let delay = if self.target.epoch == self.epoch.epoch || member.current.owned().next().is_some() {
            None
        } else {
            self.next_assignment
        };
        let tags = self.config.rack_aware_tags.iter();
        let missing: Vec<_> = tags
            .filter(|tag| !member.metadata.tags.contains_key(*tag))
            .cloned()
            .collect();
        let statuses = [
            stale.map(StreamsStatus::StaleTopology),
            delay.map(|(_, key)| StreamsStatus::AssignmentDelayed(key)),
            self.layout
                .as_ref()
                .err()
                .map(Arc::clone)
                .map(StreamsStatus::NotReady),
            self.shutdown_requested_by
                .clone()
                .map(StreamsStatus::ShutdownApplication),
            // Old clients fail on a status code that they do not know.
            (!missing.is_empty() && !member.is_old_client)
                .then_some(StreamsStatus::MissingClientTags(missing)),
        ];
        statuses.into_iter().flatten().collect()
    }
}
