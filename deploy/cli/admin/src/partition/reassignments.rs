//! `millrace partition reassignments`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize, table};
use cli_io::terminal::{Style, print, print_json, print_lines};
use findings::snapshot::StallView;
use serde::Serialize;
use serde_json::json;

use super::selection::SelectionArgs;
use crate::reassignment::cluster_state::{ClusterState, PartitionKey, Placement};
use crate::reassignment::stalls;

/// Options of `reassignments`.
#[derive(Debug, Args)]
pub struct ReassignmentsArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    selection: SelectionArgs,
}

#[derive(Serialize)]
struct ReassignmentView<'a> {
    topic: &'a str,
    partition: i32,
    leader: Option<i32>,
    target: &'a [i32],
    adding: &'a [i32],
    removing: &'a [i32],
    bytes_total: u64,
    bytes_left: u64,
    unresponsive: Vec<i32>,
    /// The report of the active controller, if the move makes no progress.
    stall: Option<&'a StallView>,
    #[serde(skip)]
    is_diskless: bool,
}

/// Lists the reassignments in progress and the unfinished drains.
///
/// # Errors
/// Fails if the cluster does not respond, or a selected partition does not exist.
pub async fn run(args: &ReassignmentsArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&args.bootstrap.conn_config()?).await?;
    let state = ClusterState::fetch(client).await?;
    let stalled = stalls::fetch(client).await;
    let names = args.selection.resolve(&state, Placement::is_reassigning)?;
    let views: Vec<_> = names
        .iter()
        .map(|name| ReassignmentView::new(&state, name, stalled.get(name)))
        .collect();
    let bytes_left: u64 = views.iter().map(|view| view.bytes_left).sum();
    let draining: Vec<i32> = state.draining().collect();
    if style == Style::Json {
        print_json(&json!({ "reassignments": views, "bytes_left": bytes_left, "draining": draining }));
        return Ok(());
    }
    if views.is_empty() {
        print("No reassignment is in progress.");
    } else {
        let rows: Vec<_> = views.iter().map(ReassignmentView::row).collect();
        print_lines(table(
            &["PARTITION", "TARGET", "ADDING", "REMOVING", "COPIED", "STATE"],
            &rows,
        ));
        print(&format!(
            "{} in progress, {} left to copy.",
            pluralize(views.len(), "reassignment"),
            format_bytes(bytes_left)
        ));
        print_lines(stalls::lines(&Vec::from_iter(
            views.iter().filter_map(|view| view.stall),
        )));
    }
    for id in draining {
        print(&format!(
            "Broker {id} is being drained. If the drain was interrupted, run `millrace broker drain {id}` \
             to finish it, or add --cancel."
        ));
    }
    Ok(())
}

impl<'a> ReassignmentView<'a> {
    fn new(state: &'a ClusterState, name: &'a PartitionKey, stall: Option<&'a StallView>) -> Self {
        let placement = &state.partitions[name];
        let adding = &placement.adding_replicas;
        Self {
            topic: &name.0,
            partition: name.1,
            leader: placement.leader,
            stall,
            is_diskless: placement.is_diskless,
            target: &placement.target,
            adding,
            removing: &placement.removing_replicas,
            bytes_total: placement.size() * adding.len() as u64,
            bytes_left: adding.iter().map(|id| placement.bytes_to_copy(*id)).sum(),
            unresponsive: placement
                .target
                .iter()
                .copied()
                .filter(|id| state.conn_config(*id).is_none())
                .collect(),
        }
    }

    fn row(&self) -> Vec<String> {
        let copied = self.bytes_total - self.bytes_left;
        let progress = (100 * copied)
            .checked_div(self.bytes_total)
            .map_or("-".to_owned(), |percent| {
                format!("{percent}% of {}", format_bytes(self.bytes_total))
            });
        let state = match (self.leader, self.unresponsive.as_slice(), self.bytes_left) {
            (None, _, _) => "no leader".to_owned(),
            (_, [], _) if self.stall.is_some() => "stalled".to_owned(),
            (_, [], _) if self.is_diskless => "handing over".to_owned(),
            (_, [], 0) => "waiting for the ISR".to_owned(),
            (_, [], _) => "copying".to_owned(),
            (_, brokers, _) => format!("not responding: {}", format_ids(brokers)),
        };
        vec![
            format!("{}-{}", self.topic, self.partition),
            format_ids(self.target),
            format_ids(self.adding),
            format_ids(self.removing),
            progress,
            state,
        ]
    }
}
