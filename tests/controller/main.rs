//! Controllers as processes: how they begin, lead, hand over and are watched.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "it reports to a terminal"
)]

mod cluster;
mod identity;
mod logs;
mod metrics;
mod sasl;
mod start;
mod support;
