//! The pods of the chart. Deleting one is a stop in order, whatever grace it is given, and from inside of a container its first
//! process can neither be killed nor stopped. So for that a small pod goes to the node's machine, sees its processes, and
//! sends the signal at a time that was agreed on. Kubernetes starts again what has ended.

use std::collections::BTreeMap;
use std::time::Duration;

use host::{Clock as _, OsClock};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::cluster::again::PAUSE;
use crate::commands::drill::plan::{Blow, Node};
use crate::commands::kubernetes::api::{Api as _, InCluster};
use crate::outcome::Failure;

const PODS: &str = "pods";
/// How long a pod that signals has to start. Its image is that of the node, so it is there.
const START_MAX_MS: i64 = 10_000;
/// It lets a node go on so long after the drill's limit, should the drill have died.
const PAUSE_BEYOND_LIMIT: Duration = Duration::from_secs(30);
/// Also where the drill has no limit.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The nodes of one release.
pub struct Pods {
    api: InCluster,
    /// This one.
    own: String,
    names: BTreeMap<Node, String>,
    /// Those that signal, by their node.
    agents: BTreeMap<Node, String>,
    pause_max: Duration,
}

impl Pods {
    /// The host of a node begins with the name of its pod.
    pub fn of(hosts: BTreeMap<Node, String>, limit: Duration) -> Result<Self, Failure> {
        let own = host::env_var("POD");
        let own = own.ok_or_else(|| {
            Failure::Usage(vec![
                "--pods runs in the pod that the chart has with drills=true".to_owned(),
            ])
        })?;
        let name =
            |(node, host): (Node, String)| (node, host.split('.').next().unwrap_or_default().to_owned());
        Ok(Self {
            api: InCluster::of_this_pod()?,
            own,
            names: hosts.into_iter().map(name).collect(),
            agents: BTreeMap::new(),
            pause_max: limit.min(PAUSE_MAX) + PAUSE_BEYOND_LIMIT,
        })
    }

    async fn pod(&self, name: &str) -> Result<Value, Failure> {
        let pod = self.api.get(PODS, name).await?;
        pod.ok_or_else(|| Failure::Refused(format!("there is no pod {name} in this namespace")))
    }

    pub async fn machine(&self, node: Node) -> Result<String, Failure> {
        Ok(self.pod(&self.names[&node]).await?["spec"]["nodeName"]
            .as_str()
            .unwrap_or_default()
            .to_owned())
    }

    pub async fn aim(&mut self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        if blow == Blow::Term {
            return Ok(());
        }
        let (clock, own) = (OsClock::new(), self.pod(&self.own).await?);
        let at = clock.wall().0 + START_MAX_MS;
        for node in nodes {
            let pause = (blow == Blow::Pause).then_some(self.pause_max);
            let agent = agent(&own, &self.pod(&self.names[node]).await?, at, pause);
            self.agents.insert(
                *node,
                agent["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
            );
            self.api.write(PODS, &agent).await?;
        }
        let left = || Duration::from_millis((at - clock.wall().0).try_into().unwrap_or(0));
        for name in self.agents.values() {
            while self.pod(name).await?["status"]["phase"] != "Running" {
                if left() < 2 * PAUSE {
                    let said = self.pod(name).await?["status"]["containerStatuses"][0]["state"].to_string();
                    return Err(Failure::Refused(format!(
                        "the pod {name}, which was to send the signal, does not run in time: {said}"
                    )));
                }
                sleep(PAUSE).await;
            }
        }
        sleep(left()).await;
        Ok(())
    }

    pub async fn strike(&self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        if blow != Blow::Term {
            // The signal falls now, by another clock.
            sleep(PAUSE / 2).await;
            return Ok(());
        }
        for name in nodes.iter().map(|node| &self.names[node]) {
            let old = self.pod(name).await?["metadata"]["uid"].take();
            self.api.delete(PODS, name).await?;
            while self
                .api
                .get(PODS, name)
                .await?
                .is_some_and(|pod| pod["metadata"]["uid"] == old)
            {
                sleep(PAUSE).await;
            }
        }
        Ok(())
    }

    /// A node that stands still goes on when its agent ends.
    pub async fn bring_back(&mut self, node: Node) -> Result<(), Failure> {
        if let Some(name) = self.agents.get(&node) {
            self.api.delete(PODS, name).await?;
        }
        self.agents.remove(&node);
        Ok(())
    }
}

/// As the node's own user, with no capability and no account. It goes with the pod of the drill.
fn agent(own: &Value, pod: &Value, at_ms: i64, pause: Option<Duration>) -> Value {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (name, spec, container) = (
        text(&pod["metadata"]["name"]),
        &pod["spec"],
        &pod["spec"]["containers"][0],
    );
    let mut arguments = vec![
        format!("--namespace={}", text(&pod["metadata"]["namespace"])),
        format!("--pod={name}"),
        format!("--at={at_ms}"),
    ];
    arguments.extend(pause.map(|pause| format!("--pause={}", pause.as_secs())));
    let owner = json!({ "apiVersion": "v1", "kind": "Pod", "name": own["metadata"]["name"], "uid": own["metadata"]["uid"] });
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
