//! The group coordinator's speed beside Apache Kafka's. The checks print ratios and goals, and fail only on wrong results.

mod commits;
mod failover;
mod large_group;
mod rebalance;

use crate::report::Report;

pub(super) fn checks(report: &mut Report) {
    report.check("speed: rebalance", rebalance::compare);
    report.check("speed: commits", commits::compare);
    report.check("speed: failover", failover::compare);
}
