//! Mutants that the checks of `cargo acceptance whole` must catch.
#![cfg(feature = "nightly")]

use harness::cluster::Role;
use harness::tools::consumers::ConsumerKind;

use super::checks;
use super::mutant::{Checker, Mutant};
use crate::consumer_groups::classic_faults;
use crate::report::Report;

const MUTANTS: &[Mutant] = &[Mutant {
    name: "offsets_not_loaded",
    checker: Checker::Scenario {
        suite: "whole",
        roles: &[Role::Broker],
        brokers: 3,
        scenario: |cluster| classic_faults::consume_under_faults(cluster, ConsumerKind::Kcat),
        message: "is committed",
    },
}];

/// Runs one check per mutant.
pub fn checks(report: &mut Report) {
    checks::checks(report, MUTANTS);
}
