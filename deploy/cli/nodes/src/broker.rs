//! `millrace broker`.

use clap::{Args, Subcommand};
use cli_admin::broker_list;
use cli_admin::reassignment::cluster_state::ClusterState;
use cli_admin::reassignment::executor::ThrottleArgs;
use cli_admin::reassignment::plan::PlanScope;
use cli_admin::reassignment::{drain, proposal};
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::permissions;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use metadata::security::Operation;
use serde_json::json;

use crate::roll::maintenance::{self, MaintenanceArgs};

/// Broker subcommands.
#[derive(Debug, Subcommand)]
pub enum BrokerCommand {
    /// List the brokers with their addresses, racks, states, releases and the size of their logs.
    List(BootstrapArgs),
    /// Move all replicas off the given brokers, whether they are running or not, and unregister the brokers.
    ///
    /// Fails if the remaining brokers cannot hold all replicas, or do not serve the partitions that they take over. If the
    /// command is interrupted, reassignments in progress continue; run it again to finish.
    Drain(DrainArgs),
    /// Move all partition leaderships away from a broker and keep them away, or give them back. No data is moved.
    Maintenance(MaintenanceArgs),
}

/// Options of `drain`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The node.id of each broker. List all brokers to be removed, so that no replica is copied twice.
    #[arg(value_name = "ID", required = true)]
    ids: Vec<CommaList<i32>>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Show the planned moves without making them.
    #[arg(long)]
    dry_run: bool,
    /// Cancel a running or interrupted drain: the brokers keep their remaining replicas, and its cordons are removed.
    #[arg(long)]
    cancel: bool,
}

/// Runs a `broker` subcommand.
///
/// # Errors
/// Fails if the drain is rejected or the cluster does not respond.
pub fn run(command: &BrokerCommand, style: Style) -> CommandFuture<'_> {
    match command {
        BrokerCommand::List(at) => Box::pin(broker_list::run(at, style)),
        BrokerCommand::Drain(args) => Box::pin(run_drain(args, style)),
        BrokerCommand::Maintenance(args) => Box::pin(maintenance::run(args, style)),
    }
}

async fn run_drain(args: &DrainArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.bootstrap.conn_config()?;
    let mut ids = flatten_lists(&args.ids);
    ids.sort_unstable();
    ids.dedup();
    let mut client = Client::connect(&conn_config).await?;
    let state = ClusterState::fetch(&mut client).await?;
    if let Some(id) = ids
        .iter()
        .find(|id| !state.is_member(**id) && !state.is_draining(**id))
    {
        return Err(CliError::Failed(format!(
            "broker {id} is not registered and has no replicas; run `millrace status` to list the brokers"
        )));
    }
    let id_list = format_ids(&ids);
    if args.dry_run && args.cancel {
        for operation in [Operation::Alter, Operation::AlterConfigs] {
            permissions::check_cluster(&mut client, operation).await?;
        }
        print_dry_run(&format!("cancel the drain of brokers: {id_list}"), style);
        return Ok(());
    }
    let mut outcome = Ok(());
    let (text, fields) = if args.dry_run {
        let plan = drain::validate(&mut client, &state, &ids).await?.plan;
        outcome = plan.require_leaders();
        (
            proposal::lines(&plan.state, &plan.targets, PlanScope::Targets).join("\n"),
            proposal::json(&plan.state, &plan.targets, PlanScope::Targets, false),
        )
    } else if args.cancel {
        drain::cancel(&conn_config, &ids).await?;
        (
            format!("Cancelled the drain of brokers: {id_list}."),
            json!({ "cancelled": ids }),
        )
    } else {
        let moved = drain::run(&conn_config, &ids, args.pace, &drop).await?;
        let text = format!(
            "{} moved. These brokers are empty and unregistered, and can be stopped: {id_list}.",
            pluralize(moved, "partition")
        );
        (text, json!({ "unregistered": ids, "moved": moved }))
    };
    match style {
        Style::Text => text.lines().for_each(print),
        Style::Json => print_json(&fields),
    }
    outcome
}
