//! `cargo show path`: the thin path is real. Controllers, brokers, stock Kafka clients, and nothing is lost
//! when processes are killed.

mod cases;
pub(super) mod clean;
pub(super) mod conformance;
mod dump;
mod hostile;
mod kills;
pub mod mutants;
mod store;
mod tools;

pub(super) use cases::check_logs;

use super::Report;

/// All rows, the quick ones first.
pub fn run_suite(report: &mut Report) {
    clean::checks(report);
    tools::checks(report);
    conformance::checks(report);
    dump::checks(report);
    hostile::checks(report);
    cases::checks(report);
    kills::checks(report);
    store::checks(report);
    mutants::checks(report);
}
