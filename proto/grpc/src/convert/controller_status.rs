//! Converts a controller's status for the rules of `findings`.

use std::ops::RangeInclusive;

use findings::snapshot::{
    BalancerView, ControllerView, MetadataSummary, MoveView, QuorumView, RejectedBroker, RestartView, Role,
    UnmetGoalView,
};
use metadata::restart::ClusterNode;

use crate::v1;

impl v1::StatusReply {
    /// Returns what this controller says about the cluster, without its members. Some of it is known only while it is active.
    pub fn quorum_view(&self) -> QuorumView {
        let rejected = |broker: &v1::RejectedBroker| RejectedBroker {
            id: broker.id,
            reason: broker.reason.clone(),
        };
        QuorumView {
            cluster_id: Some(self.cluster_id.clone()).filter(|id| !id.is_empty()),
            warnings: self.warnings.clone(),
            rejected_brokers: self.rejected_brokers.iter().map(rejected).collect(),
            restarts: self.restarts.iter().map(restart).collect(),
            stalls: self.stalls.iter().cloned().map(Into::into).collect(),
            balancer: self.balancer.clone().map(Into::into),
            maintenance_brokers: self.maintenance_brokers.clone(),
            cordoned_brokers: self.cordoned_brokers.clone(),
            metadata: self.metadata_summary(),
            findings: self.findings.iter().cloned().map(Into::into).collect(),
            ..QuorumView::default()
        }
    }

    /// Returns what this controller says about itself.
    pub fn controller_view(&self, round_trip: Option<&RangeInclusive<i64>>) -> ControllerView {
        let levels = self
            .features
            .iter()
            .map(|range| (range.name.clone(), i16::try_from(range.max).unwrap_or(i16::MAX)));
        ControllerView {
            id: Some(self.id),
            state: self.role.clone(),
            answers: true,
            log_end: Some(self.applied_end),
            quarantine: self.quarantine.clone(),
            certificate_ends_ms: self.certificate_end_ms,
            security_settings: self.security_settings.clone().map(Into::into),
            node: self.node.clone().map(|node| node.into_view(round_trip)),
            release: Some(self.release.clone()).filter(|release| !release.is_empty()),
            supported_features: levels.collect(),
            ..ControllerView::default()
        }
    }

    /// Returns how much metadata this controller has, if it reports that.
    pub fn metadata_summary(&self) -> Option<MetadataSummary> {
        Some(MetadataSummary {
            topics: self.topic_count?,
            end_offset: self.committed_end,
        })
    }
}

fn restart(reported: &v1::RestartingNode) -> RestartView {
    let (role, id) = match ClusterNode::from(reported.node.unwrap_or_default()) {
        ClusterNode::Broker(id) => (Role::Broker, id.0),
        ClusterNode::Controller(id) => (Role::Controller, id.0),
    };
    RestartView {
        role,
        id,
        waiting: reported.is_waiting,
        reason: reported.reason.clone(),
    }
}

impl From<v1::BalancerStatus> for BalancerView {
    fn from(status: v1::BalancerStatus) -> Self {
        let unmet_goals = status.unmet_goals.into_iter().map(|unmet| UnmetGoalView {
            goal: unmet.goal,
            partition: unmet.partition,
            partitions: unmet.partitions,
            listed_partitions: unmet.listed_partitions,
            cause: unmet.cause,
            next: unmet.next_step,
            needs_operator: unmet.needs_operator,
        });
        Self {
            mode: status.mode,
            waits: status.waits,
            running: status.running.into_iter().map(Into::into).collect(),
            next: status.next.into_iter().map(Into::into).collect(),
            planned_moves: status.planned_moves,
            bytes_left: status.bytes_left,
            unmet_goals: unmet_goals.collect(),
        }
    }
}

impl From<v1::BalancerMove> for MoveView {
    fn from(listed: v1::BalancerMove) -> Self {
        Self {
            topic: listed.topic,
            partition: listed.partition,
            kind: listed.kind,
            from: listed.from,
            to: listed.to,
            goal: listed.goal,
            reason: listed.reason,
            bytes_left: listed.bytes_left,
        }
    }
}
