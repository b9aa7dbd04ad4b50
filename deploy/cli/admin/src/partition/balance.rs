//! `millrace partition balance`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint};

use crate::reassignment::cluster_state::ClusterState;
use crate::reassignment::executor::ThrottleArgs;
use crate::reassignment::fixed_plan::FixedPlan;
use crate::reassignment::plan::{self, PlanScope};

/// Options of `balance`.
#[derive(Debug, Args)]
pub struct BalanceArgs {
    #[command(flatten)]
    pub bootstrap: BootstrapArgs,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Apply the plan; without this flag, only show it.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}

/// Prints a reassignment plan and, with `--execute`, applies it.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub async fn run(args: &BalanceArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&args.bootstrap.conn_config()?).await?;
    let mut before = ClusterState::fetch(client).await?;
    before.fetch_leader_racks(client).await?;
    for (id, _) in before
        .brokers
        .iter()
        .filter(|(_, broker)| !broker.accepts_replicas)
    {
        eprint(&format!(
            "broker {id} is cordoned, being drained or not responding, so its replicas are not moved"
        ));
    }
    let targets = plan::balance(&before);
    let plan = FixedPlan {
        before,
        targets,
        scope: PlanScope::Cluster,
    };
    if args.execute {
        return plan.execute(client, args.pace, style).await;
    }
    if args.dry_run {
        return plan.dry_run(client, style).await;
    }
    plan.print(style, "Nothing was changed; add --execute to apply this plan.");
    Ok(())
}
