//! `millrace transaction abort`: shown first, done with `--execute`. What is aborted cannot be brought back.

use clap::{ArgGroup, Args};
use host::{Clock as _, OsClock};
use serde_json::json;

use super::describe;
use super::ending::as_argument;
use super::fence::{self, Outcome};
use super::release::{self, Which};
use crate::cluster::transactions::Brokers;
use crate::cluster::transactions::holds::Partition;
use crate::cluster::transactions::known::Stage;
use crate::commands::options::Bootstrap;
use crate::outcome::Failure;
use crate::terminal::table::counted;
use crate::terminal::times::dated;
use crate::terminal::{Style, printable, say, say_json, tell};

const DRY_RUN: &str = "This was a dry run; --execute aborts it.";

/// Options of `transaction abort`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("what").required(true).args(["id", "topic"]))]
#[command(group = ArgGroup::new("which").args(["start_offset", "producer_id"]).conflicts_with("id"))]
pub struct AbortArgs {
    #[command(flatten)]
    pub at: Bootstrap,
    /// Its transactional id: its coordinator fences the producer, and aborts it in all partitions.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    id: Option<String>,
    /// Of one that hangs: its topic.
    #[arg(long, requires_all = ["partition", "which"])]
    topic: Option<String>,
    /// Of one that hangs: its partition.
    #[arg(long, value_name = "N", conflicts_with = "id")]
    partition: Option<i32>,
    /// Of one that hangs: its first offset.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    start_offset: Option<i64>,
    /// Of one that hangs: its producer, instead of --start-offset.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i64).range(0..))]
    producer_id: Option<i64>,
    /// Only show it; that is done without --execute, too.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Do it.
    #[arg(long)]
    execute: bool,
}

/// Shows a transaction and, with `--execute`, aborts it.
///
/// # Errors
/// When there is no such transaction, it must not be aborted, or the cluster refuses or cannot be asked.
pub async fn run(brokers: &mut Brokers, args: &AbortArgs, style: Style) -> Result<(), Failure> {
    if let Some(id) = &args.id {
        return by_id(brokers, id, args, style).await;
    }
    let at = args.topic.as_deref().zip(args.partition);
    let which = (args.start_offset.map(Which::StartOffset)).or(args.producer_id.map(Which::Producer));
    let ((topic, partition), which) = at
        .zip(which)
        .expect("the command line has an id or a whole place");
    let hold = release::find(brokers, &Partition::new(topic, partition), which).await?;
    if args.execute {
        release::write_marker(brokers, &hold).await?;
    }
    if style == Style::Json {
        say_json(&json!({ "hanging": hold, "executed": args.execute, "aborted": args.execute }));
        return Ok(());
    }
    let written =
        (hold.last_written_ms).map_or_else(String::new, |at| format!(", last written at {}", dated(at)));
    say(&format!(
        "{}  hanging from offset {}, producer {}, epoch {}{written}, {} waiting",
        hold.at,
        hold.start_offset,
        hold.producer_id,
        hold.producer_epoch,
        counted(hold.waiting, "record")
    ));
    say(&match args.execute {
        true => format!("aborted it with a marker in {}", hold.at),
        false => DRY_RUN.to_owned(),
    });
    Ok(())
}

async fn by_id(brokers: &mut Brokers, id: &str, args: &AbortArgs, style: Style) -> Result<(), Failure> {
    let (known, view) = describe::ask(brokers, id).await?;
    let (name, stage) = (printable(id), known.stage());
    let next = format!("`millrace transaction describe {}`", as_argument(id));
    if stage == Stage::Committing {
        return Err(Failure::Refused(format!(
            "{name}: it is committed, and cannot be aborted; {next} shows which partitions still wait for their markers"
        )));
    }
    if style == Style::Text {
        (describe::lines(&view, OsClock::new().wall().0).iter()).for_each(|line| say(line));
    }
    if stage == Stage::Open && known.is_two_phase() {
        tell(
            "warning: its external coordinator may have committed its other parts; an abort here does not undo them",
        );
    }
    let executed = args.execute && stage == Stage::Open;
    let words = match stage {
        Stage::Open if !executed => DRY_RUN.to_owned(),
        Stage::Open => match fence::run(&mut brokers.cluster, &known).await? {
            Outcome::Aborted => format!(
                "aborted it in {}; producer {} is fenced at epoch {}",
                counted(known.partitions.len(), "partition"),
                known.producer_id,
                known.producer_epoch
            ),
            Outcome::Aborting => {
                format!("aborted it; its markers are not all written yet: {next} shows where")
            }
            Outcome::Committed => {
                return Err(Failure::Refused(format!(
                    "{name}: its producer has committed it meanwhile"
                )));
            }
            Outcome::Superseded => {
                return Err(Failure::Refused(format!(
                    "{name}: it has ended, and its producer has gone on before it could be seen how; {next} shows what is \
                     open now"
                )));
            }
        },
        Stage::Aborting => "Nothing was changed: it is being aborted already.".to_owned(),
        _ => "Nothing was changed. `millrace transaction list --hanging` shows what no coordinator knows."
            .to_owned(),
    };
    match style {
        Style::Json => {
            say_json(&json!({ "transaction": view, "executed": args.execute, "aborted": executed }))
        }
        Style::Text => say(&words),
    }
    Ok(())
}
