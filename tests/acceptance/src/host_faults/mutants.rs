//! Mutants that the audit must expose: lost and duplicated records.

use tests::cluster::Role;

use super::shutdowns::restart_all_brokers;
use crate::mutants::{self, Checker, Mutant};
use crate::report::Report;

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

/// Runs one check per mutant.
pub fn checks(report: &mut Report) {
    mutants::checks(report, MUTANTS);
}
