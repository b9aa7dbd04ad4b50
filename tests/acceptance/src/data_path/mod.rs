//! `cargo acceptance path`: the basic data path. Controllers, brokers and stock Kafka clients lose nothing when processes are
//! killed.

pub(super) mod clean_clone;
mod cli_speed;
pub(super) mod conformance;
mod dump;
mod hostile;
mod kills;
pub mod mutants;
mod scenarios;
mod store;
mod tools;

use crate::report::Report;
pub(super) use scenarios::check_logs;

/// Runs all checks, the quick ones first.
pub fn run_suite(report: &mut Report) {
    clean_clone::checks(report);
    tools::checks(report);
    cli_speed::checks(report);
    conformance::checks(report);
    dump::checks(report);
    hostile::checks(report);
    scenarios::checks(report);
    kills::checks(report);
    store::checks(report);
    mutants::checks(report);
}
