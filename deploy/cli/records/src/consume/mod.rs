//! `millrace consume`: prints the records of topics to standard output, standalone or as a group member.

pub mod aborted;
pub mod args;
mod connect;
mod decoder;
pub mod format;
mod json_string;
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

use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::collect_errors;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{self, Style, eprint};
use futures::TryStreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::Mutex;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use args::ConsumeArgs;
pub use decoder::Decoded;
use decoder::Decoder;
use format::RecordFormat;
use member::{GroupMember, HeartbeatOutcome, TopicOffsets};
pub use printer::{Formatter, Printer};
use reader::Fetcher;
pub use timeout::ReadTimeout;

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
    if let Some(until) = args.until {
        args.start().check_range(until)?;
    }
    let from_template =
        |template: RecordFormat| -> Formatter { Box::new(move |record, out| template.write(record, out)) };
    let read_timeout = Rc::new(ReadTimeout::new(args.timeout));
    let printer = Printer::new(
        args,
        style,
        args.format.clone().map(from_template),
        Rc::clone(&read_timeout),
    );
    read(&args.at.conn_config()?, args, printer, &read_timeout).await?;
    eprint(&format!("{} read", pluralize(read_timeout.printed(), "record")));
    Ok(())
}

/// Passes records to the printer until it is done, the end is reached, or a signal arrives.
///
/// # Errors
/// As for [`run`].
pub async fn read(
    conn_config: &ConnectionConfig,
    args: &ConsumeArgs,
    mut printer: Printer,
    read_timeout: &Rc<ReadTimeout>,
) -> Result<(), CliError> {
    let mut interrupt = Interrupt::new()?;
    if args.decode {
        let connecting = Decoder::connect(conn_config.clone(), args.schema_context.as_deref());
        let Some(decoder) = read_timeout.run(&mut interrupt, connecting).await? else {
            return Ok(());
        };
        printer.decoder = Some(decoder);
    }
    if let Some(group) = &args.share_group {
        share::consume(
            conn_config,
            args,
            group,
            &mut printer,
            read_timeout,
            &mut interrupt,
        )
        .await?;
    } else if let Some((mut fetchers, member)) = read_timeout
        .run(&mut interrupt, connect(conn_config, args, read_timeout))
        .await?
    {
        match member {
            None => {
                let consumed = RefCell::default();
                read_timeout
                    .run(&mut interrupt, print_all(&mut fetchers, &mut printer, &consumed))
                    .await?;
            }
            Some(member) => {
                consume_in_group(member, &mut fetchers, &mut printer, read_timeout, &mut interrupt).await?
            }
        }
        collect_errors(fetchers.iter().map(Fetcher::check_no_corruption))?;
    }
    match terminal::check_stdout() {
        // The reader of standard output has had enough, which is not an error.
        Err(CliError::StdoutClosed) => Ok(()),
        outcome => outcome,
    }
}

/// The offset after the last printed record of each partition. It is up to date wherever reading is cancelled.
type ConsumedOffsets = RefCell<TopicOffsets>;

async fn connect(
    conn_config: &ConnectionConfig,
    args: &ConsumeArgs,
    read_timeout: &Rc<ReadTimeout>,
) -> Result<(Vec<Fetcher>, Option<GroupMember>), CliError> {
    let (cluster, topics) = connect::to_topics(conn_config, args, read_timeout).await?;
    let mut unused = Some(cluster);
    let mut fetchers = Vec::new();
    for topic in &topics {
        let mut requested = flatten_lists(&args.partitions);
        for partition in &requested {
            topic.check_partition(*partition)?;
        }
        if requested.is_empty() && args.group.is_none() {
            requested.extend(topic.leaders.keys());
        }
        let cluster = match unused.take() {
            Some(cluster) => cluster,
            None => connect::again(conn_config).await?,
        };
        let mut fetcher = Fetcher::new(cluster, topic.clone(), args, Rc::clone(read_timeout));
        fetcher.assign(&requested, &BTreeMap::new());
        fetchers.push(fetcher);
    }
    let Some(group) = &args.group else {
        return Ok((fetchers, None));
    };
    let group_cluster = connect::again(conn_config).await?;
    let member = GroupMember::new(group_cluster, group, &topics, args, Rc::clone(read_timeout)).await?;
    Ok((fetchers, Some(member)))
}

