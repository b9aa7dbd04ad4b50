//! `millrace loss`: lists and acknowledges the events that lost or may have lost records, and skips damaged records.

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_client::quorum::Quorum;
use cli_client::recovery;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::{Style, eprint, print, print_json};
use findings::snapshot::LossView;
use grpc::v1::AcknowledgeLossesRequest;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use serde_json::json;

use crate::loss_skip::{self, SkipArgs};

/// The next step for any loss.
pub const NEXT_STEP: &str = "once the records are replaced or given up, run `millrace loss acknowledge NAME`";

/// Loss subcommands.
#[derive(Debug, Subcommand)]
pub enum LossCommand {
    /// List the losses that no operator has acknowledged.
    List(ControllerArgs),
    /// Acknowledge losses, so that `millrace status` no longer shows them. This changes no records.
    Acknowledge(AcknowledgeArgs),
    /// Let consumers continue past damaged records of which no replica has an intact copy.
    ///
    /// Without --execute, this only shows the offsets, and what skipping them costs.
    Skip(SkipArgs),
}

/// Options of `acknowledge`.
#[derive(Debug, Args)]
pub struct AcknowledgeArgs {
    /// A partition as TOPIC-NUMBER, or `metadata`.
    #[arg(value_name = "NAME", required_unless_present = "all", conflicts_with = "all")]
    names: Vec<CommaList<String>>,
    /// Acknowledge every loss.
    #[arg(long)]
    all: bool,
    /// Show the losses without acknowledging them.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    at: ControllerArgs,
}

/// Runs a `loss` subcommand.
///
/// # Errors
/// No controller is active, a name has no loss, or a partition has nothing that can be skipped.
pub fn run(command: &LossCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        match command {
            LossCommand::List(at) => list(at, style).await,
            LossCommand::Acknowledge(args) => acknowledge(args, style).await,
            LossCommand::Skip(args) => loss_skip::run(args, style).await,
        }
    })
}

/// Returns the unacknowledged losses of an image.
pub fn losses_in(image: &Image) -> Vec<LossView> {
    grpc::convert::losses(image).map(Into::into).collect()
}

async fn load_image(quorum: &Quorum) -> Result<Image, CliError> {
    let history = MetadataHistory::open(quorum, HistoryDepth::Latest).await?;
    let image = history.replay(|_| {}).await?;
    let required = RequiredLevel::FOR_LOSSES;
    if !required.is_met(&image) {
        eprint(&format!(
            "warning: losses are recorded only from {} {} on; run `millrace features upgrade`",
            required.feature, required.level
        ));
    }
    Ok(image)
}

async fn list(at: &ControllerArgs, style: Style) -> Result<(), CliError> {
    let losses = losses_in(&load_image(&at.quorum().await?).await?);
    match style {
        Style::Json => print_json(&losses),
        Style::Text if losses.is_empty() => print("no unacknowledged losses"),
        Style::Text => losses.iter().for_each(|loss| print(&loss.describe())),
    }
    Ok(())
}

async fn acknowledge(args: &AcknowledgeArgs, style: Style) -> Result<(), CliError> {
    let quorum = args.at.quorum().await?;
    let image = load_image(&quorum).await?;
    let names: BTreeSet<String> = flatten_lists(&args.names).into_iter().collect();
    let mut losses = losses_in(&image);
    if !args.all {
        losses.retain(|loss| names.contains(&loss.name));
    }
    let found: BTreeSet<String> = losses.iter().map(|loss| loss.name.clone()).collect();
    if let Some(name) = names.difference(&found).next() {
        return Err(CliError::Failed(format!(
            "{name} has no unacknowledged loss, so nothing was changed; run `millrace loss list`"
        )));
    }
    if !losses.is_empty() && !args.dry_run {
        let request = AcknowledgeLossesRequest {
            names: names.into_iter().collect(),
            seen_end: image.next_offset.0,
        };
        recovery::acknowledge_losses(&quorum, request).await?;
        // The earlier view of the quorum ends before the acknowledgement.
        let remaining = losses_in(&load_image(&args.at.quorum().await?).await?);
        if let Some(loss) = remaining.iter().find(|loss| found.contains(&loss.name)) {
            return Err(CliError::Failed(format!(
                "a newer loss stays unacknowledged: {}",
                loss.describe()
            )));
        }
    }
    match style {
        Style::Json => print_json(&json!({ "acknowledged": losses, "dry_run": args.dry_run })),
        Style::Text if losses.is_empty() => print("no unacknowledged losses"),
        Style::Text => {
            let verb = if args.dry_run {
                "would acknowledge"
            } else {
                "acknowledged"
            };
            for loss in &losses {
                print(&format!("{verb}: {}", loss.describe()));
            }
        }
    }
    Ok(())
}
