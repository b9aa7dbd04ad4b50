//! Clients use up all file descriptors of one broker, then disconnect.
#![cfg(feature = "nightly")]

use std::io::ErrorKind;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use harness::wait;

use super::fault_run::{FAULTY_BROKER, FaultRun, three_brokers};
use crate::report::{Report, at_least};

/// The broker's file descriptor limit.
const FD_LIMIT: usize = 256;
/// Duration of the connection flood.
const HOLD_DURATION: Duration = Duration::from_secs(20);

/// Runs the check.
pub fn checks(report: &mut Report) {
    report.check("descriptors taken, and free again", || {
        let mut cluster = three_brokers().prepare()?;
        let limit = format!("--nofile={FD_LIMIT}:{FD_LIMIT}");
        cluster.set_launcher(FAULTY_BROKER, &["prlimit", &limit])?;
        cluster.expect_in_logs(" ERROR ");
        cluster.start_all()?;
        FaultRun::run(&mut cluster, exhaust_descriptors)
    });
}

fn exhaust_descriptors(run: &mut FaultRun<'_>) -> Result<String> {
    let address = run.cluster.address(FAULTY_BROKER)?.parse()?;
    let (started, mut held, mut max) = (Instant::now(), Vec::new(), 0);
    let (mut opened, mut closed) = (0, 0);
    while started.elapsed() < HOLD_DURATION {
        // Reconnect at once whenever the broker closes a connection.
        while held.len() < FD_LIMIT {
            match TcpStream::connect_timeout(&address, Duration::from_millis(100)) {
                Ok(client) => held.push(client),
                Err(_) => break,
            }
            opened += 1;
        }
        let stats = run.cluster.process_stats(FAULTY_BROKER);
        max = max.max(
            stats
                .context("the broker exited when out of file descriptors")?
                .descriptors,
        );
        let before = held.len();
        held.retain(is_open);
        closed += before - held.len();
        wait::sleep(Duration::from_millis(50));
    }
    at_least("descriptors were taken", max as u64, FD_LIMIT as u64 / 2)?;
    Ok(format!(
        "{max} of {FD_LIMIT} descriptors taken for {} s, {opened} connections, {closed} closed by the broker",
        HOLD_DURATION.as_secs()
    ))
}

fn is_open(client: &TcpStream) -> bool {
    let nothing_yet = |error: &std::io::Error| error.kind() == ErrorKind::WouldBlock;
    client.set_nonblocking(true).is_ok() && client.peek(&mut [0]).as_ref().is_err_and(nothing_yet)
}
