//! `millrace transaction abort`. It is a dry run unless `--execute` is given, because an abort cannot be undone.

use clap::{ArgGroup, Args};
use cli_client::fan_out::BrokerFanOut;
use cli_client::options::BootstrapArgs;
use cli_client::permissions;
use cli_client::transactions::coordinator_state::TxnPhase;
use cli_client::transactions::open::TopicPartition;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use cli_io::terminal::{Style, eprint, escape_control, print, print_json, print_lines, shell_operand};
use host::{Clock as _, OsClock};
use metadata::security::Operation;
use serde_json::json;

use super::abort_hanging::{self, TxnSelector};
use super::describe;
use super::fence::{self, FenceOutcome};

const DRY_RUN_MESSAGE: &str = "This was a dry run; add --execute to abort the transaction.";

/// Options of `transaction abort`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("what").required(true).args(["id", "topic"]))]
#[command(group = ArgGroup::new("which").args(["start_offset", "producer_id"]).conflicts_with("id"))]
pub struct AbortArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The transactional id. The coordinator fences the producer and aborts the transaction in all partitions.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    id: Option<String>,
    /// The topic of a hanging transaction.
    #[arg(short, long, requires_all = ["partition", "which"])]
    topic: Option<String>,
    /// The partition of a hanging transaction.
    #[arg(short, long, value_name = "N", conflicts_with = "id")]
    partition: Option<i32>,
    /// The first offset of a hanging transaction.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    start_offset: Option<i64>,
    /// The producer id of a hanging transaction, instead of --start-offset.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i64).range(0..))]
    producer_id: Option<i64>,
    /// Only show the transaction. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Abort the transaction.
    #[arg(long)]
    execute: bool,
}

/// Shows a transaction and, with `--execute`, aborts it.
///
/// # Errors
/// Fails if the transaction does not exist or must not be aborted, or the cluster is unreachable or rejects the
/// request.
pub async fn run(brokers: &mut BrokerFanOut, args: &AbortArgs, style: Style) -> Result<(), CliError> {
    if let Some(id) = &args.id {
        return abort_by_id(brokers, id, args, style).await;
    }
    let at = args.topic.as_deref().zip(args.partition);
    let selector =
        (args.start_offset.map(TxnSelector::StartOffset)).or(args.producer_id.map(TxnSelector::Producer));
    let ((topic, partition), selector) = at
        .zip(selector)
        .expect("clap must require an id, or a topic, partition and selector");
    let txn = abort_hanging::find(brokers, &TopicPartition::new(topic, partition), selector).await?;
    if args.dry_run {
        permissions::check_cluster(brokers.cluster.any(), Operation::Alter).await?;
    }
    if args.execute {
        abort_hanging::write_marker(brokers, &txn).await?;
    }
    if style == Style::Json {
        print_json(&json!({ "hanging": txn, "executed": args.execute, "aborted": args.execute }));
        return Ok(());
    }
    let written =
        (txn.last_written_ms).map_or_else(String::new, |at| format!(", last written at {}", format_time(at)));
    print(&format!(
        "{}  hanging from offset {}, producer {}, epoch {}{written}, {} waiting",
        txn.at,
        txn.start_offset,
        txn.producer_id,
        txn.producer_epoch,
        pluralize(txn.waiting, "record")
    ));
    print(&if args.execute {
        format!("aborted the transaction by writing an abort marker to {}", txn.at)
    } else {
        DRY_RUN_MESSAGE.to_owned()
    });
    Ok(())
}

async fn abort_by_id(
    brokers: &mut BrokerFanOut,
    id: &str,
    args: &AbortArgs,
    style: Style,
) -> Result<(), CliError> {
    let (description, view) = describe::describe_one(brokers, id).await?;
    let name = escape_control(id);
    let phase = description.phase();
    let next = format!("`millrace transaction describe {}`", shell_operand(id));
    if phase == TxnPhase::Committing {
        return Err(CliError::Failed(format!(
            "{name}: the transaction is committed and cannot be aborted; {next} shows which partitions \
             are still waiting for their markers"
        )));
    }
    if style == Style::Text {
        print_lines(describe::lines(&view, OsClock::new().wall().0));
    }
    if phase == TxnPhase::Ongoing && description.is_two_phase() {
        eprint(
            "warning: the external coordinator may have committed other parts of this transaction; \
             aborting it here does not undo them",
        );
    }
    let executed = args.execute && phase == TxnPhase::Ongoing;
    let message = match phase {
        TxnPhase::Ongoing if !executed => DRY_RUN_MESSAGE.to_owned(),
        TxnPhase::Ongoing => match fence::run(&mut brokers.cluster, &description).await? {
            FenceOutcome::Aborted => format!(
                "aborted the transaction in {}; producer {} is fenced at epoch {}",
                pluralize(description.partitions.len(), "partition"),
                description.producer_id,
                description.producer_epoch
            ),
            FenceOutcome::Aborting => {
                format!(
                    "aborted the transaction, but not all markers are written yet; {next} shows the \
                 remaining partitions"
                )
            }
            FenceOutcome::Committed => {
                return Err(CliError::Failed(format!(
                    "{name}: the producer committed the transaction before it could be aborted"
                )));
            }
            FenceOutcome::Superseded => {
                return Err(CliError::Failed(format!(
                    "{name}: the transaction ended with an unknown outcome, because its producer has \
                     already moved on; {next} shows the current transaction"
                )));
            }
        },
        TxnPhase::Aborting => "Nothing was changed: the transaction is already being aborted.".to_owned(),
        _ => "Nothing was changed. Run `millrace transaction list --hanging` to find transactions that no \
         coordinator tracks."
            .to_owned(),
    };
    match style {
        Style::Json => {
            print_json(&json!({ "transaction": view, "executed": args.execute, "aborted": executed }))
        }
        Style::Text => print(&message),
    }
    Ok(())
}
