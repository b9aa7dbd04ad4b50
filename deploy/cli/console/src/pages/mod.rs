//! The pages. Each turns the monitor's state, or the result of a command, into blocks of `ui`.
//!
//! A page that updates itself must not send a request to the cluster, except for `records`.

pub mod changes;
pub mod clients;
pub mod cluster;
pub mod config;
pub mod download;
mod findings;
pub mod group;
pub mod group_history;
mod group_state;
pub mod groups;
pub mod history;
mod lag;
pub mod mirrors;
mod record_summary;
pub mod records;
pub mod risks;
pub mod schemas;
pub mod security;
pub mod topic;
pub mod topics;
pub mod traffic;
pub mod transactions;
