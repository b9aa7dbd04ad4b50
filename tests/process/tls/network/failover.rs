//! Captures all traffic between six hosts while a topic is created, written and read, and its leader and the active
//! controller are killed. An eavesdropper can read nothing with TLS, and everything with plaintext.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::NodeId;
use harness::tools::kafka;
use harness::tools::load::LoadConfig;
use harness::tools::load::write::payload;

use super::capture::{Capture, CaptureResult};
use super::cluster::{NetworkedCluster, SecurityMode};
use super::lan::Lan;
use super::loads::{Loads, TOPICS};
use crate::report::Report;

/// A password that an operator sets. It crosses the network whether or not it is accepted.
const PASSWORD: &str = "a-password-on-the-way";
/// One of the first records that every load writes.
const RECORD: usize = 100;

/// Runs the plaintext check and the TLS check.
pub fn checks(report: &mut Report, lan: &Lan) {
    report.check("machines in plain text: all can be read", || {
        let (seen, summary) = run_failover(lan, SecurityMode::Plain)?;
        let readable = seen.readable().len();
        ensure!(
            readable == seen.texts.len(),
            "the search finds too little: {:?}",
            seen.texts
        );
        Ok(format!("{}\n{summary}", summarize(&seen)))
    });
    report.check("machines by TLS: nothing can be read", || {
        let (seen, summary) = run_failover(lan, SecurityMode::Tls)?;
        ensure!(seen.readable().is_empty(), "in clear text: {:?}", seen.texts);
        Ok(format!("{}\n{summary}", summarize(&seen)))
    });
}

/// Runs the failover and returns the capture and the clients' summary.
fn run_failover(lan: &Lan, protocol: SecurityMode) -> Result<(CaptureResult, String)> {
    let mut cluster = NetworkedCluster::start(lan, protocol)?;
    let plan = LoadConfig::new("", "", 1);
    let record = String::from_utf8(payload(plan.producer, RECORD, plan.payload_bytes))?;
    let capture = Capture::start(lan, &[TOPICS[0], TOPICS[1], &record, PASSWORD])?;
    let loads = Loads::start(&cluster.client_config)?;
    set_a_password(&cluster)?;
    let leader = NodeId(loads.leaders()?[0].unsigned_abs());
    let active = cluster.active()?;
    for victim in [leader, active] {
        cluster.kill(victim)?;
        loads.wait_for_progress()?;
    }
    let next = cluster.active()?;
    ensure!(
        next != active,
        "controller {active} is dead, and is shown as the active one"
    );
    for victim in [leader, active] {
        cluster.start_node(victim)?;
    }
    cluster.wait_until_serving()?;
    loads.leaders()?;
    loads.wait_for_min_records()?;
    let summary = loads.finish()?;
    cluster.expect_no_errors()?;
    let summary = format!("fell: broker {leader}, controller {active} (then {next})\n{summary}");
    Ok((capture.finish()?, summary))
}

/// Sets a keystore password as an operator would. The result does not matter here.
fn set_a_password(cluster: &NetworkedCluster<'_>) -> Result<()> {
    let (mut command, _settings) = kafka::tool_with(&cluster.client_config, "kafka-configs")?;
    let setting = format!("listener.name.internal.ssl.keystore.password={PASSWORD}");
    command.args(["--alter", "--entity-type", "brokers", "--entity-name", "1"]);
    command.args(["--add-config", &setting]).output()?;
    Ok(())
}

fn summarize(seen: &CaptureResult) -> String {
    let counts = seen.texts.iter().map(|(_, count)| count.to_string());
    let counts: Vec<String> = counts.collect();
    format!(
        "{} MB passed; topics, a record and a password are in {} packets",
        seen.bytes / 1_000_000,
        counts.join(", ")
    )
}
