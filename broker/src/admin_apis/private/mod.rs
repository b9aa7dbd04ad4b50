//! Millrace's own APIs, for its CLI and other brokers. AlterPolicy is in [`server`], because controllers serve it too.

pub mod adapter;
pub mod alter_mirror;
mod client_report;
pub mod describe_broker;
pub mod describe_policies;
mod errors;
pub mod list_record_times;
mod node_report;
pub mod schemas;
pub mod sync_mirror;
