//! `millrace partition balance`.

use clap::Args;
use wire::messages::ElectLeadersRequest;

use crate::cluster::client::Client;
use crate::cluster::describe::CHANGE_TIMEOUT_MS;
use crate::cluster::errors::check_error;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::reassignment::cluster_state::ClusterState;
use crate::reassignment::executor::{ReassignmentExecutor, ThrottleArgs, reconcile_until_done};
use crate::reassignment::plan::{self, TargetAssignments};
use crate::reassignment::proposal;
use crate::terminal::table::pluralize;
use crate::terminal::{Style, eprint, print, print_json};

/// Options of `balance`.
#[derive(Debug, Args)]
pub struct BalanceArgs {
    #[command(flatten)]
    pub(crate) bootstrap: BootstrapArgs,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Apply the plan; without this flag, only show it.
    #[arg(long)]
    execute: bool,
}

/// Prints a reassignment plan and, with `--execute`, applies it.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub async fn run(args: &BalanceArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.bootstrap.conn_config()?;
    let before = ClusterState::fetch(&mut Client::connect(&conn_config).await?).await?;
    for (id, _) in before
        .brokers
        .iter()
        .filter(|(_, broker)| !broker.accepts_replicas)
    {
        eprint(&format!(
            "broker {id} is cordoned or not responding, so its replicas are not moved"
        ));
    }
    let targets = plan::balance(&before);
    if style == Style::Text {
        proposal::lines(&before, &targets)
            .iter()
            .for_each(|line| print(line));
    }
    let mut executor = ReassignmentExecutor::new(args.pace);
    if args.execute {
        let round = async |client: &mut Client, now: ClusterState| {
            let pending = still_pending(&targets, &before, &now);
            match executor.step(client, &now, pending, |_| true).await? {
                true => elect_preferred(client).await.map(|()| true),
                false => Ok(false),
            }
        };
        reconcile_until_done(&conn_config, round).await?;
    }
    match (style, args.execute) {
        (Style::Json, executed) => print_json(&proposal::json(&before, &targets, executed)),
        (Style::Text, true) => print(&format!(
            "{} moved.",
            pluralize(executor.moved.len(), "partition")
        )),
        (Style::Text, false) => print("Nothing was changed; add --execute to apply this plan."),
    }
    Ok(())
}

/// Returns the planned moves of partitions whose assignment is unchanged since planning.
fn still_pending(
    targets: &TargetAssignments,
    before: &ClusterState,
    now: &ClusterState,
) -> TargetAssignments {
    let mut pending = targets.clone();
    pending.retain(|name, _| {
        now.partitions.get(name).is_some_and(|placement| {
            !placement.is_reassigning() && placement.target == before.partitions[name].target
        })
    });
    pending
}

async fn elect_preferred(client: &mut Client) -> Result<(), CliError> {
    let request = ElectLeadersRequest {
        topic_partitions: None,
        timeout_ms: CHANGE_TIMEOUT_MS,
        ..Default::default()
    };
    let (_, response) = client.call(2, &request).await?;
    check_error(response.error_code, None, "cannot elect the preferred leaders")?;
    let results = response
        .replica_election_results
        .iter()
        .flat_map(|topic| &topic.partition_result);
    let left = results.filter(|item| item.error_code.is_error()).count();
    if 0 < left {
        eprint(&format!(
            "the preferred leader of {} is not in the ISR yet and was not elected",
            pluralize(left, "partition")
        ));
    }
    Ok(())
}
