//! Converts a broker's report for the rules of `findings`.

use std::ops::RangeInclusive;

use findings::rules::mirrors::diverged_steps;
use findings::snapshot::{
    BrokerView, ClientFailureView, CoordinatorProblem, LossView, MirrorProblem, OutageView, SlowProducer,
    TieringProblem,
};
use findings::{Cost, Step};
use ids::PartitionId;
use text::times::format_time;

use crate::v1;

/// Adds a report to the view of its broker. The request for it was sent and answered at these times, if it was timed.
pub fn add_report(
    broker: &mut BrokerView,
    report: v1::BrokerReport,
    round_trip: Option<&RangeInclusive<i64>>,
) {
    broker.node = report.node.map(|node| node.into_view(round_trip));
    broker.findings = report.findings.into_iter().map(Into::into).collect();
    broker.release = Some(report.release);
    broker.not_following = report.not_serving;
    broker.security_problem = report.security_problem;
    broker.audit_problem = report.audit_problem;
    broker.security_settings = report.security_settings.map(Into::into);
    broker.internal_topic_problems = report.internal_topic_problems;
    broker.schema_registry_problems = report.schema_registry_problems;
    broker.mirror_problems = report.mirrors.iter().flat_map(mirror_problems).collect();
    broker.paused_topics = report.paused_retention.map(|paused| paused.topics);
    let problems = report.coordinator_problems.into_iter();
    broker.coordinator_problems = problems
        .map(|problem| CoordinatorProblem {
            partition: problem.partition,
            offset: problem.offset,
            owner: problem.owner,
            cause: problem.reason,
            next: problem.next_step,
        })
        .collect();
    let problems = report.tiering_problems.into_iter();
    broker.tiering_problems = problems
        .map(|problem| TieringProblem {
            partition: problem.partition,
            cause: problem.cause,
            next: problem.next_step,
        })
        .collect();
    broker.outages = report.outages.into_iter().map(Into::into).collect();
    broker.outage_count = report.outage_count;
    broker.client_failures = report.client_failures.into_iter().map(Into::into).collect();
    broker.client_errors = report.client_errors.into_iter().map(Into::into).collect();
    broker.stalls = report.stalls.into_iter().map(Into::into).collect();
    broker.shortfall = report.shortfall;
    broker.unusable_replicas = report
        .unusable_replicas
        .iter()
        .filter_map(|id| PartitionId::try_from(id).ok())
        .collect();
    broker.losses = report.losses.into_iter().map(Into::into).collect();
    broker.loss_count = report.loss_count;
    broker.slow_producers = report.slow_producers.into_iter().map(Into::into).collect();
}

/// Returns the problems of a mirror that need an operator.
fn mirror_problems(report: &v1::MirrorReport) -> Vec<MirrorProblem> {
    let problem = |partition, cause: &String, steps: Vec<Step>| MirrorProblem {
        mirror: report.name.clone(),
        partition,
        cause: cause.clone(),
        next: Step::join(&steps),
        steps,
    };
    let status = format!(
        "remove that cause; `millrace mirror status {}` shows the whole mirror",
        report.name
    );
    let status = vec![Step::new(Cost::None, status)];
    let mut problems = Vec::new();
    for partition in report
        .partitions
        .iter()
        .filter(|partition| partition.needs_operator)
    {
        let Some(cause) = &partition.problem else {
            continue;
        };
        let steps = if partition.is_stopped || partition.stale_from.is_some() {
            diverged_steps(&report.name, &partition.topic, cause)
        } else {
            status.clone()
        };
        problems.push(problem(
            Some((partition.topic.clone(), partition.partition)),
            cause,
            steps,
        ));
    }
    problems.extend(
        report
            .problems
            .iter()
            .map(|cause| problem(None, cause, status.clone())),
    );
    problems
}

impl From<v1::Outage> for OutageView {
    fn from(outage: v1::Outage) -> Self {
        Self {
            kind: outage.kind,
            topic: outage.topic,
            partition: outage.partition,
            group: outage.group,
            duration_ms: outage.duration_ms,
            last_error: outage.last_error,
            is_unstarted: outage.is_unstarted,
        }
    }
}

impl From<v1::Loss> for LossView {
    fn from(loss: v1::Loss) -> Self {
        Self {
            name: loss.name,
            time: format_time(loss.wall_time_ms),
            cause: loss.cause,
            events: loss.events,
            records_lost_at_least: loss.records,
            first_offset: loss.start_offset,
            last_offset: loss.end_offset.map(|end| end.saturating_sub(1)),
        }
    }
}

impl From<v1::ClientFailure> for ClientFailureView {
    fn from(failure: v1::ClientFailure) -> Self {
        Self {
            listener: failure.listener,
            attempt: failure.attempt,
            duration_ms: failure.duration_ms,
            cause: failure.cause,
            next: failure.next_step,
            has_findings: failure.has_findings,
            topic: failure.topic,
        }
    }
}

impl From<v1::SlowProducer> for SlowProducer {
    fn from(reported: v1::SlowProducer) -> Self {
        Self {
            client_id: reported.client_id,
            host: reported.host,
            topic: reported.topic,
            batch_bytes: reported.batch_bytes,
        }
    }
}
