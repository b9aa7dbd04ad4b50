//! `cargo acceptance network`: a TLS cluster of six hosts, each in its own network namespace, with real clients on a seventh.
//! Valid connections work, even during certificate rotation, and invalid ones are rejected with a reason.
#![cfg(feature = "nightly")]

mod capture;
pub mod clients;
mod cluster;
mod failover;
pub mod lan;
mod listeners;
pub mod loads;
mod pki;
pub mod programs;
mod rejected;
mod renewal;
mod secret;

use anyhow::Result;
use harness::binaries;

use self::cluster::{CLIENT, MACHINES, NetworkedCluster, SecurityMode};
use self::lan::Lan;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    let lan = match create_lan(report) {
        Ok(lan) => lan,
        Err(error) => return report.check("", || Err(error)),
    };
    failover::checks(report, &lan);
    renewal::checks(report, &lan);
    if !(report.selects_any("client") || report.selects_any("refused")) {
        return;
    }
    match NetworkedCluster::start(&lan, SecurityMode::TlsMisconfigured) {
        Ok(cluster) => {
            clients::checks(report, &cluster);
            rejected::checks(report, &cluster);
        }
        Err(error) => report.check("client", || Err(error)),
    }
}

/// Creates the hosts and moves this process to the clients' host, where nothing can be downloaded.
fn create_lan(report: &Report) -> Result<Lan> {
    binaries::binary("millrace")?;
    if report.selects_any("client") {
        clients::prepare();
    }
    let lan = Lan::create(&std::env::temp_dir(), &MACHINES)?;
    lan.enter(CLIENT)?;
    Ok(lan)
}
