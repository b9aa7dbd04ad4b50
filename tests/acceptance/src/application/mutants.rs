//! Mutants that the checks of `cargo acceptance whole` must catch.

use interop::consumers::ConsumerKind;
use tests::cluster::Role;

use super::groups;
use crate::mutants::{self, Checker, Mutant};
use crate::report::Report;

const MUTANTS: &[Mutant] = &[Mutant {
    name: "offsets_not_loaded",
    checker: Checker::Scenario {
        suite: "whole",
        roles: &[Role::Broker],
        brokers: 3,
        scenario: |cluster| groups::consume_under_faults(cluster, ConsumerKind::Kcat),
        message: "is committed",
    },
}];

/// Runs one check per mutant.
pub fn checks(report: &mut Report) {
    mutants::checks(report, MUTANTS);
}
