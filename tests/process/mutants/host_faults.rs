//! Mutants that the audit must expose: lost and duplicated records.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::Result;
use harness::cluster::{Cluster, Role, broker};
use harness::wait;

use super::checks;
use super::mutant::{Checker, Mutant};
use crate::log_dirs::host_faults::fault_run::{FaultRun, RECORDS_MIN};
use crate::log_dirs::host_faults::shutdowns::restart_all_brokers;
use crate::report::Report;

const MUTANTS: &[Mutant] = &[
    Mutant {
        name: "acknowledged_before_replicated",
        checker: checker(kill_leader_ahead_of_followers, "Lost × "),
    },
    Mutant {
        name: "duplicate_sequence_accepted",
        checker: checker(restart_all_brokers, "Duplicate × "),
    },
];

const fn checker(scenario: fn(&mut Cluster) -> Result<String>, message: &'static str) -> Checker {
    Checker::Scenario {
        suite: "hosts",
        roles: &[Role::Broker],
        brokers: 3,
        scenario,
        message,
    }
}

/// Runs one check per mutant.
pub fn checks(report: &mut Report) {
    checks::checks(report, MUTANTS);
}

/// Kills broker 1 while it has records that its paused followers lack.
fn kill_leader_ahead_of_followers(cluster: &mut Cluster) -> Result<String> {
    FaultRun::run(cluster, |run| {
        let followers = [broker(2), broker(3)];
        followers.iter().try_for_each(|id| run.cluster.pause(*id))?;
        // Too short for them to be fenced.
        wait::sleep(Duration::from_millis(500));
        run.cluster.kill(broker(1))?;
        followers.iter().try_for_each(|id| run.cluster.resume(*id))?;
        run.wait_for_acks(RECORDS_MIN)?;
        run.cluster.start(broker(1))?;
        run.wait_until_healthy()?;
        Ok("the leader was killed while its followers were paused".to_owned())
    })
}
