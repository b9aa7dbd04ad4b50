//! Millrace's own APIs that concern the whole broker. A feature serves its own, and AlterPolicy is in [`server`], because
//! controllers serve it too.

pub mod adapter;
mod client_report;
pub mod describe_broker;
pub mod describe_policies;
mod node_report;
pub mod problem_report;
