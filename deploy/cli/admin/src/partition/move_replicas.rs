//! `millrace partition move`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::{BootstrapArgs, parse_partition};
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use cli_io::terminal::Style;

use crate::reassignment::cluster_state::{ClusterState, PartitionKey};
use crate::reassignment::executor::ThrottleArgs;
use crate::reassignment::fixed_plan::FixedPlan;
use crate::reassignment::plan::{self, PlanScope};

/// Options of `move`.
#[derive(Debug, Args)]
pub struct MoveArgs {
    /// The partition, such as orders-3.
    #[arg(value_name = "TOPIC-NUMBER", value_parser = parse_partition)]
    partition: PartitionKey,
    /// The brokers of all its replicas, with the preferred leader first, such as 4,2,3.
    #[arg(long, alias = "replicas", value_name = "IDS")]
    to: CommaList<i32>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Check and show the move without making it.
    #[arg(long)]
    dry_run: bool,
}

/// Moves one partition and elects its preferred leader.
///
/// # Errors
/// Fails if the brokers cannot take the partition, the move is cancelled, or the cluster does not respond.
pub async fn run(args: &MoveArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&args.bootstrap.conn_config()?).await?;
    let before = ClusterState::fetch(client).await?;
    before.placement(&args.partition)?;
    let targets = plan::move_partition(&before, &args.partition, &args.to.0)
        .map_err(|reason| CliError::Failed(format!("cannot move the partition: {reason}")))?;
    let plan = FixedPlan {
        before,
        targets,
        scope: PlanScope::Targets,
    };
    if args.dry_run {
        plan.dry_run(client, style).await
    } else {
        plan.execute(client, args.pace, style).await
    }
}
