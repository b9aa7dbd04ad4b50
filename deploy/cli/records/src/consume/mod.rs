//! `millrace consume`: prints the records of a topic to standard output, standalone or as a group member.

pub mod aborted;
pub mod args;
mod connect;
mod decoder;
mod format;
mod member;
mod position;
mod printer;
pub mod protocol;
mod reader;
pub mod record;
mod share;
mod timeout;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{self, Style, eprint};
use tokio::time::{Interval, MissedTickBehavior, interval, sleep, timeout};

use args::ConsumeArgs;
use decoder::Decoder;
use member::{GroupMember, HeartbeatOutcome};
use printer::Printer;
use reader::Fetcher;
use timeout::ReadTimeout;

/// The interval at which a member commits the records it has printed.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout for the final commit when a member exits.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The same timeout after an error, or after `--timeout` has expired.
const CLOSE_ON_ERROR_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads until the record limit or the end is reached, or a signal arrives.
///
/// # Errors
/// Fails if the cluster rejects a request, data is corrupt, or no record arrives within `--timeout`.
pub fn run(args: &ConsumeArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ConsumeArgs, style: Style) -> Result<(), CliError> {
    let mut interrupt = Interrupt::new()?;
    let read_timeout = Rc::new(ReadTimeout::new(args.timeout));
    let mut printer = Printer::new(args, style, Rc::clone(&read_timeout));
    if args.decode {
        let connecting = read_timeout.run(&mut interrupt, Decoder::connect(args.at.conn_config()?));
        let Some(decoder) = connecting.await? else {
            return Ok(());
        };
        printer.decoder = Some(decoder);
    }
    if let Some(group) = &args.share_group {
        share::consume(args, group, &mut printer, &read_timeout, &mut interrupt).await?;
    } else if let Some((mut fetcher, member)) = read_timeout
        .run(&mut interrupt, connect(args, &read_timeout))
        .await?
    {
        match member {
            None => {
                let consumed = RefCell::default();
                read_timeout
                    .run(&mut interrupt, print_all(&mut fetcher, &mut printer, &consumed))
                    .await?;
            }
            Some(member) => {
                consume_in_group(member, &mut fetcher, &mut printer, &read_timeout, &mut interrupt).await?
            }
        }
        fetcher.check_no_corruption()?;
    }
    eprint(&format!("{} read", pluralize(read_timeout.printed(), "record")));
    match terminal::check_stdout() {
        // The reader of standard output has had enough, which is not an error.
        Err(CliError::StdoutClosed) => Ok(()),
        outcome => outcome,
    }
}

/// The offset after the last printed record of each partition. It is up to date wherever reading is cancelled.
type ConsumedOffsets = RefCell<BTreeMap<i32, i64>>;

async fn connect(
    args: &ConsumeArgs,
    read_timeout: &Rc<ReadTimeout>,
) -> Result<(Fetcher, Option<GroupMember>), CliError> {
    let (cluster, topic) = connect::to_topic(args, read_timeout).await?;
    for partition in &args.partitions {
        topic.check_partition(*partition)?;
    }
    let requested: Vec<i32> = if args.partitions.is_empty() {
        topic.leaders.keys().copied().collect()
    } else {
        args.partitions.clone()
    };
    let mut fetcher = Fetcher::new(cluster, topic, args, Rc::clone(read_timeout));
    let Some(group) = &args.group else {
        fetcher.assign(&requested, &BTreeMap::new());
        return Ok((fetcher, None));
    };
    let group_cluster = connect::for_coordinator(args).await?;
    let member = GroupMember::new(group_cluster, group, args, Rc::clone(read_timeout)).await?;
    Ok((fetcher, Some(member)))
}

async fn consume_in_group(
    mut member: GroupMember,
    fetcher: &mut Fetcher,
    printer: &mut Printer,
    read_timeout: &ReadTimeout,
    interrupt: &mut Interrupt,
) -> Result<(), CliError> {
    loop {
        let consumed = ConsumedOffsets::default();
        let task = run_generation(&mut member, fetcher, printer, &consumed);
        match read_timeout.run(interrupt, task).await {
            Ok(Some(GenerationEnd::Rebalanced)) => {}
            Ok(Some(GenerationEnd::Lost)) => member.reset(),
            Ok(Some(GenerationEnd::Done) | None) => {
                return commit_and_leave(&mut member, &consumed, CLOSE_TIMEOUT).await;
            }
            Err(error) => {
                if let Err(close_error) =
                    commit_and_leave(&mut member, &consumed, CLOSE_ON_ERROR_TIMEOUT).await
                {
                    eprint(&close_error.to_string());
                }
                return Err(error);
            }
        }
    }
}

