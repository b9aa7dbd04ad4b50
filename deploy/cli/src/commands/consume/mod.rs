//! `millrace consume`: the records of a topic on standard output, alone or as a member of a group.

mod aborted;
pub mod args;
mod format;
mod member;
mod position;
pub mod protocol;
mod reader;
mod record;
mod timeout;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

use crate::cluster::Cluster;
use crate::error::CliError;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::table::pluralize;
use crate::terminal::{self, Style, TrackedStdout, eprint};

use args::ConsumeArgs;
use format::RecordFormat;
use member::{GroupMember, HeartbeatOutcome};
use reader::Fetcher;
use record::ConsumerRecord;
use timeout::ReadTimeout;

/// How often a member says that it lives: a third of what others use would still be enough (session timeout 45 s).
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

/// How often a member commits what it has printed.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// How long the group may take to hear what a member that ends has read.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The same for one that fails, or whose time is over already.
const CLOSE_ON_ERROR_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads until enough has come, the end is reached, or it is told to stop.
///
/// # Errors
/// When the cluster refuses, something is damaged, or no record comes for as long as `--timeout` allows.
pub async fn run(args: &ConsumeArgs, style: Style) -> Result<(), CliError> {
    let mut interrupt = Interrupt::new()?;
    let read_timeout = Rc::new(ReadTimeout::new(args.timeout));
    let mut printer = Printer::new(args, style, Rc::clone(&read_timeout));
    if let Some((mut fetcher, member)) = read_timeout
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
        // It has read enough.
        Err(CliError::StdoutClosed) => Ok(()),
        outcome => outcome,
    }
}

/// By partition, the offset behind what is printed. It is complete wherever reading is left.
type ConsumedOffsets = RefCell<BTreeMap<i32, i64>>;

async fn connect(
    args: &ConsumeArgs,
    read_timeout: &Rc<ReadTimeout>,
) -> Result<(Fetcher, Option<GroupMember>), CliError> {
    let conn_config = args.at.conn_config()?;
    read_timeout.set_wait_reason(Some("no broker has responded yet".to_owned()));
    let mut cluster = Cluster::connect(&conn_config).await?;
    let topic = cluster.topic(&args.topic).await?;
    for partition in &args.partitions {
        topic.check_partition(*partition)?;
    }
    let requested: Vec<i32> = match args.partitions.is_empty() {
        true => topic.leaders.keys().copied().collect(),
        false => args.partitions.clone(),
    };
    let mut fetcher = Fetcher::new(cluster, topic, args, Rc::clone(read_timeout));
    let Some(group) = &args.group else {
        fetcher.assign(&requested, &BTreeMap::new());
        return Ok((fetcher, None));
    };
    let mut group_cluster = Cluster::connect(&conn_config).await?;
    // So that it knows the others when this broker goes.
    group_cluster.metadata(&[]).await?;
    Ok((
        fetcher,
        Some(GroupMember::new(
            group_cluster,
            group,
            &args.topic,
            Rc::clone(read_timeout),
        )),
    ))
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
            Ok(Some(GenerationEnd::Lost)) => member.reset_generation(),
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

/// Commits what was printed and leaves. A coordinator that is gone is not waited for: the group will miss this member.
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
        committed = member.commit(consumed.take()).await;
        member.leave().await;
    };
    let _ = timeout(close_timeout, close).await;
    committed
}

/// Why a member's share of the partitions ended.
enum GenerationEnd {
    /// Others came or went.
    Rebalanced,
    /// The group no longer knows this member.
    Lost,
    /// Nothing more is to be read.
    Done,
}

