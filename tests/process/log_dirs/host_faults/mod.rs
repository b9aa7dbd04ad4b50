//! `cargo acceptance hosts`: host faults lose no client data. Three replicas run under idempotent load while a disk fills, a
//! disk fails a write, file descriptors run out, and all brokers stop or lose power at once. Slow controller disks and starved
//! processors must not stop the cluster either.
#![cfg(feature = "nightly")]

mod descriptors;
mod disks;
pub mod fault_run;
mod power_loss;
pub mod reading;
pub mod record_audit;
pub mod shutdowns;

use std::time::Duration;

use harness::wait;

use self::fault_run::{FaultRun, three_brokers};
use crate::mutants::host_faults;
use crate::quorum::overload;
use crate::report::Report;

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
    host_faults::checks(report);
}
