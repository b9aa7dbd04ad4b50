//! `millrace metadata`: shows past metadata, its changes and who made them. Also backs up and restores it.

mod backup;
mod backup_file;
mod clock_jumps;
pub mod point;
pub mod restore;
mod resume_retention;

use clap::Subcommand;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::table;
use cli_io::terminal::{self, Style, eprint, print, print_json, print_lines};
use clock_jumps::ClockJumps;
use findings::OriginView;
use host::{Clock as _, OsClock};
use metadata::delta::Delta;
use metadata::image::Image;
use metadata_history::history::{self, Blame, Change, Origin, Path, Step};
use point::{HistoryPoint, HistorySeek};
use serde_json::{Value, json};

const RECONNECT_BACKOFF: std::time::Duration = std::time::Duration::from_millis(500);

/// The top-level directories of the metadata tree.
const ROOT_DIRS: [&str; 14] = [
    "acls",
    "brokers",
    "client-metrics",
    "delegation-tokens",
    "features",
    "groups",
    "losses",
    "mirrors",
    "policies",
    "producer-ids",
    "quotas",
    "restarts",
    "topics",
    "users",
];

/// Metadata subcommands. A PATH is a value or a directory, such as /topics/orders/config; the default is the whole
/// tree.
#[derive(Debug, Subcommand)]
pub enum MetadataCommand {
    /// Show every retained change and who made it. With --json, one object per line.
    Log {
        /// Connection options.
        #[command(flatten)]
        at: ControllerArgs,
        /// Show only changes under this path.
        #[arg(default_value = "/", value_parser = parse_path)]
        path: Path,
        /// Start at this offset or time; `now` skips past changes.
        #[arg(long, value_name = "OFFSET|TIME", allow_hyphen_values = true)]
        from: Option<HistoryPoint>,
        /// Keep printing new changes until Ctrl-C.
        #[arg(long, short)]
        follow: bool,
    },
    /// Show the metadata values, now or at a point in the past.
    #[command(visible_alias = "describe")]
    Show {
        /// Connection options.
        #[command(flatten)]
        cluster: ControllerArgs,
        /// Show only values under this path.
        #[arg(default_value = "/", value_parser = parse_path)]
        path: Path,
        /// An offset, or a time such as 2026-03-01T14:30 (UTC).
        #[arg(
            long,
            value_name = "OFFSET|TIME",
            allow_hyphen_values = true,
            default_value = "now"
        )]
        at: HistoryPoint,
    },
    /// Show the differences between two points: offsets, times or `now`.
    Diff {
        /// Connection options.
        #[command(flatten)]
        at: ControllerArgs,
        /// The starting point.
        #[arg(allow_hyphen_values = true)]
        a: HistoryPoint,
        /// The end point.
        #[arg(allow_hyphen_values = true)]
        b: HistoryPoint,
        /// Show only differences under this path.
        #[arg(default_value = "/", value_parser = parse_path)]
        path: Path,
    },
    /// Show who last changed each value, from where and when, including removed values.
    Blame {
        /// Connection options.
        #[command(flatten)]
        at: ControllerArgs,
        /// Path of the values.
        #[arg(value_parser = parse_path)]
        path: Path,
    },
    /// Write the current metadata to one checksummed file that only its owner can read.
    Backup(backup::BackupArgs),
    /// Continue from older metadata: a backup, or what the controllers have after a rollback.
    ///
    /// To restore a backup, first start all controllers with empty directories. Without --execute, this only shows what
    /// would be lost, and which topics would be adopted from the brokers. An interrupted restore can be run again.
    Restore(restore::RestoreArgs),
    /// Resume the retention and compaction that a restore or rollback has paused.
    ///
    /// The older metadata may have a shorter retention than the cluster had. Without --execute, this only shows how much
    /// would be deleted.
    ResumeRetention(resume_retention::ResumeRetentionArgs),
}

