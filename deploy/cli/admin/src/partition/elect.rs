//! `millrace partition elect`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::permissions;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::{Style, print, print_json};
use metadata::security::Operation;
use serde_json::{Value, json};

use super::selection::SelectionArgs;
use crate::reassignment::cluster_state::ClusterState;
use crate::reassignment::election;

/// Options of `elect`.
#[derive(Debug, Args)]
pub struct ElectArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    /// Show the elections without running them.
    #[arg(long)]
    dry_run: bool,
}

/// Elects the preferred leaders of the selected partitions.
///
/// # Errors
/// Fails if the cluster does not respond, or a preferred leader cannot be elected.
pub async fn run(args: &ElectArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&args.bootstrap.conn_config()?).await?;
    let state = ClusterState::fetch_partitions(client).await?;
    let mut names = args
        .selection
        .resolve(&state, |placement| !placement.has_preferred_leader())?;
    let failures = if args.dry_run {
        permissions::check_cluster(client, Operation::Alter).await?;
        election::predict_failures(&state, &names)
    } else {
        election::elect_preferred(client, &names).await?
    };
    let (done, not_done) = if args.dry_run {
        ("would be elected", "cannot be elected")
    } else {
        ("elected", "was not elected")
    };
    names.retain(|name| !failures.contains_key(name));
    let elected = names.iter().map(|name| {
        let placement = &state.partitions[name];
        (name, placement.leader, placement.target.first().copied())
    });
    match style {
        Style::Json => {
            let elected = elected.map(|((topic, index), from, to)| json!({ "topic": topic, "partition": index, "from": from, "leader": to }));
            let failed = failures.iter().map(
                |((topic, index), reason)| json!({ "topic": topic, "partition": index, "reason": reason }),
            );
            print_json(
                &json!({ "elected": elected.collect::<Value>(), "failed": failed.collect::<Value>(), "dry_run": args.dry_run }),
            );
        }
        Style::Text => {
            for ((topic, index), from, to) in elected {
                let [from, to] = [from, to].map(|id| format_ids(id.as_slice()));
                print(&format!("{topic}-{index}: leader {from} -> {to}"));
            }
            for ((topic, index), reason) in &failures {
                print(&format!("{topic}-{index}: not elected: {reason}"));
            }
            print(&format!("{} {done}.", pluralize(names.len(), "preferred leader")));
        }
    }
    match failures.keys().next() {
        None => Ok(()),
        Some((topic, index)) => Err(CliError::Failed(format!(
            "the preferred leader of {} {not_done}; run `millrace explain partition {topic}-{index}` \
             for the cause",
            pluralize(failures.len(), "partition")
        ))),
    }
}
