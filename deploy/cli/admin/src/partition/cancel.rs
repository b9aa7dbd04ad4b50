//! `millrace partition cancel`.

use clap::{ArgGroup, Args};
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::permissions;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::security::Operation;
use serde_json::{Value, json};

use super::selection::SelectionArgs;
use crate::reassignment::cluster_state::{ClusterState, PartitionKey, Placement};
use crate::reassignment::requests;
use crate::reassignment::throttles::Throttles;

/// Options of `cancel`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("selected").args(["partitions", "topic", "all"]).required(true).multiple(true)))]
pub struct CancelArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    /// Cancel every reassignment in progress.
    #[arg(long, conflicts_with_all = ["partitions", "topic"])]
    all: bool,
    /// Show the reassignments without cancelling them.
    #[arg(long)]
    dry_run: bool,
}

/// Cancels the selected reassignments and removes their throttles.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a cancellation.
pub async fn run(args: &CancelArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&args.bootstrap.conn_config()?).await?;
    let before = ClusterState::fetch(client).await?;
    let mut names = args.selection.resolve(&before, Placement::is_reassigning)?;
    if args.dry_run {
        permissions::check_cluster(client, Operation::Alter).await?;
        report(args, &names, &before, style);
        return Ok(());
    }
    // If one cancellation is rejected, the throttles of the others must still be removed.
    let result = requests::cancel(client, &names).await;
    let after = ClusterState::fetch(client).await?;
    result.and(Throttles::default().clear(client, &after).await)?;
    for id in after.draining() {
        eprint(&format!(
            "broker {id} is still being drained, and a running drain restarts its reassignments; to stop \
             it, run `millrace broker drain {id} --cancel`"
        ));
    }
    // A reassignment may have completed before the request arrived.
    names.retain(|name| {
        let now = after.partitions.get(name);
        now.is_some_and(|now| now.original_replicas() != before.partitions[name].target)
    });
    report(args, &names, &after, style);
    Ok(())
}

fn report(args: &CancelArgs, names: &[PartitionKey], state: &ClusterState, style: Style) {
    let (stays, done) = if args.dry_run {
        ("would stay", "would be cancelled")
    } else {
        ("stays", "cancelled")
    };
    let cancelled = names
        .iter()
        .map(|name| (name, state.partitions[name].original_replicas()));
    match style {
        Style::Json => {
            let items = cancelled.map(|((topic, index), replicas)| json!({ "topic": topic, "partition": index, "replicas": replicas }));
            print_json(&json!({ "cancelled": items.collect::<Value>(), "dry_run": args.dry_run }));
        }
        Style::Text => {
            cancelled.for_each(|((topic, index), replicas)| {
                print(&format!("{topic}-{index} {stays} on {}", format_ids(&replicas)))
            });
            print(&format!("{} {done}.", pluralize(names.len(), "reassignment")));
        }
    }
}
