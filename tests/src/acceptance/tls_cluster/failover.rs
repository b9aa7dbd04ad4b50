//! Six machines and everything that passes between them: a topic is made, written and read, its leader's machine and the active
//! controller's fall, and it goes on. Whoever listens to the cables reads nothing by TLS, and all of it in plain text.

use anyhow::{Result, ensure};

use super::capture::{Capture, CaptureResult};
use super::cluster::{NetworkedCluster, SecurityMode};
use super::lan::Lan;
use super::loads::{Loads, TOPICS};
use crate::acceptance::Report;
use crate::cluster::NodeId;
use crate::kafka;
use crate::load::LoadConfig;
use crate::load::write::payload;

/// What an operator sets: it is refused or kept, and passes the cables either way.
const PASSWORD: &str = "a-password-on-the-way";
/// One of the first records that every load writes.
const RECORD: usize = 100;

/// The rows.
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

/// What was seen on the cables, and what clients say.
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

/// As operators do for a keystore. Whether it is taken is no matter here.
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
