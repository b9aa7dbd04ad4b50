//! `cargo acceptance balancer`: real clusters that repair and balance themselves under load, judged from outside.
#![cfg(feature = "nightly")]

use super::{disks, repair, scale, traffic};
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("repair", repair::run);
    report.check("traffic", traffic::run);
    report.check("disk, to other brokers", || disks::fill(3, 1));
    report.check("disk, within a broker", || disks::fill(1, 2));
    report.check("100,000 partitions", scale::plan);
}
