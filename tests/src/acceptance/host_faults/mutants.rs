//! Planted faults that the table must show: records that are lost, and records that stand there twice.

use super::shutdowns::restart_all_brokers;
use crate::acceptance::Report;
use crate::acceptance::mutants::{self, Checker, Mutant};
use crate::cluster::Role;

const MUTANTS: &[Mutant] = &[
    Mutant {
        name: "acknowledged_before_replicated",
        checker: checker("Lost × "),
    },
    Mutant {
        name: "duplicate_sequence_accepted",
        checker: checker("Duplicate × "),
    },
];

const fn checker(message: &'static str) -> Checker {
    Checker::Scenario {
        suite: "hosts",
        roles: &[Role::Broker],
        brokers: 3,
        scenario: restart_all_brokers,
        message,
    }
}

/// One row for each fault.
pub fn checks(report: &mut Report) {
    mutants::checks(report, MUTANTS);
}
