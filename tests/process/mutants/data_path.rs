//! Mutants that real processes on real disks and sockets must expose, and two that property tests catch.
#![cfg(feature = "nightly")]

use anyhow::bail;
use harness::cluster::Role;

use super::checks;
use super::mutant::{Checker, Mutant};
use super::runner::check_caught;
use crate::produce_fetch;
use crate::replication::high_watermark;
use crate::report::Report;

const MUTANTS: &[Mutant] = &[
    Mutant {
        name: "watermark_ignores_min_isr",
        checker: Checker::Scenario {
            suite: "path",
            roles: &[Role::Broker],
            brokers: 3,
            scenario: high_watermark::high_watermark_below_min_isr,
            message: "the watermark is",
        },
    },
    Mutant {
        name: "commit_before_sync",
        checker: Checker::Test {
            package: "controller",
            program: "power_loss",
            test: "acknowledged_entry_survives_a_power_loss",
            message: "an acknowledged entry was lost with the power",
        },
    },
    Mutant {
        name: "epoch_not_bumped",
        checker: Checker::Scenario {
            suite: "path",
            roles: &[Role::Controller, Role::Broker],
            brokers: 3,
            scenario: high_watermark::new_leader_bumps_epoch,
            message: "its predecessor in",
        },
    },
    Mutant {
        name: "truncate_one_too_few",
        checker: Checker::Scenario {
            suite: "path",
            roles: &[Role::Broker],
            brokers: 3,
            scenario: high_watermark::diverged_leader_truncates,
            // The leftover makes every later fetch diverge, so the follower truncates forever and never rejoins the
            // ISR.
            message: "all of diverged in sync",
        },
    },
    Mutant {
        name: "duplicate_sequence_accepted",
        checker: Checker::Scenario {
            suite: "path",
            roles: &[Role::Broker],
            brokers: 1,
            scenario: |cluster| produce_fetch::fixture::sequences(cluster),
            message: "a repeated batch",
        },
    },
    Mutant {
        name: "skipped_chain_check",
        checker: Checker::Test {
            package: "tests",
            program: "properties",
            test: "batch_is_skipped_without_the_batch_it_depends_on",
            message: "panicked",
        },
    },
];

/// Runs one check per mutant.
pub fn checks(report: &mut Report) {
    checks::checks(report, MUTANTS);
}

/// Runs the check of one mutant.
pub fn check_one(report: &mut Report, name: &str) {
    let mutant = MUTANTS.iter().find(|mutant| mutant.name == name);
    report.check(&format!("mutant {name}"), || match mutant {
        Some(mutant) => check_caught(mutant),
        None => bail!("there is none of that name"),
    });
}
