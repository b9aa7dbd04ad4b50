//! The balancer's part of the status.

use controller_core::balancer::{BalancerStatus, MoveStatus, Stall};
use grpc::v1;
use ids::Moment;

use super::context::ServiceContext;

pub(super) fn status(context: &ServiceContext) -> Option<v1::BalancerStatus> {
    let status = context.balancer.lock().clone()?;
    Some(encode_status(&status, context.clock.now()))
}

pub(super) fn stalls(context: &ServiceContext) -> Vec<v1::Stall> {
    let status = context.balancer.lock().clone();
    let now = context.clock.now();
    let stalls = status.iter().flat_map(|status| &status.stalls);
    stalls.map(|stall| encode_stall(stall, now)).collect()
}

fn encode_stall(stall: &Stall, now: Moment) -> v1::Stall {
    v1::Stall {
        work: stall.work.clone(),
        topic: stall.partition.as_ref().map(|name| name.topic.clone()),
        partition: stall.partition.as_ref().map_or(0, |name| name.partition.0),
        brokers: stall.brokers.iter().map(|id| id.0).collect(),
        duration_ms: now.since(stall.since).as_millis() as u64,
        cause: stall.cause.clone(),
        next_step: stall.next_step.clone(),
    }
}

fn encode_status(status: &BalancerStatus, now: Moment) -> v1::BalancerStatus {
    let unmet_goals = status.unmet_goals.iter().map(|unmet| v1::UnmetGoal {
        goal: unmet.goal.name().to_owned(),
        partition: unmet.listed_partitions.first().cloned(),
        listed_partitions: unmet.listed_partitions.clone(),
        partitions: unmet.partitions,
        cause: unmet.cause.clone(),
        next_step: unmet.next_step.to_owned(),
        needs_operator: status.needs_operator(unmet),
    });
    v1::BalancerStatus {
        mode: status.mode.name().to_owned(),
        waits: status.waits.iter().map(|wait| wait.describe(now)).collect(),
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