/// Commits the printed records and leaves. Does not wait for an unavailable coordinator: the member's session then
/// expires.
async fn commit_and_leave(
    member: &mut GroupMember,
    consumed: &ConsumedOffsets,
    close_timeout: Duration,
) -> Result<(), CliError> {
    let mut committed = Err(CliError::Failed(format!(
        "the last offsets may not be committed: the group coordinator did not respond within {} s",
        close_timeout.as_secs_f64()
    )));
    let close = async {
        committed = member.commit(consumed.take()).await.map(drop);
        member.leave().await;
    };
    let _ = timeout(close_timeout, close).await;
    committed
}

/// The reason why a member's assignment ended.
enum GenerationEnd {
    /// Members joined or left.
    Rebalanced,
    /// The group no longer knows this member.
    Lost,
    /// There is nothing more to read.
    Done,
}

/// Joins the group and reads until the next rebalance.
async fn run_generation(
    member: &mut GroupMember,
    fetcher: &mut Fetcher,
    printer: &mut Printer,
    consumed: &ConsumedOffsets,
) -> Result<GenerationEnd, CliError> {
    let partitions = member.join().await?;
    eprint(&format!(
        "member {} of {}: partitions {partitions:?}",
        member.id(),
        member.group()
    ));
    let Some(committed) = member.fetch_committed(&partitions).await? else {
        return Ok(GenerationEnd::Lost);
    };
    fetcher.assign(&partitions, &committed);
    // Run concurrently, so that an unresponsive coordinator does not delay records.
    let outcome = tokio::select! {
        printed = print_all(fetcher, printer, consumed) => printed.map(|()| GenerationEnd::Done)?,
        outcome = heartbeat_loop(member, consumed) => outcome?,
    };
    if matches!(outcome, GenerationEnd::Rebalanced) {
        // Commit before the next join lets other members take over. If that is rejected, the records are read again.
        let _ = member.commit(consumed.clone().into_inner()).await;
    }
    Ok(outcome)
}

/// Sends heartbeats and commits until the next rebalance.
async fn heartbeat_loop(
    member: &mut GroupMember,
    consumed: &ConsumedOffsets,
) -> Result<GenerationEnd, CliError> {
    // The first heartbeat acknowledges the new assignment, so it is due at once.
    let mut heartbeat = pin!(sleep(Duration::ZERO));
    let mut commit = ticker(COMMIT_INTERVAL);
    loop {
        let outcome = tokio::select! {
            _ = commit.tick() => member.commit(consumed.clone().into_inner()).await?,
            () = &mut heartbeat => {
                let outcome = member.heartbeat().await?;
                heartbeat.set(sleep(member.heartbeat_delay()));
                outcome
            }
        };
        match outcome {
            HeartbeatOutcome::Stable => {}
            HeartbeatOutcome::Rebalancing => return Ok(GenerationEnd::Rebalanced),
            HeartbeatOutcome::UnknownMember => return Ok(GenerationEnd::Lost),
        }
    }
}

/// Reads and prints records until the printer is done.
async fn print_all(
    fetcher: &mut Fetcher,
    printer: &mut Printer,
    consumed: &ConsumedOffsets,
) -> Result<(), CliError> {
    while 0 < printer.records_left() && !fetcher.is_at_end() {
        // Let heartbeats and Ctrl-C run even while a slow output consumes a large response.
        tokio::task::yield_now().await;
        let records = fetcher.poll().await?;
        printer.prepare(&records).await?;
        let printed = printer.print(&records);
        let mut consumed = consumed.borrow_mut();
        match (records.get(printed), records.last()) {
            // The remaining records are left for the next consumer.
            (Some(next), _) => drop(consumed.insert(next.partition, next.offset)),
            // Update all partitions once per response, not once per batch.
            (None, Some(last)) if fetcher.has_buffered() => {
                consumed.insert(last.partition, last.offset + 1);
            }
            (None, _) => consumed.extend(fetcher.positions()),
        }
    }
    Ok(())
}

fn ticker(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