async fn consume_in_group(
    mut member: GroupMember,
    fetchers: &mut [Fetcher],
    printer: &mut Printer,
    read_timeout: &ReadTimeout,
    interrupt: &mut Interrupt,
) -> Result<(), CliError> {
    loop {
        let consumed = ConsumedOffsets::default();
        let task = run_generation(&mut member, fetchers, printer, &consumed);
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
    fetchers: &mut [Fetcher],
    printer: &mut Printer,
    consumed: &ConsumedOffsets,
) -> Result<GenerationEnd, CliError> {
    let mut assignment = member.join().await?;
    member.report_assignment(&assignment);
    let Some(mut committed) = member.fetch_committed(&assignment).await? else {
        return Ok(GenerationEnd::Lost);
    };
    for fetcher in &mut *fetchers {
        let partitions = assignment.remove(fetcher.topic()).unwrap_or_default();
        fetcher.assign(
            &partitions,
            &committed.remove(fetcher.topic()).unwrap_or_default(),
        );
    }
    // Run concurrently, so that an unresponsive coordinator does not delay records.
    let outcome = tokio::select! {
        printed = print_all(fetchers, printer, consumed) => printed.map(|()| GenerationEnd::Done)?,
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
    let mut commit = interval(COMMIT_INTERVAL);
    commit.set_missed_tick_behavior(MissedTickBehavior::Delay);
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
    fetchers: &mut [Fetcher],
    printer: &mut Printer,
    consumed: &ConsumedOffsets,
) -> Result<(), CliError> {
    let printer = Mutex::new(printer);
    let mut topics: FuturesUnordered<_> = fetchers
        .iter_mut()
        .map(|fetcher| print_topic(fetcher, &printer, consumed))
        .collect();
    while topics.try_next().await? == Some(TopicEnd::AllRead) {}
    Ok(())
}

/// The reason why a topic is no longer read.
#[derive(PartialEq)]
enum TopicEnd {
    AllRead,
    PrinterDone,
}

async fn print_topic(
    fetcher: &mut Fetcher,
    printer: &Mutex<&mut Printer>,
    consumed: &ConsumedOffsets,
) -> Result<TopicEnd, CliError> {
    while printer.lock().await.records_left() > 0 {
        if fetcher.is_at_end() {
            return Ok(TopicEnd::AllRead);
        }
        // Let heartbeats and Ctrl-C run even while a slow output consumes a large response.
        tokio::task::yield_now().await;
        let records = fetcher.poll().await?;
        let mut printer = printer.lock().await;
        printer.prepare(&records).await?;
        let printed = printer.print(&records);
        let mut consumed = consumed.borrow_mut();
        let consumed = consumed.entry(fetcher.topic().to_owned()).or_default();
        if printer.records_left() == 0 {
            // As with Kafka's consumer, a partition that was not read before the exit gets its start position.
            for (partition, position) in fetcher.positions() {
                consumed.entry(partition).or_insert(position);
            }
        }
        match (records.get(printed), records.last()) {
            // The remaining records are left for the next consumer.
            (Some(next), _) => {
                consumed.insert(next.partition, next.offset);
            }
            // Update all partitions once per response, not once per batch.
            (None, Some(last)) if fetcher.has_buffered() => {
                consumed.insert(last.partition, last.offset + 1);
            }
            (None, _) => consumed.extend(fetcher.positions()),
        }
    }
    Ok(TopicEnd::PrinterDone)
}
