//! `cargo acceptance hosts`: host faults lose no client data. Three replicas run under idempotent load while a disk fills, a
//! disk fails a write, file descriptors run out, and all brokers stop or lose power at once. Slow controller disks and starved
//! processors must not stop the cluster either.

mod descriptors;
mod disks;
mod fault_run;
mod mutants;
mod overload;
mod power_loss;
pub(super) mod reading;
pub(super) mod record_audit;
mod shutdowns;

use std::time::Duration;

use tests::wait;

use crate::report::Report;
use fault_run::{FaultRun, three_brokers};

/// Duration of the fault-free baseline.
const BASELINE_DURATION: Duration = Duration::from_secs(20);

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("quiet", || {
        FaultRun::run(&mut three_brokers().start()?, |_| {
            wait::sleep(BASELINE_DURATION);
            Ok(format!("nothing was done for {} s", BASELINE_DURATION.as_secs()))
        })
    });
    disks::checks(report);
    descriptors::checks(report);
    shutdowns::checks(report);
    power_loss::checks(report);
    overload::checks(report);
    mutants::checks(report);
}
