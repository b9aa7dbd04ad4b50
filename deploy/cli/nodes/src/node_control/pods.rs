//! Injects faults into the chart's pods. Deleting a pod always shuts it down gracefully, whatever the grace period, and
//! a container's first process cannot be killed or paused from inside. So a small agent pod runs on the same worker
//! node, sees its processes and sends the signal at an agreed time. Kubernetes restarts the killed container.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::retry::RETRY_BACKOFF;
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use metadata::restart::ClusterNode;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::target::FaultKind;
use crate::kubernetes::api::{InClusterClient, KubeApi as _};

const PODS: &str = "pods";
/// Time allowed for an agent pod to start. It uses the node's image, which is already present.
const AGENT_START_TIMEOUT_MS: i64 = 10_000;
/// If the drill dies, the agent resumes the node this long after the drill's limit.
const PAUSE_BEYOND_LIMIT: Duration = Duration::from_secs(30);
/// Caps the pause even if the drill has no limit.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The pods of one Helm release.
pub struct Pods {
    api: InClusterClient,
    /// The pod that runs this command.
    own_pod: String,
    names: BTreeMap<ClusterNode, String>,
    /// The agent pod of each faulted node.
    agents: BTreeMap<ClusterNode, String>,
    pause_max: Duration,
}

impl Pods {
    /// Derives each pod name from the first label of the node's host name.
    pub fn new(hosts: BTreeMap<ClusterNode, String>, limit: Duration) -> Result<Self, CliError> {
        let own_pod = host::env_var("POD");
        let own_pod = own_pod.ok_or_else(|| {
            CliError::usage(
                "--pods works only inside the drill pod, which the chart creates with drills=true",
            )
        })?;
        let name = |(node, host): (ClusterNode, String)| {
            (node, host.split('.').next().unwrap_or_default().to_owned())
        };
        Ok(Self {
            api: InClusterClient::from_env()?,
            own_pod,
            names: hosts.into_iter().map(name).collect(),
            agents: BTreeMap::new(),
            pause_max: limit.min(PAUSE_MAX) + PAUSE_BEYOND_LIMIT,
        })
    }

    async fn pod(&self, name: &str) -> Result<Value, CliError> {
        let pod = self.api.get(PODS, name).await?;
        pod.ok_or_else(|| CliError::Failed(format!("pod {name} not found in this namespace")))
    }

    /// Returns the name of the worker node that runs a node's pod.
    pub async fn worker_node(&self, node: ClusterNode) -> Result<String, CliError> {
        Ok(self.pod(&self.names[&node]).await?["spec"]["nodeName"]
            .as_str()
            .unwrap_or_default()
            .to_owned())
    }

    /// Starts the agent pods for a kill or pause, and waits until the agreed time.
    pub async fn prepare(&mut self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        if fault == FaultKind::Term {
            return Ok(());
        }
        let clock = OsClock::new();
        let own_pod = self.pod(&self.own_pod).await?;
        let at = clock.wall().0 + AGENT_START_TIMEOUT_MS;
        for node in nodes {
            let pause = (fault == FaultKind::Pause).then_some(self.pause_max);
            let agent = agent_manifest(&own_pod, &self.pod(&self.names[node]).await?, at, pause);
            self.agents.insert(
                *node,
                agent["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
            );
            self.api.write(PODS, &agent).await?;
        }
        let left = || Duration::from_millis((at - clock.wall().0).try_into().unwrap_or(0));
        for name in self.agents.values() {
            while self.pod(name).await?["status"]["phase"] != "Running" {
                if left() < 2 * RETRY_BACKOFF {
                    let state = self.pod(name).await?["status"]["containerStatuses"][0]["state"].to_string();
                    return Err(CliError::Failed(format!(
                        "the pod {name}, which sends the signal, did not start in time: {state}"
                    )));
                }
                sleep(RETRY_BACKOFF).await;
            }
        }
        sleep(left()).await;
        Ok(())
    }

    /// Waits for the agents' signal or, for a graceful shutdown, deletes the pods.
    pub async fn inject(&self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        if fault != FaultKind::Term {
            // The agent sends the signal now, by its own clock.
            sleep(RETRY_BACKOFF / 2).await;
            return Ok(());
        }
        let delete = async |node| {
            let name = &self.names[node];
            let old = self.pod(name).await?["metadata"]["uid"].take();
            self.api.delete(PODS, name).await?;
            while self
                .api
                .get(PODS, name)
                .await?
                .is_some_and(|pod| pod["metadata"]["uid"] == old)
            {
                sleep(RETRY_BACKOFF).await;
            }
            Ok::<_, CliError>(())
        };
        futures::future::try_join_all(nodes.iter().map(delete))
            .await
            .map(drop)
    }

    /// Deletes the node's agent pod, which resumes a paused node.
    pub async fn restore(&mut self, node: ClusterNode) -> Result<(), CliError> {
        if let Some(name) = self.agents.get(&node) {
            self.api.delete(PODS, name).await?;
        }
        self.agents.remove(&node);
        Ok(())
    }
}

/// The agent runs as the node's user, without capabilities or a service account. It is owned by the drill pod and
/// deleted with it.
fn agent_manifest(own_pod: &Value, pod: &Value, at_ms: i64, pause: Option<Duration>) -> Value {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let name = text(&pod["metadata"]["name"]);
    let spec = &pod["spec"];
    let container = &spec["containers"][0];
    let mut arguments = vec![
        format!("--namespace={}", text(&pod["metadata"]["namespace"])),
        format!("--pod={name}"),
        format!("--at={at_ms}"),
    ];
    arguments.extend(pause.map(|pause| format!("--pause={}", pause.as_secs())));
    let owner = json!({ "apiVersion": "v1", "kind": "Pod", "name": own_pod["metadata"]["name"], "uid": own_pod["metadata"]["uid"] });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": format!("drill-{at_ms}-{name}"), "ownerReferences": [owner] },
        "spec": {
            "nodeName": spec["nodeName"],
            "hostPID": true,
            "restartPolicy": "Never",
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "tolerations": spec["tolerations"],
            "securityContext": spec["securityContext"],
            "imagePullSecrets": spec["imagePullSecrets"],
            "containers": [{
                "name": "signal",
                "image": container["image"],
                "imagePullPolicy": "IfNotPresent",
                "securityContext": container["securityContext"],
                "terminationMessagePolicy": "FallbackToLogsOnError",
                "command": ["millrace", "kubernetes", "signal"],
                "args": arguments,
                "resources": { "requests": { "cpu": "10m", "memory": "16Mi" }, "limits": { "cpu": "500m", "memory": "64Mi" } },
            }],
        },
    })
}
