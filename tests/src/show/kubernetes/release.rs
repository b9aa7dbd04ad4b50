//! Millrace with its defaults, installed as the manual says, and beside it a namespace with a client on each machine.

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::in_pod;
use super::site::{Namespace, Site, is_kept, until};
use crate::{chart, watch};

const NAME: &str = "millrace-show";
/// The words for `kubectl` that select controllers and brokers.
pub const NODES: &str = "pods -l apps.kubernetes.io/pod-index";

/// Three brokers and their controllers.
pub struct Release {
    /// Where they are.
    pub home: Namespace,
    /// Where their clients are.
    pub clients: Namespace,
    /// The cluster around both.
    pub site: Site,
}

/// What Kubernetes says of a pod.
#[derive(Clone, Debug, PartialEq)]
pub struct Pod {
    pub name: String,
    pub uid: String,
    pub machine: String,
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
            machine: text("/spec/nodeName"),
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

/// The pods of the nodes, if they are as many as are wanted, and ready.
pub fn all_ready(home: &Namespace) -> Result<Vec<Pod>> {
    let wanted = home.kubectl("get statefulsets -o jsonpath={.items[*].spec.replicas}")?;
    let wanted: usize = wanted.split(' ').map(str::parse::<usize>).sum::<Result<_, _>>()?;
    let all = pods(home, NODES)?;
    let late: Vec<_> = all
        .iter()
        .filter(|pod| !pod.is_ready)
        .map(|pod| &pod.name)
        .collect();
    ensure!(
        all.len() == wanted && late.is_empty(),
        "of {} not {late:?}",
        all.len()
    );
    Ok(all)
}

/// The manual's commands from an install to a record that is acknowledged.
pub fn first_record(home: &Namespace) -> Result<()> {
    home.kubectl("rollout status statefulset/millrace-broker --timeout=240s")?;
    home.kubectl("exec millrace-broker-0 -- millrace topic create orders --partitions 12")?;
    home.give("exec -i millrace-broker-0 -- millrace produce orders", "hello\n")
        .map(drop)
}

impl Release {
    /// From nothing to the first acknowledged record.
    pub fn by_the_manual(site: &Site, controllers: u32) -> Result<(Release, String)> {
        let overlay = overlay(site, controllers)?;
        let (clients, began) = (Namespace::create(&format!("{NAME}-clients"))?, Instant::now());
        let release = Release {
            home: Namespace::create(NAME)?,
            clients,
            site: site.clone(),
        };
        release
            .home
            .kubectl(&format!("apply -k {}", overlay.path().display()))?;
        first_record(&release.home)?;
        let took = began.elapsed().as_secs_f64();
        release.start_clients()?;
        let racks = release.racks()?;
        Ok((
            release,
            format!("acknowledged {took:.1} s after `kubectl create namespace`; racks {racks:?}"),
        ))
    }

    /// The rack of each broker, which must be the zone of its machine.
    fn racks(&self) -> Result<Vec<String>> {
        let status: Value = self.millrace("status --json")?.parse()?;
        let rack = |(id, pod): (usize, &Pod)| {
            let machine = self.home.get(&format!("node {}", pod.machine))?;
            let (rack, zone) = (
                &status["brokers"][id]["rack"],
                &machine["metadata"]["labels"]["topology.kubernetes.io/zone"],
            );
            ensure!(rack == zone, "broker {id} is in {zone}, and its rack is {rack}");
            Ok(rack.as_str().unwrap_or("none").to_owned())
        };
        self.settled()?.iter().take(3).enumerate().map(rack).collect()
    }

