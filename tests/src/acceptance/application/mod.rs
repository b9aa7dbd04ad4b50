//! `cargo show whole`: what a first user needs to move an application over and keep it running.

mod bench;
mod groups;
mod mutants;
mod rolling_restart;
mod scale;
mod scenarios;
mod tools;

use super::{Report, data_path};

/// All rows.
pub fn run_suite(report: &mut Report) {
    groups::checks(report);
    mutants::checks(report);
    rolling_restart::checks(report);
    scale::checks(report);
    tools::checks(report);
    data_path::conformance::checks(report);
    scenarios::checks(report);
    bench::checks(report);
}
