//! `millrace container`: takes the place of Kafka in a container.
//!
//! `configure` converts the container's variables and files, `data_dirs` chooses and checks the volumes, and `supervise`
//! runs the nodes. `tools` stands in for the command-line tools of Kafka, which pass settings to the next start through
//! `pending_format`.
#![deny(clippy::unwrap_used)]

mod advertised_listeners;
mod configure;
mod data_dirs;
mod pending_format;
mod supervise;
mod tools;

use clap::Subcommand;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

use configure::RunArgs;

/// The `container` subcommands.
#[derive(Debug, Subcommand)]
pub enum ContainerCommand {
    /// Run a broker, a controller or both, as the KAFKA_* variables of the images of Apache, Confluent or Bitnami configure
    /// them. Without variables, run a single node on port 9092.
    Run(RunArgs),
    /// Stand in for one of Kafka's command-line tools.
    Tool {
        /// The name of the tool, such as kafka-topics, followed by its arguments.
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
}

/// Runs a `container` subcommand.
///
/// # Errors
/// Exit code 2 for an invalid configuration or an unsupported option, and 1 if a node or a request fails.
pub fn run(command: &ContainerCommand, style: Style) -> CommandFuture<'_> {
    if style == Style::Json {
        let reason = "`container` prints what scripts expect from Kafka, and no JSON; remove --json";
        return Box::pin(async move { Err(CliError::usage(reason)) });
    }
    match command {
        ContainerCommand::Run(args) => Box::pin(supervise::run(args)),
        ContainerCommand::Tool { command } => Box::pin(tools::run(command)),
    }
}
