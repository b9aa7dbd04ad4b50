//! `cargo acceptance production`: the manual's pages on connecting, three machines, recovery and sizing, and the lag
//! that operators alert on.
#![cfg(feature = "nightly")]

use super::connecting;
use super::{sizing, three_machines};
use crate::monitoring::lag;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    connecting::checks(report);
    report.check("lag in seconds", lag::after_a_minute);
    report.check("scrape with 1,000 groups", lag::scrape_time);
    sizing::checks(report);
    // This comes last, because it moves the process into another network.
    three_machines::checks(report);
}