/// Joins, and reads until others come or go.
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
    fetcher.assign(&partitions, &member.fetch_committed(&partitions).await?);
    // Side by side: a coordinator that is silent holds up no record.
    let outcome = tokio::select! {
        printed = print_all(fetcher, printer, consumed) => printed.map(|()| GenerationEnd::Done)?,
        outcome = heartbeat_loop(member, consumed) => outcome?,
    };
    if matches!(outcome, GenerationEnd::Rebalanced) {
        // Before others take the partitions over; what is refused is read once more.
        let _ = member.commit(consumed.clone().into_inner()).await;
    }
    Ok(outcome)
}

/// Says that it lives, and commits, until others come or go.
async fn heartbeat_loop(
    member: &mut GroupMember,
    consumed: &ConsumedOffsets,
) -> Result<GenerationEnd, CliError> {
    let (mut heartbeat, mut commit) = (ticker(HEARTBEAT_INTERVAL), ticker(COMMIT_INTERVAL));
    loop {
        tokio::select! {
            _ = commit.tick() => member.commit(consumed.clone().into_inner()).await?,
            _ = heartbeat.tick() => match member.heartbeat().await? {
                HeartbeatOutcome::Stable => {}
                HeartbeatOutcome::Rebalancing => return Ok(GenerationEnd::Rebalanced),
                HeartbeatOutcome::UnknownMember => return Ok(GenerationEnd::Lost),
            },
        }
    }
}

/// Reads and prints until it is enough.
async fn print_all(
    fetcher: &mut Fetcher,
    printer: &mut Printer,
    consumed: &ConsumedOffsets,
) -> Result<(), CliError> {
    while !printer.is_done(fetcher) {
        // Heartbeats and Ctrl-C get their turn also where the output is slow to take a large answer.
        tokio::task::yield_now().await;
        let records = fetcher.poll().await?;
        let printed = printer.print(&records);
        let mut consumed = consumed.borrow_mut();
        match (records.get(printed), records.last()) {
            // The rest belongs to whoever reads next.
            (Some(next), _) => drop(consumed.insert(next.partition, next.offset)),
            // All partitions are looked at once an answer, not once a batch.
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

/// Writes records and knows when there are enough.
struct Printer {
    template: Option<RecordFormat>,
    style: Style,
    max_messages: Option<u64>,
    read_timeout: Rc<ReadTimeout>,
    stdout_closed: bool,
}

impl Printer {
    fn new(args: &ConsumeArgs, style: Style, read_timeout: Rc<ReadTimeout>) -> Self {
        Self {
            template: args.format.clone(),
            style,
            max_messages: args.max_messages,
            read_timeout,
            stdout_closed: false,
        }
    }

    fn is_done(&self, fetcher: &Fetcher) -> bool {
        self.stdout_closed
            || self
                .max_messages
                .is_some_and(|max| max <= self.read_timeout.printed())
            || fetcher.is_at_end()
    }

    /// Writes as many of these as are wanted, and gives their number; none where nobody reads what is written.
    fn print(&mut self, records: &[ConsumerRecord]) -> usize {
        if records.is_empty() {
            return 0;
        }
        self.read_timeout.record_progress(0);
        let mut text = Vec::new();
        let left = self
            .max_messages
            .map_or(u64::MAX, |max| max.saturating_sub(self.read_timeout.printed()));
        let take = usize::try_from(left).unwrap_or(usize::MAX).min(records.len());
        for record in records.iter().take(take) {
            match (self.style, &self.template) {
                (Style::Json, _) => {
                    text.extend_from_slice(format::json(record).to_string().as_bytes());
                    text.push(b'\n');
                }
                (Style::Text, Some(template)) => template.write(record, &mut text),
                (Style::Text, None) => {
                    text.extend_from_slice(record.value.as_deref().unwrap_or_default());
                    text.push(b'\n');
                }
            }
        }
        if TrackedStdout
            .write_all(&text)
            .and_then(|()| TrackedStdout.flush())
            .is_err()
        {
            // A reader that has gone away has read enough. What it did not take in must not be committed as read.
            self.stdout_closed = true;
            return 0;
        }
        self.read_timeout.record_progress(take as u64);
        take
    }
}
