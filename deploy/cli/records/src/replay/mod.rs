//! `millrace replay`: writes the records of a dead-letter topic back to the partitions that they came from.
//!
//! It stores no progress and deletes nothing. It must not write a tombstone.

mod args;
mod letters;
mod report;
mod sources;
mod writer;

use std::cell::Cell;

use cli_client::connection_config::ConnectionConfig;
use cli_client::offsets::{self, IsolationLevel, OffsetSpec};
use cli_client::{Cluster, TopicLeaders, groups};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{Style, eprint, print_result};

use crate::range::records::RecordReader;
pub use args::ReplayArgs;
use letters::{Restored, Restorer};
pub use report::{PartitionProgress, Replayed};
use writer::Writer;

/// Further dead letters with the same kind of problem are only counted.
const WARNINGS_MAX: u64 = 20;

/// Replays the dead letters and prints the result. Ctrl-C stops it after the records in flight.
///
/// # Errors
/// As for [`replay`], and if a dead letter was skipped.
pub fn run(args: &ReplayArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

/// Replays the dead letters or, with `--dry-run`, checks them. The result counts those that were skipped.
///
/// # Errors
/// Reading or writing fails, in which case the error says how to continue, or every selected dead letter was skipped.
pub async fn replay(
    conn_config: &ConnectionConfig,
    args: &ReplayArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<Replayed, CliError> {
    replay_until_stopped(conn_config, args, warn, &Cell::new(false)).await
}

async fn execute(args: &ReplayArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.at.conn_config()?;
    let mut interrupt = Interrupt::new()?;
    let is_stopped = Cell::new(false);
    let second_signal = async {
        interrupt.recv().await;
        is_stopped.set(true);
        eprint("stopping after the records in flight; press Ctrl-C again to exit at once");
        interrupt.recv().await;
    };
    let mut warn = |warning: &str| eprint(&format!("warning: {warning}"));
    let report = tokio::select! {
        report = replay_until_stopped(&conn_config, args, &mut warn, &is_stopped) => report?,
        () = second_signal => return Err(CliError::Failed("interrupted; another run may write duplicates".to_owned())),
    };
    print_result(style, &report, report.lines());
    if report.skipped > 0 {
        return Err(CliError::Failed(
            "some dead letters were skipped; see the warnings".to_owned(),
        ));
    }
    Ok(())
}

async fn replay_until_stopped(
    conn_config: &ConnectionConfig,
    args: &ReplayArgs,
    warn: &mut dyn FnMut(&str),
    is_stopped: &Cell<bool>,
) -> Result<Replayed, CliError> {
    args.offset
        .check_range(args.until.unwrap_or(OffsetSpec::Latest))?;
    if args.to.as_ref() == Some(&args.topic) {
        return Err(CliError::usage("--to must not be the dead-letter topic"));
    }
    let mut cluster = Cluster::connect(conn_config).await?;
    let mut topic = cluster.wait_for_topic(&args.topic, || {}).await?;
    let selected = select_ranges(&mut cluster, &topic, args, warn).await?;
    let mut partitions = selected.clone();
    let mut replayer = Replayer {
        args,
        warn,
        is_stopped,
        restorer: Restorer::default(),
        writer: Writer::new(Cluster::connect(conn_config).await?, args),
        report: Replayed::default(),
    };
    let mut failure = Vec::new();
    for progress in &mut partitions {
        let offsets = progress.next_offset..progress.end_offset;
        let letters = RecordReader::new(&mut cluster, &mut topic, progress.partition, offsets);
        let pushed = replayer.push_all(letters).await;
        let flushed = replayer.writer.flush().await;
        if let Some(last) = replayer.writer.take_last_offset() {
            progress.next_offset = last + 1;
        }
        if let Err(error) = flushed.and(pushed) {
            failure.push(format!(
                "stopped at offset {} of {}-{}: {error}",
                progress.next_offset, args.topic, progress.partition
            ));
            if !args.dry_run {
                failure.push("if a write has timed out, its records may still appear".to_owned());
            }
            break;
        }
        progress.next_offset = progress.end_offset;
    }
    let report = Replayed {
        topic: topic.name,
        written: !args.dry_run,
        destinations: replayer.writer.counts(),
        partitions,
        selected,
        ..replayer.report
    };
    if let Some(group) = &args.group
        && failure.is_empty()
        && report.skipped == 0
        && report.destinations.is_empty()
    {
        check_group_exists(&mut cluster, group).await?;
    }
    if !failure.is_empty() || report.skipped > 0 && report.destinations.is_empty() {
        failure.extend(report.lines());
        return Err(CliError::Failed(failure.join("\n")));
    }
    Ok(report)
}

/// Tells a mistyped group from one that has no dead letters.
async fn check_group_exists(cluster: &mut Cluster, group: &str) -> Result<(), CliError> {
    let (description, _) = groups::describe(cluster, group).await?;
    if description.kind() == groups::SHARE {
        return Ok(());
    }
    Err(CliError::Failed(format!(
        "no selected dead letter is from {group}, and there is no such share group; `millrace group list` lists the groups"
    )))
}

/// Fixes all end offsets before anything is written, because a replayed record may become a dead letter again.
async fn select_ranges(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    args: &ReplayArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<Vec<PartitionProgress>, CliError> {
    if let Some(planned) = &args.planned {
        return Ok(planned.clone());
    }
    let name = &topic.name;
    let mut indexes = Vec::from_iter(topic.leaders.keys().copied());
    if let Some(only) = args.partition {
        topic.check_partition(only)?;
        indexes = vec![only];
    }
    let mut resolve = async |spec| {
        offsets::resolve_with_isolation(cluster, topic, &indexes, spec, IsolationLevel::ReadCommitted).await
    };
    let starts = resolve(args.offset).await?;
    let ends = resolve(args.until.unwrap_or(OffsetSpec::Latest)).await?;
    if starts.values().all(|range| range.end < range.resolved) {
        return Err(CliError::Failed(format!(
            "--offset is past the end of {name}; `millrace topic describe {name}` shows its offsets"
        )));
    }
    let mut partitions = Vec::new();
    for (partition, range) in starts {
        if range.resolved < range.start {
            warn(&format!(
                "the dead letters of {name}-{partition} before offset {} have been deleted",
                range.start
            ));
        }
        let next_offset = range.resolved.min(range.end).max(range.start);
        let end_offset = ends[&partition].resolved.min(range.readable_end).max(next_offset);
        partitions.push(PartitionProgress {
            partition,
            next_offset,
            end_offset,
        });
    }
    Ok(partitions)
}

struct Replayer<'a> {
    args: &'a ReplayArgs,
    warn: &'a mut dyn FnMut(&str),
    is_stopped: &'a Cell<bool>,
    restorer: Restorer,
    writer: Writer<'a>,
    report: Replayed,
}

impl Replayer<'_> {
    async fn push_all(&mut self, mut letters: RecordReader<'_>) -> Result<(), CliError> {
        let ReplayArgs { topic, group, .. } = self.args;
        while let Some(letter) = letters.next().await? {
            if self.is_stopped.get() {
                return Err(CliError::Failed("interrupted".to_owned()));
            }
            if group.is_some() && letters::header(&letter, "group") != group.as_deref() {
                continue;
            }
            let partition = letter.partition;
            let offset = letter.offset;
            let mut count_problem = |count: &mut u64, outcome: &str, reason: &str| {
                *count += 1;
                if *count <= WARNINGS_MAX {
                    (self.warn)(&format!(
                        "offset {offset} of {topic}-{partition} {outcome}: {reason}"
                    ));
                }
            };
            match self
                .restorer
                .restore(&mut self.writer.cluster, self.args, letter)
                .await?
            {
                Restored::Original(record) => self.writer.push(record, offset).await?,
                Restored::Copy(record, reason) => {
                    // A dead letter has either all of the original's headers or none.
                    let lacks_headers = record.headers.is_empty();
                    self.writer.push(record, offset).await?;
                    self.report.copies += 1;
                    if lacks_headers {
                        count_problem(
                            &mut self.report.without_headers,
                            "lacks the original's headers",
                            &reason,
                        );
                    }
                }
                Restored::Skipped(reason) => count_problem(&mut self.report.skipped, "is skipped", &reason),
            }
        }
        Ok(())
    }
}
