//! Renders the chart and the plain manifests with their users' tools. Nothing here contacts a cluster.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use serde_json::Value;

use super::conformance;
use super::declared::Tool;
use crate::binaries::workspace;
use crate::{apache_kafka, clients};

/// Keeps parallel tests from installing tools at the same time.
static INSTALLING: Mutex<()> = Mutex::new(());

/// Returns a path under `deploy/kubernetes`.
pub fn path(name: &str) -> PathBuf {
    workspace().join("deploy/kubernetes").join(name)
}

/// `helm` or `kubectl`: the system's, or conda-forge's in the cache if the system has none.
pub fn tool(name: &str) -> Result<Command> {
    Tool::Helm.assert_declared();
    let _guard = INSTALLING.lock();
    let home = apache_kafka::cache()?.join("kubernetes");
    let dirs = std::env::var_os("PATH").unwrap_or_default();
    let system = std::env::split_paths(&dirs).find(|dir| dir.join(name).exists());
    let program = system.unwrap_or_else(|| home.join("bin")).join(name);
    if !program.exists() {
        let mut install = Command::new("micromamba");
        install
            .args(["create", "-yq", "-c", "conda-forge", "-p"])
            .arg(&home);
        install.args(["kubernetes-helm=4.2", "kubernetes-client=1.34"]);
        clients::run(install, &[]).context("Helm and kubectl are needed, or micromamba to fetch them")?;
    }
    Ok(Command::new(program))
}

/// Runs `tests/harness/tools/manifests.py` on YAML.
pub fn run_checker(verb: &str, yaml: &[u8]) -> Result<Vec<u8>> {
    let python = {
        let _guard = INSTALLING.lock();
        conformance::python_with("kubernetes-validate", "kubernetes_validate")?
    };
    let mut command = Command::new(python);
    command
        .arg(workspace().join("tests/harness/tools/manifests.py"))
        .arg(verb);
    clients::run(command, yaml)
}

/// The documents of YAML, by kind and name.
pub fn objects(yaml: &[u8]) -> Result<Vec<Value>> {
    let mut objects: Vec<Value> = serde_json::from_slice(&run_checker("json", yaml)?)?;
    ensure!(!objects.is_empty(), "there is nothing");
    objects.sort_by_key(|object| format!("{} {}", object["kind"], object["metadata"]["name"]));
    Ok(objects)
}

/// Runs Helm on the chart with these values over the defaults.
pub fn helm(args: &str, values: &Value) -> Result<Vec<u8>> {
    let mut command = tool("helm")?;
    command
        .args(args.split(' '))
        .arg(path("chart"))
        .args(["--values", "-"]);
    clients::run(command, values.to_string().as_bytes())
}

/// Renders the release `millrace` in the namespace `millrace`.
pub fn render(values: &Value) -> Result<Vec<u8>> {
    helm("template --skip-tests --namespace millrace millrace", values)
}

/// Returns the manifests that `kubectl apply -k` would apply.
pub fn kustomize(dir: &Path) -> Result<Vec<u8>> {
    let mut command = tool("kubectl")?;
    command.arg("kustomize").arg(dir);
    clients::run(command, &[])
}

/// Reads a values file of the chart.
pub fn values(name: &str) -> Result<Value> {
    Ok(objects(&std::fs::read(path("chart").join(name))?)?.remove(0))
}
