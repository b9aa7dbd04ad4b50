//! Publishes why a scale-down cannot remove a broker: as a gauge, as a probe response that `millrace status` reads, and
//! as a Kubernetes Event. The cluster itself has no record of a drain that was rejected before it changed anything.

use host::WallMs;
use observe::{HealthSource, NotReady};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::certificates::certificate::format_timestamp;

/// The reason why this pod's scale-down is blocked, if it is.
#[derive(Default)]
pub struct BlockedReason(pub Mutex<Option<String>>);

impl HealthSource for BlockedReason {
    fn metrics(&self) -> Result<String, String> {
        let name = "millrace_scale_down_blocked";
        let value = u8::from(self.0.lock().is_some());
        Ok(format!(
            "# HELP {name} 1 if a scale-down removes this pod and its broker cannot be drained.\n\
             # TYPE {name} gauge\n{name} {value}\n"
        ))
    }

    fn ready(&self) -> Result<(), NotReady> {
        self.0
            .lock()
            .clone()
            .map_or(Ok(()), |reason| Err(NotReady(reason)))
    }
}

/// Returns a warning Event for the StatefulSet, which outlives the pod.
pub fn event(set: &Value, pod: &str, reason: &str, now: WallMs) -> Value {
    let set = &set["metadata"];
    let time = format_timestamp(now);
    json!({
        "metadata": { "name": format!("{pod}.{:x}", now.0) },
        "involvedObject": {
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "namespace": set["namespace"], "name": set["name"], "uid": set["uid"],
        },
        "type": "Warning",
        "reason": "ScaleDownBlocked",
        "message": format!("{pod}: {reason}"),
        "source": { "component": "millrace-scale" },
        "firstTimestamp": time,
        "lastTimestamp": time,
        "count": 1,
    })
}
