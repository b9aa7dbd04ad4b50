//! Upgrades a release of an older chart under load, and runs further drills on the result.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::binaries::{binary, workspace};
use harness::tools::chart;
use harness::{clients, http_probe};
use serde_json::{Value, json};

use super::drills::{self, replaced};
use super::helm;
use super::kube_cluster::{KubeCluster, publish_image};
use super::pod_client::under_load;
use super::release::{Pod, Release, first_record};
use crate::report::Report;

/// The release whose programs are in `MILLRACE_ACCEPTANCE_TAGGED`.
const COMMIT: &str = "4cfa2154";
const TOPIC: &str = "zones";
const RECORDS: usize = 100;

/// Runs the checks whose names start with `upgrade`. The upgrade itself is the setup of the others.
pub fn checks(report: &mut Report, kube: &KubeCluster) {
    if !report.selects_any("upgrade") {
        return;
    }
    let Some(release) = report.setup("upgrade: namespaces", || {
        Ok((Release::create_namespaces(kube)?, "created".to_owned()))
    }) else {
        return;
    };
    let name = format!("upgrade: from {COMMIT}");
    if report
        .setup(&name, || Ok(((), install_and_upgrade(&release)?)))
        .is_some()
    {
        report.check("upgrade: client.rack", || read_in_every_zone(&release));
        report.check("upgrade: rollout restart", || drills::restart(&release));
        report.check("upgrade: drain", || drills::drain(&release));
    }
    helm::uninstall(&release.namespace);
}

fn install_and_upgrade(release: &Release) -> Result<String> {
    let namespace = &release.namespace;
    let files = tempfile::tempdir()?;
    let mut install = chart::tool("helm")?;
    install.args([
        "install",
        "--namespace",
        &namespace.0,
        "millrace",
        "--values",
        "-",
    ]);
    install.arg(unpack_older_chart(files.path())?);
    clients::run(
        install,
        image_values(&publish_older_image()?)?.to_string().as_bytes(),
    )?;
    first_record(namespace)?;
    release.start_clients()?;
    under_load(release, "", |before| {
        // With --reuse-values, the new chart does not get its own defaults.
        let line = format!("upgrade --reuse-values --namespace {} millrace", namespace.0);
        chart::helm(&line, &image_values(&release.kube.image)?)?;
        release.wait_for_rollout()?;
        let after = replaced(release, before)?;
        ensure!(
            after.iter().all(|pod| pod.image == release.kube.image),
            "{after:?}"
        );
        Ok(format!("{} pods replaced", after.len()))
    })
}

fn image_values(image: &str) -> Result<Value> {
    let (repository, tag) = image.rsplit_once(':').context("a tag")?;
    Ok(json!({ "image": { "repository": repository, "tag": tag } }))
}

fn unpack_older_chart(dir: &Path) -> Result<PathBuf> {
    let mut archive = Command::new("git");
    archive.current_dir(workspace());
    archive.args(["archive", COMMIT, "deploy/kubernetes/chart"]);
    let mut unpack = Command::new("tar");
    unpack.arg("-xC").arg(dir);
    clients::run(unpack, &clients::run(archive, &[])?)?;
    Ok(dir.join("deploy/kubernetes/chart"))
}

/// The folder of a release has only its nodes, so the image gets the current CLI.
fn publish_older_image() -> Result<String> {
    let dir = std::env::var_os("MILLRACE_ACCEPTANCE_TAGGED").map(PathBuf::from);
    let dir = dir.context("MILLRACE_ACCEPTANCE_TAGGED is needed: see tests/README.md")?;
    let programs = [
        binary("millrace")?,
        dir.join("millrace-broker"),
        dir.join("millrace-controller"),
    ];
    publish_image("older", &programs)
}

/// Reads one partition with the `client.rack` of each broker. Two of the three brokers are followers.
fn read_in_every_zone(release: &Release) -> Result<String> {
    let brokers = &release.wait_until_ready()?[..3];
    release.millrace(&format!("topic create {TOPIC} --partitions 1"))?;
    let produce = format!("exec -i millrace-broker-0 -- millrace produce {TOPIC}");
    release
        .namespace
        .kubectl_with_input(&produce, "record\n".repeat(RECORDS))?;
    let (client, namespace) = (release.client_on(|_| true)?, &release.namespace.0);
    let mut lines = Vec::new();
    for (id, rack) in release.racks()?.iter().enumerate() {
        let before = bytes_sent(release, brokers)?;
        release.clients.kubectl(&format!(
            "{client} read-in-rack millrace.{namespace}.svc:9092 {TOPIC} {rack} {RECORDS}"
        ))?;
        let after = bytes_sent(release, brokers)?;
        let sent: Vec<f64> = after
            .iter()
            .zip(before)
            .map(|(after, before)| after - before)
            .collect();
        let line = format!("with client.rack={rack}, the brokers sent {sent:?} bytes");
        let is_expected = |(sender, bytes): (usize, &f64)| (*bytes > 0.0) == (sender == id);
        ensure!(sent.iter().enumerate().all(is_expected), "{line}");
        lines.push(line);
    }
    Ok(lines.join("\n"))
}

/// Returns the bytes of the topic that each broker has sent to consumers.
fn bytes_sent(release: &Release, brokers: &[Pod]) -> Result<Vec<f64>> {
    let series = format!("kafka_server_brokertopicmetrics_bytesout_total{{topic=\"{TOPIC}\"}}");
    // A broker that has sent nothing may lack the series.
    let read = |pod| Ok(http_probe::value(&release.http_get(pod, "metrics")?, &series).unwrap_or(0.0));
    brokers.iter().map(read).collect()
}
