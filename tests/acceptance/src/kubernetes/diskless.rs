//! Scales brokers without volumes with Helm under load. The bucket is a MinIO pod in the clients' namespace.

use std::time::Instant;

use anyhow::{Result, ensure};
use interop::chart;
use interop::minio;
use serde_json::{Value, json};
use tests::http_probe;
use tests::tiered::{ACCESS_KEY_ID, BUCKET, SECRET_ACCESS_KEY};

use super::helm;
use super::kube_cluster::{KubeCluster, publish_image, until};
use super::pod_client::under_load;
use super::release::{Release, pods};

const LEADERS: &str = "kafka_server_replicamanager_leadercount";
const TRAFFIC: &str = "kafka_server_brokertopicmetrics";

/// Scales from 3 brokers to 6 and then to 2.
pub fn scaled(kube: &KubeCluster) -> Result<String> {
    let release = Release::create_namespaces(kube)?;
    let summary = install(&release).and_then(|first| {
        under_load(&release, "", |_| {
            let steps = [scale(&release, 6)?, scale(&release, 2)?];
            Ok(format!("{first}; 3 brokers, then {}", steps.join(", then ")))
        })
    });
    helm::uninstall(&release.namespace);
    summary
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
    let (image, _) = publish_image("minio", &[minio::program()?])?;
    let environment = minio::ENVIRONMENT.iter().chain(&[("HOME", "/data")]);
    let spec = json!({
        "containers": [{
            "name": "minio",
            "image": image,
            "command": ["minio", "server", "--quiet", "--address", ":9000", "/data/buckets"],
            "env": environment.map(|(name, value)| json!({ "name": name, "value": value })).collect::<Value>(),
            "readinessProbe": { "httpGet": { "port": 9000, "path": "/minio/health/cluster" }, "periodSeconds": 1 },
            "volumeMounts": [
                { "name": "data", "mountPath": "/data" },
                // Kubernetes creates this folder, which MinIO then serves as a bucket.
                { "name": "data", "mountPath": "/bucket", "subPath": format!("buckets/{BUCKET}") },
            ],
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
    Ok(format!("http://{address}:9000"))
}

/// Scales the brokers, and checks that the leaders spread by themselves and that no broker replicates a byte.
fn scale(release: &Release, brokers: usize) -> Result<String> {
    let started = Instant::now();
    helm::scale(&release.namespace, [3, brokers])?;
    let seconds = started.elapsed().as_secs();
    let leaders = until("every broker leads its share and takes writes", || {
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
    })?;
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

fn broker_metric(release: &Release, series: &str) -> Result<Vec<f64>> {
    let all = pods(&release.namespace, "pods")?;
    let brokers = all.iter().filter(|pod| pod.name.starts_with("millrace-broker-"));
    brokers
        .map(|pod| http_probe::value(&release.http_get(pod, "metrics")?, series))
        .collect()
}
