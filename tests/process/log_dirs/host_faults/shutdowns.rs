//! All brokers shut down gracefully at the same time and restart.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::Cluster;

use super::fault_run::{FaultRun, three_brokers};
use crate::report::Report;

const ROUNDS: u32 = 3;

/// Runs the check.
pub fn checks(report: &mut Report) {
    report.check("all brokers stop at once, and start", || {
        restart_all_brokers(&mut three_brokers().start()?)
    });
}

/// Restarts all brokers at once, several times, under load.
pub fn restart_all_brokers(cluster: &mut Cluster) -> Result<String> {
    FaultRun::run(cluster, |run| {
        let mut longest = Duration::ZERO;
        for _ in 0..ROUNDS {
            let (started, brokers) = (Instant::now(), run.cluster.brokers());
            brokers.iter().try_for_each(|id| run.cluster.send_sigterm(*id))?;
            for id in &brokers {
                let status = run.cluster.wait_for_exit(*id)?;
                ensure!(status.success(), "broker {id} ended with {status}");
            }
            longest = longest.max(started.elapsed());
            brokers.iter().try_for_each(|id| run.cluster.start(*id))?;
            run.wait_until_healthy()?;
            run.wait_for_acks(1_000)?;
        }
        Ok(format!(
            "{ROUNDS} times, stopped within {} ms",
            longest.as_millis()
        ))
    })
}
