//! Planted faults that the rows of `cargo show whole` must see.

use super::groups;
use crate::acceptance::Report;
use crate::acceptance::mutants::{self, Checker, Mutant};
use crate::cluster::Role;
use crate::consumers::ConsumerKind;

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

/// One row for each fault.
pub fn checks(report: &mut Report) {
    mutants::checks(report, MUTANTS);
}
