//! Installs, scales and removes the Helm release `millrace` in a namespace.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Context, Result};
use harness::tools::chart;
use serde_json::{Value, json};

use super::kube_cluster::{KubeCluster, Namespace, should_keep};
use super::release::first_record;
use super::scaling::wait_for_size;

/// Installs the chart and produces the first record.
pub fn install(namespace: &Namespace, kube: &KubeCluster, mut values: Value) -> Result<String> {
    let (repository, tag) = kube.image.rsplit_once(':').context("a tag")?;
    values["image"] = json!({ "repository": repository, "tag": tag });
    let started = Instant::now();
    chart::helm(&format!("install --namespace {} millrace", namespace.0), &values)?;
    first_record(namespace)?;
    Ok(format!(
        "first record after {:.1} s",
        started.elapsed().as_secs_f64()
    ))
}

/// Changes the numbers of controllers and brokers, and waits until the cluster is healthy at that size.
pub fn scale(namespace: &Namespace, [controllers, brokers]: [usize; 2]) -> Result<()> {
    let values = json!({ "controller": { "replicas": controllers }, "broker": { "replicas": brokers } });
    chart::helm(
        &format!("upgrade --reuse-values --namespace {} millrace", namespace.0),
        &values,
    )?;
    namespace.kubectl("rollout status statefulset --timeout=240s")?;
    wait_for_size(namespace, [controllers, brokers])
}

/// Removes the cluster-scoped resources of the release. There are none if the install failed.
pub fn uninstall(namespace: &Namespace) {
    if let (false, Ok(mut helm)) = (should_keep(), chart::tool("helm")) {
        let _ = helm
            .args(["uninstall", "millrace", "--namespace", &namespace.0])
            .output();
    }
}
