//! `cargo acceptance whole`: everything that a first user needs to migrate an application and keep it running.

mod bench;
mod groups;
mod journal;
mod mutants;
mod rolling_restart;
mod scale;
mod scenarios;
mod tools;

use crate::data_path;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    groups::checks(report);
    mutants::checks(report);
    rolling_restart::checks(report);
    scale::checks(report);
    tools::checks(report);
    data_path::conformance::checks(report);
    scenarios::checks(report);
    journal::checks(report);
    bench::checks(report);
}
