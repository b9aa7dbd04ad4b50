//! The commands that set up, start, stop and restart nodes, on one machine, on servers or on Kubernetes.
#![deny(clippy::unwrap_used)]

pub mod apply;
pub mod broker;
pub mod certificates;
mod cluster_id;
pub mod init;
pub mod kubernetes;
pub mod node_control;
pub mod roll;
mod server;
pub mod up;
