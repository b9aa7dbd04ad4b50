//! `cargo show whole`: what a first user needs to move an application over and keep it running.

mod bench;
mod cases;
mod groups;
mod mutants;
mod roll;
mod scale;
mod tools;

use super::{Report, path};

/// All rows.
pub fn run_suite(report: &mut Report) {
    groups::checks(report);
    mutants::checks(report);
    roll::checks(report);
    scale::checks(report);
    tools::checks(report);
    path::conformance::checks(report);
    cases::checks(report);
    bench::checks(report);
}
