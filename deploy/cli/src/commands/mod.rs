//! The commands, each in its own file or directory with its arguments. Shared code for cluster access is in
//! [`crate::cluster`], and for output in [`crate::terminal`].

pub mod acl;
pub mod bench;
pub mod broker;
pub mod certificates;
pub mod clients;
pub mod cluster_file;
pub mod config;
pub mod console;
pub mod consume;
pub mod controller;
pub mod drill;
pub mod explain;
pub mod features;
pub mod group;
pub mod keys;
pub mod kubernetes;
pub mod log_dump;
pub mod metadata;
pub mod mirror;
pub mod node_control;
pub mod options;
pub mod partition;
pub mod produce;
pub mod quota;
pub mod ready;
pub mod roll;
pub mod status;
pub mod store;
pub mod topic;
pub mod transaction;
pub mod up;
pub mod user;
