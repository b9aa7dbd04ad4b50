//! Metrics, health probes, log output and client telemetry.

pub mod broker_metrics;
pub mod cluster_metrics;
mod controller_metrics;
pub mod lag;
mod log_lines;
mod log_output;
mod metrics_page;
mod telemetry;
mod telemetry_client;
pub mod telemetry_scale;
