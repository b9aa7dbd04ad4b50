//! The group coordinator's speed beside Apache Kafka's. The checks print ratios and goals, and fail only on wrong results.
#![cfg(feature = "nightly")]

mod commits;
mod failover;
mod large_group;
mod rebalance;

use crate::report::Report;

pub fn checks(report: &mut Report) {
    report.check("speed: rebalance", rebalance::compare);
    report.check("speed: commits", commits::compare);
    report.check("speed: failover", failover::compare);
}
