//! The balancer's part of the status.

use controller_core::balancer::{BalancerStatus, MoveStatus};
use grpc::v1;

use super::context::ServiceContext;

pub(super) fn status(context: &ServiceContext) -> Option<v1::BalancerStatus> {
    context.balancer.lock().as_deref().map(encode_status)
}

fn encode_status(status: &BalancerStatus) -> v1::BalancerStatus {
    let unmet_goals = status.unmet_goals.iter().map(|unmet| v1::UnmetGoal {
        goal: unmet.goal.name().to_owned(),
        partition: unmet.partition.clone(),
        partitions: unmet.partitions,
        cause: unmet.cause.clone(),
        next_step: unmet.next_step.to_owned(),
        needs_operator: status.needs_operator(unmet),
    });
    v1::BalancerStatus {
        mode: status.mode.name().to_owned(),
        waits: status.waits.clone(),
        running: status.running.iter().map(encode_move).collect(),
        next: status.next.iter().map(encode_move).collect(),
        planned_moves: status.planned_moves,
        bytes_left: status.bytes_left,
        unmet_goals: unmet_goals.collect(),
    }
}

fn encode_move(listed: &MoveStatus) -> v1::BalancerMove {
    v1::BalancerMove {
        topic: listed.partition.topic.clone(),
        partition: listed.partition.partition.0,
        kind: listed.kind.to_owned(),
        from: listed.from.0,
        to: listed.to.0,
        goal: listed.goal.name().to_owned(),
        reason: listed.goal.reason(listed.from, listed.to),
        bytes_left: listed.bytes_left,
    }
}
