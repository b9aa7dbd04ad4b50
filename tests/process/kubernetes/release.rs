//! A default Millrace installation, as the manual describes it, and a second namespace with a client on each node.
#![cfg(feature = "nightly")]

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use harness::http_probe;
use harness::tools::chart;
use serde_json::{Value, json};

use super::in_pod;
use super::kube_cluster::{KubeCluster, Namespace, should_keep, until};

const NAME: &str = "millrace-test";
/// The `kubectl` selector for controller and broker pods.
pub const NODES: &str = "pods -l apps.kubernetes.io/pod-index";

/// Three brokers and their controllers.
pub struct Release {
    /// The namespace of the nodes.
    pub namespace: Namespace,
    /// The namespace of the clients.
    pub clients: Namespace,
    pub kube: KubeCluster,
}

/// A pod's status in Kubernetes.
#[derive(Clone, Debug, PartialEq)]
pub struct Pod {
    pub name: String,
    pub uid: String,
    pub node: String,
    pub address: String,
    pub image: String,
    pub is_ready: bool,
    pub restarts: u64,
}

/// The pods that `what` selects, by name.
pub fn pods(namespace: &Namespace, what: &str) -> Result<Vec<Pod>> {
    let read = |pod: &Value| {
        let text = |path| {
            pod.pointer(path)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
        Pod {
            name: text("/metadata/name"),
            uid: text("/metadata/uid"),
            node: text("/spec/nodeName"),
            address: text("/status/podIP"),
            image: text("/spec/containers/0/image"),
            is_ready: text("/metadata/deletionTimestamp").is_empty()
                && conditions.any(|one| one["type"] == "Ready" && one["status"] == "True"),
            restarts: pod["status"]["containerStatuses"][0]["restartCount"]
                .as_u64()
                .unwrap_or_default(),
        }
    };
    Ok(namespace.get(what)?["items"]
        .as_array()
        .context("a list")?
        .iter()
        .map(read)
        .collect())
}

/// Returns the node pods if the desired number exists and all are ready.
pub fn all_ready(namespace: &Namespace) -> Result<Vec<Pod>> {
    let expected = namespace.kubectl("get statefulsets -o jsonpath={.items[*].spec.replicas}")?;
    let expected: usize = expected
        .split(' ')
        .map(str::parse::<usize>)
        .sum::<Result<_, _>>()?;
    let all = pods(namespace, NODES)?;
    let late: Vec<_> = all
        .iter()
        .filter(|pod| !pod.is_ready)
        .map(|pod| &pod.name)
        .collect();
    ensure!(
        all.len() == expected && late.is_empty(),
        "of {} not {late:?}",
        all.len()
    );
    Ok(all)
}

/// Runs the manual's commands from installation to the first acknowledged record.
pub fn first_record(namespace: &Namespace) -> Result<()> {
    namespace.kubectl("rollout status statefulset/millrace-broker --timeout=240s")?;
    namespace.kubectl("exec millrace-broker-0 -- millrace topic create orders --partitions 12")?;
    namespace
        .kubectl_with_input("exec -i millrace-broker-0 -- millrace produce orders", "hello\n")
        .map(drop)
}

impl Release {
    /// Creates the namespaces without installing anything.
    pub fn create_namespaces(kube: &KubeCluster) -> Result<Release> {
        Ok(Release {
            clients: Namespace::create(&format!("{NAME}-clients"))?,
            namespace: Namespace::create(NAME)?,
            kube: kube.clone(),
        })
    }

    /// Installs a release and produces the first record.
    pub fn install(kube: &KubeCluster, controllers: u32) -> Result<(Release, String)> {
        let overlay = overlay(kube, controllers)?;
        let (started, release) = (Instant::now(), Release::create_namespaces(kube)?);
        release
            .namespace
            .kubectl(&format!("apply -k {}", overlay.path().display()))?;
        first_record(&release.namespace)?;
        let elapsed = started.elapsed().as_secs_f64();
        release.start_clients()?;
        let racks = release.racks()?;
        Ok((
            release,
            format!("acknowledged {elapsed:.1} s after `kubectl create namespace`; racks {racks:?}"),
        ))
    }

    /// Returns each broker's rack, which must be the zone of its node.
    pub fn racks(&self) -> Result<Vec<String>> {
        let status: Value = self.millrace("status --json")?.parse()?;
        let rack = |(id, pod): (usize, &Pod)| {
            let node = self.namespace.get(&format!("node {}", pod.node))?;
            let (rack, zone) = (
                &status["brokers"][id]["rack"],
                &node["metadata"]["labels"]["topology.kubernetes.io/zone"],
            );
            ensure!(rack == zone, "broker {id} is in {zone}, and its rack is {rack}");
            Ok(rack.as_str().unwrap_or("none").to_owned())
        };
        self.wait_until_ready()?
            .iter()
            .take(3)
            .enumerate()
            .map(rack)
            .collect()
    }

    /// Starts the client pods. They run as the nodes' user in the host PID namespace, so that they can kill a node.
    pub fn start_clients(&self) -> Result<()> {
        let mut data = self.namespace.get("secret millrace-admin")?["data"].take();
        data["ca.crt"] = self.namespace.get("secret millrace-trust")?["data"]["ca.crt"].take();
        let (metadata, labels) = (json!({ "name": "client" }), json!({ "app": "client" }));
        let pod = json!({
            "hostPID": true,
            "containers": [{
                "name": "client",
                "image": self.kube.tools_image,
                "command": ["acceptance", in_pod::NAME, "stay"],
                // Without a request, the client gets almost no CPU on a busy worker node.
                "resources": { "requests": { "cpu": "500m" } },
                "volumeMounts": [{ "name": "login", "mountPath": in_pod::CREDENTIALS_DIR }],
            }],
            "volumes": [{ "name": "login", "secret": { "secretName": "client" } }],
        });
        let spec = json!({ "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } });
        for object in [
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data }),
            json!({ "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec }),
        ] {
            self.clients.kubectl_with_input("create -f -", object)?;
        }
        self.clients
            .kubectl("rollout status daemonset/client --timeout=240s")
            .map(drop)
    }

    /// Returns the `kubectl` prefix that runs a command in the client pod on a chosen node.
    pub fn client_on(&self, is_chosen: impl Fn(&str) -> bool) -> Result<String> {
        until("a client", || {
            let mut all = pods(&self.clients, "pods")?.into_iter();
            let chosen = all
                .find(|pod| pod.is_ready && is_chosen(&pod.node))
                .context("none is ready there")?;
            Ok(format!("exec -i {} -- acceptance {}", chosen.name, in_pod::NAME))
        })
    }

    /// Runs `millrace` in a pod.
    pub fn millrace(&self, line: &str) -> Result<String> {
        self.namespace.kubectl(&format!(
            "exec statefulset/millrace-controller -- millrace {line}"
        ))
    }

    /// Waits until all pods are ready and returns brokers, then controllers. Also probes each pod, because Kubernetes
    /// notices a node outage late.
    pub fn wait_until_ready(&self) -> Result<Vec<Pod>> {
        until("all pods are ready", || {
            let all = all_ready(&self.namespace)?;
            all.iter()
                .try_for_each(|pod| self.http_get(pod, "readyz").map(drop))?;
            Ok(all)
        })
    }

    /// Waits until both StatefulSets have finished their rollout.
    pub fn wait_for_rollout(&self) -> Result<()> {
        self.namespace
            .kubectl("rollout status statefulset --timeout=240s")
            .map(drop)
    }

    /// Sends an HTTP GET to a pod.
    pub fn http_get(&self, pod: &Pod, path: &str) -> Result<String> {
        self.namespace.kubectl(&format!(
            "get --request-timeout=5s --raw /api/v1/namespaces/{NAME}/pods/{}:9404/proxy/{path}",
            pod.name
        ))
    }

    /// The active controller, and the others.
    pub fn active(&self) -> Result<(Pod, Vec<Pod>)> {
        let mut controllers = self.wait_until_ready()?.split_off(3);
        let is_active = |pod: &Pod| {
            anyhow::Ok(http_probe::value(&self.http_get(pod, "metrics")?, in_pod::ACTIVE)? == 1.0)
        };
        let at = until("an active controller", || {
            controllers
                .iter()
                .position(|pod| is_active(pod).unwrap_or(false))
                .context("none")
        })?;
        Ok((controllers.remove(at), controllers))
    }

    /// Requests an eviction, as a drain does.
    pub fn evict(&self, pod: &str) -> Result<()> {
        let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": pod } });
        let line = format!("create --raw /api/v1/namespaces/{NAME}/pods/{pod}/eviction -f -");
        self.namespace.kubectl_with_input(&line, eviction).map(drop)
    }

    /// Patches the main container of a workload and waits for the rollout.
    pub fn patch(&self, workload: &str, changes: &[(&str, &str)]) -> Result<()> {
        let replace = |(path, value): &(&str, &str)| json!({ "op": "replace", "path": format!("/spec/template/spec/containers/0/{path}"), "value": value });
        let patch: Value = changes.iter().map(replace).collect();
        self.namespace
            .kubectl(&format!("patch {workload} --type=json -p {patch}"))?;
        self.wait_for_rollout()
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        if !should_keep() {
            // Any leftover role binds no account.
            let _ = self
                .namespace
                .kubectl(&format!("delete clusterrole,clusterrolebinding {NAME}"));
        }
    }
}

/// Builds an overlay of the plain manifests with the suite's image, and with names that do not collide with an existing
/// Millrace.
fn overlay(kube: &KubeCluster, controllers: u32) -> Result<tempfile::TempDir> {
    let dir = tempfile::tempdir()?;
    fs::write(
        dir.path().join("plain.yaml"),
        chart::kustomize(&chart::path("plain"))?,
    )?;
    let (repository, tag) = kube.image.rsplit_once(':').context("a tag")?;
    let rename = json!([{ "op": "replace", "path": "/metadata/name", "value": NAME }]);
    let kustomization = json!({
        "resources": ["plain.yaml"],
        "namespace": NAME,
        "replicas": [{ "name": "millrace-controller", "count": controllers }],
        "images": [{ "name": "localhost/millrace", "newName": repository, "newTag": tag }],
        "patches": [{ "target": { "kind": "ClusterRole.*" }, "patch": rename.to_string() }],
    });
    fs::write(dir.path().join("kustomization.yaml"), kustomization.to_string())?;
    Ok(dir)
}