/// Also accepts resource names in the style of `millrace config`, such as `topic:orders`.
///
/// # Errors
/// Returns a message that lists the top-level directories.
pub fn parse_path(text: &str) -> Result<Path, String> {
    let Ok(path) = match text.split_once(':') {
        Some((kind @ ("topic" | "broker" | "group"), name)) => format!("{kind}s/{name}").parse::<Path>(),
        _ => text.parse(),
    };
    if path.first_segment().is_none_or(|top| ROOT_DIRS.contains(&top)) {
        Ok(path)
    } else {
        Err(format!("a path must start with one of /{}", ROOT_DIRS.join(" /")))
    }
}

/// Runs a `metadata` subcommand.
///
/// # Errors
/// Fails if no controller serves the metadata, or the history does not cover the request.
pub fn run(command: &MetadataCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &MetadataCommand, style: Style) -> Result<(), CliError> {
    let open = async |at: &ControllerArgs, depth| MetadataHistory::open(&at.quorum().await?, depth).await;
    match command {
        MetadataCommand::Log {
            at,
            path,
            from,
            follow,
        } => log(at, path, *from, *follow, style).await,
        MetadataCommand::Show { cluster, path, at } => {
            let depth = if *at == HistoryPoint::Now {
                HistoryDepth::Latest
            } else {
                HistoryDepth::Full
            };
            show(open(cluster, depth).await?, path, *at, style).await
        }
        MetadataCommand::Diff { at, a, b, path } => {
            diff(open(at, HistoryDepth::Full).await?, [*a, *b], path, style).await
        }
        MetadataCommand::Blame { at, path } => blame(open(at, HistoryDepth::Full).await?, path, style).await,
        MetadataCommand::Backup(args) => backup::run(args, style).await,
        MetadataCommand::Restore(args) => restore::run(args, style).await,
        MetadataCommand::ResumeRetention(args) => resume_retention::run(args, style).await,
    }
}

async fn log(
    at: &ControllerArgs,
    path: &Path,
    from: Option<HistoryPoint>,
    follow: bool,
    style: Style,
) -> Result<(), CliError> {
    let mut history = MetadataHistory::open(&at.quorum().await?, HistoryDepth::Full).await?;
    let mut interrupt = follow.then(Interrupt::new).transpose()?;
    let mut has_started = from.is_none();
    let mut jumps = ClockJumps::default();
    while let Some(step) = history.next_step().await? {
        jumps.on_step(&step);
        has_started |= from
            .and_then(|from| from.compare_step(&step))
            .is_some_and(std::cmp::Ordering::is_ge);
        if has_started {
            show_step(&step, path, style)?;
        }
    }
    warn_of_clock_jumps(&jumps, from.as_slice());
    history.until = None;
    while let Some(interrupt) = &mut interrupt {
        tokio::select! {
            step = next_with_failover(&mut history, at) => step?.map_or(Ok(()), |step| show_step(&step, path, style))?,
            () = interrupt.recv() => break,
        }
    }
    Ok(())
}

fn warn_of_clock_jumps(jumps: &ClockJumps, points: &[HistoryPoint]) {
    let selects_by_time = points.iter().any(|point| matches!(point, HistoryPoint::Time(_)));
    if let Some(warning) = jumps.warning(OsClock::new().wall().0)
        && selects_by_time
    {
        eprint(&warning);
    }
}

/// Returns the state at each point.
async fn states_at<const N: usize>(
    history: MetadataHistory,
    points: [HistoryPoint; N],
) -> Result<[Result<Image, CliError>; N], CliError> {
    let mut seeks = points.map(HistorySeek::new);
    let mut jumps = ClockJumps::default();
    let on_step = |step: &Step| {
        jumps.on_step(step);
        seeks.iter_mut().for_each(|seek| seek.on_step(step));
    };
    let present = history.replay(on_step).await?;
    warn_of_clock_jumps(&jumps, &points);
    Ok(seeks.map(|seek| seek.finish(&present)))
}

/// Reconnects after a controller failover, so that `--follow` continues.
async fn next_with_failover(
    history: &mut MetadataHistory,
    at: &ControllerArgs,
) -> Result<Option<Step>, CliError> {
    loop {
        match history.next_step().await {
            Err(reason) if history.is_disconnected => eprint(&format!("{reason}; waiting for a controller")),
            step => return step,
        }
        while history.is_disconnected {
            tokio::time::sleep(RECONNECT_BACKOFF).await;
            if let Ok(quorum) = at.quorum().await {
                history.resume(&quorum).await.ok();
            }
        }
    }
}

