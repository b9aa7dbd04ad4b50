//! Scheduled metadata backups, and the restore from their volume that the manual describes.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::tools::chart;
use serde_json::{Value, json};

use super::kube_cluster::{KubeCluster, Namespace, until};
use super::release::pods;
use super::variants::HelmRelease;

/// Keeps two of at least three backups, loses the controller's volume, fails a backup, and restores the newest one.
pub fn scheduled(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("backups")?;
    let mut values = chart::values("laptop.yaml")?;
    values["backup"] =
        json!({ "enabled": true, "schedule": "* * * * *", "timeZone": "Europe/Berlin", "keep": 2 });
    release.install(kube, values)?;
    let namespace = &release.namespace;
    let succeeded = || anyhow::Ok(pods(namespace, "pods --field-selector=status.phase=Succeeded")?.len());
    // The newest backup must be one that began after the topic was created.
    let wanted = (succeeded()? + 2).max(3);
    until("the schedule has run twice", || {
        ensure!(succeeded()? >= wanted);
        Ok(())
    })?;
    namespace.kubectl(r#"patch cronjob millrace-backup -p {"spec":{"suspend":true}}"#)?;
    until("no backup is running", || {
        ensure!(namespace.get("cronjob millrace-backup")?["status"]["active"].is_null());
        Ok(())
    })?;
    let kept = list(namespace, "list")?;
    ensure!(kept.len() == 2, "{kept:?}");

    namespace.kubectl("scale statefulset millrace-controller --replicas=0")?;
    namespace.kubectl("delete pvc data-millrace-controller-0 --timeout=240s")?;
    let (phase, log) = run(namespace, "failing", "backup /backups --keep=1 --timeout=2")?;
    ensure!(phase == "Failed", "a backup without a controller: {log}");
    ensure!(
        list(namespace, "list-again")? == kept,
        "a failed backup changed the volume"
    );

    namespace.kubectl("scale statefulset millrace-controller --replicas=1")?;
    let mut attempts = 0;
    until("the empty controller accepts the plan", || {
        attempts += 1;
        let (phase, log) = run(
            namespace,
            &format!("plan-{attempts}"),
            &format!("restore {}", kept[1]),
        )?;
        ensure!(phase == "Succeeded", "{log}");
        Ok(())
    })?;
    let (phase, log) = run(namespace, "restore", &format!("restore {} --execute", kept[1]))?;
    ensure!(phase == "Succeeded", "the restore: {log}");
    let consume = "exec millrace-broker-0 -- millrace consume orders --from-beginning --exit-at-end";
    ensure!(until("the broker serves", || namespace.kubectl(consume))? == "hello");
    Ok(format!(
        "2 of {wanted} backups are kept, also after a failed one; {} restores the cluster on an empty volume",
        kept[1]
    ))
}

/// Returns the paths of the backups, oldest first.
fn list(namespace: &Namespace, job: &str) -> Result<Vec<String>> {
    let (_, log) = run(namespace, job, "restore /backups")?;
    let words = log.split([' ', '\n', ':']);
    let mut paths: Vec<_> = words
        .filter(|word| word.starts_with("/backups/"))
        .map(str::to_owned)
        .collect();
    paths.sort();
    Ok(paths)
}

/// Runs `millrace metadata` once in a Job made from the CronJob. Returns the final phase of its pod, and the log.
fn run(namespace: &Namespace, name: &str, line: &str) -> Result<(String, String)> {
    let create = format!("create job {name} --from=cronjob/millrace-backup --dry-run=client -o json");
    let mut job: Value = namespace.kubectl(&create)?.parse()?;
    job["spec"]["backoffLimit"] = json!(0);
    job["spec"]["template"]["spec"]["containers"][0]["args"] = line.split(' ').collect();
    namespace.kubectl_with_input("create -f -", job)?;
    let phase = until("the Job ends", || {
        let phase = namespace.kubectl(&format!(
            "get pods -l job-name={name} -o jsonpath={{.items[0].status.phase}}"
        ))?;
        Some(phase)
            .filter(|phase| phase == "Succeeded" || phase == "Failed")
            .context("not yet")
    })?;
    Ok((phase, namespace.kubectl(&format!("logs job/{name} -c backup"))?))
}
