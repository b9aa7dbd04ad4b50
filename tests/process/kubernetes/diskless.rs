//! Scales brokers without volumes with Helm under load. The bucket is a MinIO pod in the clients' namespace, with
//! delays like S3's.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use harness::binaries::programs;
use harness::http_probe;
use harness::tiered::{ACCESS_KEY_ID, BUCKET, SECRET_ACCESS_KEY};
use harness::tools::{chart, minio};
use serde_json::{Value, json};

use super::helm;
use super::in_pod::{self, SLOW_STORE_PORT, STORE_PORT};
use super::kube_cluster::{KubeCluster, publish_image, until};
use super::pod_client::PodClient;
use super::release::{Release, pods};
use crate::diskless::scaling::SLOWEST_ACK;
use crate::measurement::Measurement;

const LEADERS: &str = "kafka_server_replicamanager_leadercount";
const TRAFFIC: &str = "kafka_server_brokertopicmetrics";

/// Scales from 3 brokers to 6 and then to 2, and restarts those, three times.
pub fn scaled(kube: &KubeCluster) -> Result<Measurement> {
    // The programs are those of the release that is being measured.
    let mut kube = kube.clone();
    kube.image = publish_image("diskless", &programs()?)?;
    Measurement::median_of(3, || scale_and_restart(&kube))
}

fn scale_and_restart(kube: &KubeCluster) -> Result<Measurement> {
    let release = Release::create_namespaces(kube)?;
    let measured = install(&release).and_then(|first| {
        release.wait_until_ready()?;
        let client = PodClient::start(&release, "latency", "")?;
        let steps = [scale(&release, 6)?, scale(&release, 2)?];
        release
            .namespace
            .kubectl("rollout restart statefulset/millrace-broker")?;
        release.wait_for_rollout()?;
        let leaders = wait_for_shares(&release, 2)?;
        let steps = format!(
            "{first}; 3 brokers, then {}; after their restart {leaders:?}",
            steps.join(", then ")
        );
        let verdict = client.verdict().with_context(|| steps.clone())?;
        let (seconds, verdict) = verdict.split_once(' ').context("the client printed no latency")?;
        Measurement::new(format!("{steps}\n{verdict}")).with_wait(SLOWEST_ACK, seconds.parse()?)
    });
    helm::uninstall(&release.namespace);
    measured
}

fn install(release: &Release) -> Result<String> {
    let credentials =
        json!({ "AWS_ACCESS_KEY_ID": ACCESS_KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET_ACCESS_KEY });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "bucket" }, "stringData": credentials });
    release.namespace.kubectl_with_input("create -f -", secret)?;
    let mut values = chart::values("diskless.yaml")?;
    values["tieredStorage"] = json!({
        "url": format!("s3://{BUCKET}"),
        "endpoint": start_minio(release)?,
        "credentials": "static",
        "existingSecret": "bucket",
    });
    // Six brokers must fit on three small worker nodes.
    values["placement"] = json!({ "onePerMachine": false });
    values["broker"]["resources"]["requests"]["cpu"] = json!("100m");
    let first = helm::install(&release.namespace, &release.kube, values)?;
    let claims = release.namespace.kubectl("get pvc -o name")?;
    ensure!(!claims.contains("broker"), "brokers claim volumes: {claims}");
    release.start_clients()?;
    Ok(first)
}

/// Returns the endpoint of the server.
fn start_minio(release: &Release) -> Result<String> {
    let image = publish_image("minio", &[minio::program()?])?;
    let environment = minio::ENVIRONMENT.iter().chain(&[("HOME", "/data")]);
    let spec = json!({
        "containers": [{
            "name": "minio",
            "image": image,
            "command": ["minio", "server", "--quiet", "--address", format!(":{STORE_PORT}"), "/data/buckets"],
            "env": environment.map(|(name, value)| json!({ "name": name, "value": value })).collect::<Value>(),
            "readinessProbe": { "httpGet": { "port": STORE_PORT, "path": "/minio/health/cluster" }, "periodSeconds": 1 },
            "volumeMounts": [
                { "name": "data", "mountPath": "/data" },
                // Kubernetes creates this folder, which MinIO then serves as a bucket.
                { "name": "data", "mountPath": "/bucket", "subPath": format!("buckets/{BUCKET}") },
            ],
            "resources": { "requests": { "cpu": "200m" } },
        }, {
            "name": "delays",
            "image": release.kube.tools_image,
            "command": ["acceptance", in_pod::NAME, "slow-store"],
            "resources": { "requests": { "cpu": "200m" } },
        }],
        "volumes": [{ "name": "data", "emptyDir": {} }],
    });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "minio" }, "spec": spec });
    release.clients.kubectl_with_input("create -f -", pod)?;
    release
        .clients
        .kubectl("wait pod/minio --for=condition=Ready --timeout=240s")?;
    let address = release
        .clients
        .kubectl("get pod minio -o jsonpath={.status.podIP}")?;
    Ok(format!("http://{address}:{SLOW_STORE_PORT}"))
}

/// Scales the brokers, and checks that the leaders spread by themselves and that no broker replicates a byte.
fn scale(release: &Release, brokers: usize) -> Result<String> {
    let started = Instant::now();
    helm::scale(&release.namespace, [3, brokers])?;
    let seconds = started.elapsed().as_secs();
    let leaders = wait_for_shares(release, brokers)?;
    for direction in ["in", "out"] {
        let replicated = broker_metric(release, &format!("{TRAFFIC}_replicationbytes{direction}_total"))?;
        ensure!(
            replicated.iter().all(|bytes| *bytes == 0.0),
            "they replicated {replicated:?} bytes"
        );
    }
    Ok(format!(
        "{brokers} in {seconds} s, which lead {leaders:?} partitions and have replicated 0 bytes"
    ))
}

fn wait_for_shares(release: &Release, brokers: usize) -> Result<Vec<f64>> {
    until("every broker leads its share and takes writes", || {
        let (leaders, written) = (
            broker_metric(release, LEADERS)?,
            broker_metric(release, &format!("{TRAFFIC}_bytesin_total"))?,
        );
        let share = leaders.iter().sum::<f64>() / brokers as f64;
        ensure!(
            leaders.len() == brokers && leaders.iter().all(|count| (count - share).abs() < 1.0),
            "they lead {leaders:?}"
        );
        ensure!(!written.contains(&0.0), "they took {written:?} bytes");
        Ok(leaders)
    })
}

fn broker_metric(release: &Release, series: &str) -> Result<Vec<f64>> {
    let all = pods(&release.namespace, "pods")?;
    let brokers = all.iter().filter(|pod| pod.name.starts_with("millrace-broker-"));
    brokers
        .map(|pod| http_probe::value(&release.http_get(pod, "metrics")?, series))
        .collect()
}