fn show_step(step: &Step, path: &Path, style: Style) -> Result<(), CliError> {
    let last = step.after.next_offset.0 - 1;
    if step.origin.is_none() && step.before.is_empty() {
        eprint(&format!(
            "the history starts after offset {last}; run `millrace metadata describe --at {last}` to see \
             the state at that offset"
        ));
        return Ok(());
    }
    let changes = step.changes(path);
    let origin = step.origin.as_deref().map(OriginView::from);
    match (style, &origin) {
        _ if changes.is_empty() => return Ok(()),
        (Style::Json, _) => terminal::print_json_line(
            &json!({ "offset": last, "origin": origin, "changes": to_json(&changes) }),
        ),
        (Style::Text, Some(origin)) => {
            print(&format!("{last}  {}  {}", origin.time, origin.actor_and_reason()))
        }
        (Style::Text, None) => print(&format!(
            "{} to {last}  individual changes are not retained",
            step.before.next_offset
        )),
    }
    if style == Style::Text {
        changes.iter().for_each(|change| print(&format!("  {change}")));
    }
    terminal::check_stdout()
}

fn to_json(changes: &[Change]) -> Vec<Value> {
    changes
        .iter()
        .map(|change| json!({ "path": change.path.to_string(), "before": change.before, "after": change.after }))
        .collect()
}

fn not_found_error(path: &Path, when: &str) -> CliError {
    CliError::Failed(format!(
        "nothing found at {path} ({when}); run `millrace metadata describe` to list all paths"
    ))
}

async fn show(history: MetadataHistory, path: &Path, at: HistoryPoint, style: Style) -> Result<(), CliError> {
    let [state] = states_at(history, [at]).await?;
    let values = history::values(&state?, path);
    match style {
        _ if values.is_empty() => return Err(not_found_error(path, &at.to_string())),
        Style::Json => print_json(
            &values
                .into_iter()
                .map(|(path, value)| (path.to_string(), value.into()))
                .collect::<serde_json::Map<_, _>>(),
        ),
        Style::Text => values
            .iter()
            .for_each(|(path, value)| print(&format!("{path} = {value}"))),
    }
    Ok(())
}

async fn diff(
    history: MetadataHistory,
    points: [HistoryPoint; 2],
    path: &Path,
    style: Style,
) -> Result<(), CliError> {
    let [before, after] = states_at(history, points).await?;
    let before = before?;
    let after = after?;
    let changes = history::changes(&before, &after, &Delta::between(&before, &after), path);
    match style {
        Style::Json => print_json(&to_json(&changes)),
        Style::Text if changes.is_empty() => eprint(&format!("no differences at {path}")),
        Style::Text => changes.iter().for_each(|change| print(&change.to_string())),
    }
    Ok(())
}

async fn blame(history: MetadataHistory, path: &Path, style: Style) -> Result<(), CliError> {
    let mut blame = Blame::new(path.clone());
    history.replay(|step| blame.record_step(step)).await?;
    let view = |origin: Option<&Origin>| origin.map(OriginView::from);
    let lines = blame
        .last
        .iter()
        .map(|(path, (value, origin))| (path.to_string(), value, view(origin.as_deref())));
    let row = |(path, value, origin): (String, &Option<String>, Option<OriginView>)| {
        let value = value.as_deref().unwrap_or("(removed)").to_owned();
        match origin {
            Some(it) => vec![
                path,
                value,
                it.offset.to_string(),
                it.time.clone(),
                it.actor_and_reason(),
            ],
            None => vec![
                path,
                value,
                "-".to_owned(),
                "-".to_owned(),
                "not in the history".to_owned(),
            ],
        }
    };
    match style {
        _ if blame.last.is_empty() => return Err(not_found_error(path, "in the whole history")),
        Style::Json => print_json(
            &lines
                .map(|(path, value, origin)| json!({ "path": path, "value": value, "origin": origin }))
                .collect::<Vec<_>>(),
        ),
        Style::Text => print_lines(table(
            &["path", "value", "offset", "time", "by"],
            &lines.map(row).collect::<Vec<_>>(),
        )),
    }
    Ok(())
}
