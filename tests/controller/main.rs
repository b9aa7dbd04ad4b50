//! Tests of controller processes: startup, election, leadership transfer and monitoring.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "it reports to a terminal"
)]

mod backup;
mod cluster;
mod identity;
mod logs;
mod metrics;
mod private_files;
mod sasl;
mod start;
mod support;
