//! The Helm chart and the manifests, and nodes that run as pods.

mod backups;
mod chart;
mod chart_access;
mod chart_features;
mod diskless;
mod drills;
mod helm;
pub mod in_pod;
mod kube_cluster;
mod pod_client;
pub mod pods;
mod provisioning;
mod release;
mod rollouts;
mod routes;
mod scaling;
pub mod suite;
mod upgrade;
mod variants;
mod volume_loss;
