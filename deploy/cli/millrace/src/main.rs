//! `millrace`, the operator's command: runs a local cluster, manages topics, records, groups, transactions and
//! configurations, and reports a cluster's health and performance.
//!
//! It talks to brokers like any Kafka client, and uses the controllers' own API only for the quorum. It must not contain
//! broker or controller logic, or change a cluster in a way that clients cannot.
//!
//! [`args`] parses the command line, and [`run`] passes it to one of the `cli-*` crates, which have the commands.

mod args;
mod connection_options;
#[cfg(test)]
mod conventions;
mod habits;
mod help;
mod leading_options;
mod profile_selection;
mod run;

use std::process::ExitCode;

use args::Cli;

fn main() -> ExitCode {
    observe::abort_on_task_panic();
    run::run(&Cli::parse_from_env())
}
