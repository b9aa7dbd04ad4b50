//! Rotates the CA and all certificates under load, with no client error, leader change or restart. Each step reaches
//! all nodes before the next begins.
#![cfg(feature = "nightly")]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::binaries::workspace;
use harness::certificates::CertificateAuthority;
use harness::client_config::ConnectionConfig;
use harness::cluster::{NodeId, Role};
use harness::tools::librdkafka;
use harness::wait;

use super::cluster::{self, NetworkedCluster, SecurityMode};
use super::lan::{self, Lan};
use super::listeners;
use super::loads::Loads;
use crate::report::Report;

/// Timeout for nodes to reload replaced files.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the check.
pub fn checks(report: &mut Report, lan: &Lan) {
    report.check("certificates and authority exchanged", || rotate_ca(lan));
}

fn rotate_ca(lan: &Lan) -> Result<String> {
    let mut cluster = NetworkedCluster::start(lan, SecurityMode::Tls)?;
    let old = cluster.pki.ca()?;
    cluster.pki.exchange("trust-both")?;
    let new = cluster.pki.next_ca()?;
    // Clients load their truststore at startup, so they get both CAs before any node presents a certificate from the
    // new one.
    let loads = Loads::start(&cluster.client_config)?;
    let state = |cluster: &NetworkedCluster<'_>| -> Result<_> {
        Ok((cluster.pids(), loads.leaders()?, cluster.active()?))
    };
    let before = state(&cluster)?;
    let both = format!("{}{}", old.certificate, new.certificate);
    let probe =
        |name: &str, signer: &CertificateAuthority, trusted: &str| probe(&cluster, name, signer, trusted);
    let steps = [
        ("trust-both", probe("trusted", &new, &both)?, true),
        ("use-new", probe("shown", &new, &new.certificate)?, true),
        ("forget-old", probe("forgotten", &old, &both)?, false),
    ];
    let mut elapsed = Vec::new();
    for (step, probe, accepted) in &steps {
        let started = Instant::now();
        cluster.pki.exchange(step)?;
        cluster.distribute_certificates()?;
        wait_for_reload(&cluster, step, probe, *accepted)?;
        elapsed.push(format!("{step} {:.1} s", started.elapsed().as_secs_f64()));
        loads.wait_for_progress()?;
    }
    let after = state(&cluster)?;
    ensure!(
        before == after,
        "processes, leaders, active controller: {before:?}, then {after:?}"
    );
    let [_, (_, by_new, _), (_, by_old, _)] = &steps;
    let known = librdkafka::brokers(by_new)?;
    ensure!(
        known == [1, 2, 3],
        "a client that trusts only the new CA sees {known:?}"
    );
    let old_alone = by_old.with_truststore(&cluster.write_file("old.pem", &old.certificate)?);
    ensure!(
        librdkafka::brokers(&old_alone).is_err(),
        "who trusts the old authority alone is served"
    );
    loads.wait_for_min_records()?;
    let summary = loads.finish()?;
    cluster.expect_no_errors()?;
    Ok(format!("{}\n{summary}", elapsed.join(", ")))
}

/// Returns a client with a node's name, certified by `signer`.
fn probe(
    cluster: &NetworkedCluster<'_>,
    name: &str,
    signer: &CertificateAuthority,
    trusted: &str,
) -> Result<ConnectionConfig> {
    let truststore = cluster.write_file(&format!("{name}-trust.pem"), trusted)?;
    let keystore = cluster.write_file(&format!("{name}.pem"), &signer.issue("broker-1", &[])?)?;
    Ok(ConnectionConfig::tls(&cluster.client_config.bootstrap, &truststore).with_keystore(&keystore))
}

/// Waits until every node has reloaded, which shows in whether it accepts the probe.
fn wait_for_reload(
    cluster: &NetworkedCluster<'_>,
    step: &str,
    probe: &ConnectionConfig,
    accepted: bool,
) -> Result<()> {
    for id in cluster.ids() {
        let what = format!("{step} reaches {}", cluster::hostname(id));
        wait::until(&what, RELOAD_TIMEOUT, || {
            let output = handshake(id, probe)?;
            ensure!(output.is_ok() == accepted, "a handshake ends with {output:?}");
            Ok(())
        })?;
    }
    Ok(())
}

/// Runs a handshake with a node. Returns the issuer of its certificate, or the error.
fn handshake(id: NodeId, client_config: &ConnectionConfig) -> Result<Result<String, String>> {
    let port = match id.role() {
        Role::Controller => cluster::CONTROLLER_PORT,
        Role::Broker => listeners::SSL,
    };
    let mut command = Command::new("python3");
    command.arg(workspace().join("tests/harness/client-programs/python/handshake.py"));
    command.args([lan::fqdn(&cluster::hostname(id)), port.to_string()]);
    let output = command.args(client_config.flags()).output()?;
    let last = |text: &[u8]| {
        let text = String::from_utf8_lossy(text);
        text.lines().last().unwrap_or_default().to_owned()
    };
    Ok(if output.status.success() {
        Ok(last(&output.stdout))
    } else {
        Err(last(&output.stderr))
    })
}
