//! Looks up a pod's placement and a Service's external address. Lookups return `None` until Kubernetes has assigned the
//! value.

use serde_json::Value;

use super::api::{ApiError, KubeApi};
use crate::certificates::san::SubjectAltName;

/// The label by which a broker's own Service selects its pod.
const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";

/// Node address types, starting with the most widely reachable.
const ADDRESS_TYPES: [&str; 5] = [
    "ExternalIP",
    "ExternalDNS",
    "InternalIP",
    "InternalDNS",
    "Hostname",
];

/// Returns the desired replica count of a StatefulSet, or 0 if it is deleted.
pub async fn replicas_of(api: &impl KubeApi, name: &str) -> Result<i32, ApiError> {
    let set = api.get("statefulsets", name).await?.unwrap_or_default();
    if !set["metadata"]["deletionTimestamp"].is_null() {
        return Ok(0);
    }
    let replicas = set["spec"]["replicas"].as_i64();
    Ok(replicas
        .and_then(|replicas| replicas.try_into().ok())
        .unwrap_or(0))
}

/// Splits a pod name into its StatefulSet and ordinal.
pub fn parse_pod_name(pod: &str) -> Result<(&str, i32), String> {
    let parsed = pod
        .rsplit_once('-')
        .and_then(|(set, ordinal)| Some((set, ordinal.parse().ok()?)));
    parsed.ok_or_else(|| format!("{pod} is not the name of a StatefulSet pod"))
}

/// The Node that a pod runs on.
pub async fn node_of(api: &impl KubeApi, pod: &str) -> Result<Option<Value>, ApiError> {
    let pod = api.get("pods", pod).await?.unwrap_or_default();
    match pod["spec"]["nodeName"].as_str() {
        Some(name) => api.get("nodes", name).await,
        None => Ok(None),
    }
}

/// Returns the address of a Service's load balancer or, for a NodePort, of the worker node that runs its pod.
pub async fn host_of(api: &impl KubeApi, service: &Value) -> Result<Option<SubjectAltName>, String> {
    let parse_host = |text: &Value| text.as_str()?.parse().ok();
    if !is_node_port(service) {
        let ingress = &service["status"]["loadBalancer"]["ingress"][0];
        return Ok(parse_host(&ingress["hostname"]).or_else(|| parse_host(&ingress["ip"])));
    }
    let Some(pod) = service["spec"]["selector"][POD_NAME_LABEL].as_str() else {
        return Ok(None);
    };
    let node = node_of(api, pod).await?.unwrap_or_default();
    Ok(ADDRESS_TYPES.into_iter().find_map(|kind| {
        let mut addresses = node["status"]["addresses"].as_array()?.iter();
        parse_host(&addresses.find(|address| address["type"] == kind)?["address"])
    }))
}

/// Returns the external port of a Service.
pub fn port_of(service: &Value) -> Option<u16> {
    let key = if is_node_port(service) { "nodePort" } else { "port" };
    service["spec"]["ports"][0][key].as_u64()?.try_into().ok()
}

fn is_node_port(service: &Value) -> bool {
    service["spec"]["type"] == "NodePort"
}