    /// They run as the nodes' user and see the machine's processes, so that they can kill a node.
    fn start_clients(&self) -> Result<()> {
        let mut data = self.home.get("secret millrace-admin")?["data"].take();
        data["ca.crt"] = self.home.get("secret millrace-trust")?["data"]["ca.crt"].take();
        let (metadata, labels) = (json!({ "name": "client" }), json!({ "app": "client" }));
        let pod = json!({
            "hostPID": true,
            "containers": [{
                "name": "client",
                "image": self.site.tools_image,
                "command": ["show", in_pod::NAME, "stay"],
                "volumeMounts": [{ "name": "login", "mountPath": in_pod::LOGIN }],
            }],
            "volumes": [{ "name": "login", "secret": { "secretName": "client" } }],
        });
        let spec = json!({ "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } });
        for object in [
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data }),
            json!({ "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec }),
        ] {
            self.clients.give("create -f -", object)?;
        }
        self.clients
            .kubectl("rollout status daemonset/client --timeout=240s")
            .map(drop)
    }

    /// How the words for `kubectl` begin that run something in the client on a machine.
    pub fn client_on(&self, is_chosen: impl Fn(&str) -> bool) -> Result<String> {
        until("a client", || {
            let mut all = pods(&self.clients, "pods")?.into_iter();
            let chosen = all
                .find(|pod| pod.is_ready && is_chosen(&pod.machine))
                .context("none is ready there")?;
            Ok(format!("exec -i {} -- show {}", chosen.name, in_pod::NAME))
        })
    }

    /// Runs `millrace` in a pod.
    pub fn millrace(&self, line: &str) -> Result<String> {
        self.home.kubectl(&format!(
            "exec statefulset/millrace-controller -- millrace {line}"
        ))
    }

    /// Brokers, then controllers, once all are ready: to Kubernetes, which hears late of a machine that was away, and by their
    /// own word.
    pub fn settled(&self) -> Result<Vec<Pod>> {
        until("all pods are ready", || {
            let all = all_ready(&self.home)?;
            all.iter().try_for_each(|pod| self.ask(pod, "readyz").map(drop))?;
            Ok(all)
        })
    }

    /// Waits until both StatefulSets have replaced what they are to.
    pub fn rolled(&self) -> Result<()> {
        self.home
            .kubectl("rollout status statefulset --timeout=240s")
            .map(drop)
    }

    /// What a node answers by HTTP.
    pub fn ask(&self, pod: &Pod, path: &str) -> Result<String> {
        self.home.kubectl(&format!(
            "get --request-timeout=5s --raw /api/v1/namespaces/{NAME}/pods/{}:9404/proxy/{path}",
            pod.name
        ))
    }

    /// The active controller, and the others.
    pub fn active(&self) -> Result<(Pod, Vec<Pod>)> {
        let mut controllers = self.settled()?.split_off(3);
        let is_active =
            |pod: &Pod| anyhow::Ok(watch::value(&self.ask(pod, "metrics")?, in_pod::ACTIVE)? == 1.0);
        let at = until("an active controller", || {
            controllers
                .iter()
                .position(|pod| is_active(pod).unwrap_or(false))
                .context("none")
        })?;
        Ok((controllers.remove(at), controllers))
    }

    /// Asks for an eviction, as a drain does.
    pub fn evict(&self, pod: &str) -> Result<()> {
        let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": pod } });
        let line = format!("create --raw /api/v1/namespaces/{NAME}/pods/{pod}/eviction -f -");
        self.home.give(&line, eviction).map(drop)
    }

    /// Replaces something of the main container of a workload.
    pub fn change(&self, workload: &str, changes: &[(&str, &str)]) -> Result<()> {
        let replace = |(path, value): &(&str, &str)| json!({ "op": "replace", "path": format!("/spec/template/spec/containers/0/{path}"), "value": value });
        let patch: Value = changes.iter().map(replace).collect();
        self.home
            .kubectl(&format!("patch {workload} --type=json -p {patch}"))?;
        self.rolled()
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        if !is_kept() {
            // What is left of them binds nobody.
            let _ = self
                .home
                .kubectl(&format!("delete clusterrole,clusterrolebinding {NAME}"));
        }
    }
}

/// The plain manifests with the show's image, and with names that take nothing from a Millrace that is there.
fn overlay(site: &Site, controllers: u32) -> Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    fs::write(
        folder.path().join("plain.yaml"),
        chart::kustomized(&chart::path("plain"))?,
    )?;
    let (repository, tag) = site.image.rsplit_once(':').context("a tag")?;
    let rename = json!([{ "op": "replace", "path": "/metadata/name", "value": NAME }]);
    let kustomization = json!({
        "resources": ["plain.yaml"],
        "namespace": NAME,
        "replicas": [{ "name": "millrace-controller", "count": controllers }],
        "images": [{ "name": "localhost/millrace", "newName": repository, "newTag": tag }],
        "patches": [{ "target": { "kind": "ClusterRole.*" }, "patch": rename.to_string() }],
    });
    fs::write(
        folder.path().join("kustomization.yaml"),
        kustomization.to_string(),
    )?;
    Ok(folder)
}
