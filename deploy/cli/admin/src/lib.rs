//! The commands that inspect and change a running cluster, each in its own module with its arguments.
//! [`reassignment`] moves replicas for several of them.
#![deny(clippy::unwrap_used)]

pub mod acl;
pub mod audit;
pub mod broker_list;
pub mod clients;
pub mod cluster;
pub mod cluster_file;
pub mod config;
pub mod controller;
pub mod explain;
mod explanation_view;
pub mod features;
pub mod group;
pub mod keys;
pub mod log_dump;
pub mod log_scrub;
pub mod log_truncated;
pub mod loss;
mod loss_skip;
pub mod metadata;
pub mod mirror;
pub mod partition;
pub mod paused_retention;
pub mod profile;
pub mod quota;
pub mod ready;
pub mod reassignment;
pub mod report;
pub mod schema;
pub mod status;
pub mod store;
pub mod topic;
pub mod topic_policy;
pub mod transaction;
pub mod user;
