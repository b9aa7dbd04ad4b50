//! `millrace consume`: the records of a topic on standard output, alone or as a member of a group.

mod aborted;
pub mod args;
mod format;
mod member;
mod patience;
pub mod protocol;
mod reader;
mod record;
mod track;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

use crate::cluster::Cluster;
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::table::counted;
use crate::terminal::{self, Answers, Style, tell};

use args::ConsumeArgs;
use format::Template;
use member::{Member, Standing};
use patience::Patience;
use reader::Reader;
use record::Record;

/// How often a member says that it lives: a third of what others use would still be enough (session timeout 45 s).
const HEARTBEAT: Duration = Duration::from_secs(3);

/// How often a member commits what it has printed.
const COMMIT: Duration = Duration::from_secs(5);

/// How long the group may take to hear what a member that ends has read.
const FAREWELL: Duration = Duration::from_secs(5);

/// The same for one that fails, or whose time is over already.
const HASTY_FAREWELL: Duration = Duration::from_millis(1500);

/// Reads until enough has come, the end is reached, or it is told to stop.
///
/// # Errors
/// When the cluster refuses, something is damaged, or no record comes for as long as `--timeout` allows.
pub async fn run(args: &ConsumeArgs, style: Style) -> Result<(), Failure> {
    let mut interrupt = Interrupt::new()?;
    let patience = Rc::new(Patience::new(args.timeout));
    let mut printer = Printer::new(args, style, Rc::clone(&patience));
    if let Some((mut reader, member)) = patience.within(&mut interrupt, begin(args, &patience)).await? {
        match member {
            None => {
                let read = RefCell::default();
                patience
                    .within(&mut interrupt, print_all(&mut reader, &mut printer, &read))
                    .await?;
            }
            Some(member) => in_group(member, &mut reader, &mut printer, &patience, &mut interrupt).await?,
        }
        reader.expect_sound()?;
    }
    tell(&format!("{} read", counted(patience.printed(), "record")));
    match terminal::delivered() {
        // It has read enough.
        Err(Failure::ReaderGone) => Ok(()),
        ended => ended,
    }
}

/// By partition, the offset behind what is printed. It is complete wherever reading is left.
type Read = RefCell<BTreeMap<i32, i64>>;

async fn begin(args: &ConsumeArgs, patience: &Rc<Patience>) -> Result<(Reader, Option<Member>), Failure> {
    let access = args.at.access()?;
    patience.is_busy_with(Some("no broker has answered yet".to_owned()));
    let mut cluster = Cluster::connect(&access).await?;
    let topic = cluster.topic(&args.topic).await?;
    for partition in &args.partitions {
        topic.expect_partition(*partition)?;
    }
    let wanted: Vec<i32> = match args.partitions.is_empty() {
        true => topic.leaders.keys().copied().collect(),
        false => args.partitions.clone(),
    };
    let mut reader = Reader::new(cluster, topic, args, Rc::clone(patience));
    let Some(group) = &args.group else {
        reader.read_from(&wanted, &BTreeMap::new());
        return Ok((reader, None));
    };
    let mut own = Cluster::connect(&access).await?;
    // So that it knows the others when this broker goes.
    own.metadata(&[]).await?;
    Ok((
        reader,
        Some(Member::new(own, group, &args.topic, Rc::clone(patience))),
    ))
}

async fn in_group(
    mut member: Member,
    reader: &mut Reader,
    printer: &mut Printer,
    patience: &Patience,
    interrupt: &mut Interrupt,
) -> Result<(), Failure> {
    loop {
        let read = Read::default();
        let turn = turn(&mut member, reader, printer, &read);
        match patience.within(interrupt, turn).await {
            Ok(Some(Share::Rebalanced)) => {}
            Ok(Some(Share::Lost)) => member.forget(),
            Ok(Some(Share::Done) | None) => return take_leave(&mut member, &read, FAREWELL).await,
            Err(failure) => {
                if let Err(also) = take_leave(&mut member, &read, HASTY_FAREWELL).await {
                    tell(&also.to_string());
                }
                return Err(failure);
            }
        }
    }
}

/// Commits what was printed and leaves. A coordinator that is gone is not waited for: the group will miss this member.
async fn take_leave(member: &mut Member, read: &Read, limit: Duration) -> Result<(), Failure> {
    let mut committed = Err(Failure::Refused(format!(
        "what was read last may not be committed: the group did not answer within {} s",
        limit.as_secs_f64()
    )));
    let words = async {
        committed = member.commit(read.take()).await;
        member.leave().await;
    };
    let _ = timeout(limit, words).await;
    committed
}

/// Why a member's share of the partitions ended.
enum Share {
    /// Others came or went.
    Rebalanced,
    /// The group no longer knows this member.
    Lost,
    /// Nothing more is to be read.
    Done,
}

/// Joins, and reads until others come or go.
async fn turn(
    member: &mut Member,
    reader: &mut Reader,
    printer: &mut Printer,
    read: &Read,
) -> Result<Share, Failure> {
    let partitions = member.join().await?;
    tell(&format!(
        "member {} of {}: partitions {partitions:?}",
        member.id(),
        member.group()
    ));
    reader.read_from(&partitions, &member.positions(&partitions).await?);
    // Side by side: a coordinator that is silent holds up no record.
    let ended = tokio::select! {
        printed = print_all(reader, printer, read) => printed.map(|()| Share::Done)?,
        ended = stay(member, read) => ended?,
    };
    if matches!(ended, Share::Rebalanced) {
        // Before others take the partitions over; what is refused is read once more.
        let _ = member.commit(read.clone().into_inner()).await;
    }
    Ok(ended)
}

/// Says that it lives, and commits, until others come or go.
async fn stay(member: &mut Member, read: &Read) -> Result<Share, Failure> {
    let (mut heartbeat, mut commit) = (ticks(HEARTBEAT), ticks(COMMIT));
    loop {
        tokio::select! {
            _ = commit.tick() => member.commit(read.clone().into_inner()).await?,
            _ = heartbeat.tick() => match member.heartbeat().await? {
                Standing::Stable => {}
                Standing::Rebalancing => return Ok(Share::Rebalanced),
                Standing::Unknown => return Ok(Share::Lost),
            },
        }
    }
}

/// Reads and prints until it is enough.
async fn print_all(reader: &mut Reader, printer: &mut Printer, read: &Read) -> Result<(), Failure> {
    while !printer.has_enough(reader) {
        // Heartbeats and Ctrl-C get their turn also where the output is slow to take a large answer.
        tokio::task::yield_now().await;
        let records = reader.next().await?;
        let printed = printer.print(&records);
        let mut read = read.borrow_mut();
        match (records.get(printed), records.last()) {
            // The rest belongs to whoever reads next.
            (Some(next), _) => drop(read.insert(next.partition, next.offset)),
            // All partitions are looked at once an answer, not once a batch.
            (None, Some(last)) if reader.has_unread() => drop(read.insert(last.partition, last.offset + 1)),
            (None, _) => read.extend(reader.positions()),
        }
    }
    Ok(())
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Writes records and knows when there are enough.
struct Printer {
    template: Option<Template>,
    style: Style,
    most: Option<u64>,
    patience: Rc<Patience>,
    reader_gone: bool,
}

impl Printer {
    fn new(args: &ConsumeArgs, style: Style, patience: Rc<Patience>) -> Self {
        Self {
            template: args.format.clone(),
            style,
            most: args.max_messages,
            patience,
            reader_gone: false,
        }
    }

    fn has_enough(&self, reader: &Reader) -> bool {
        self.reader_gone
            || self.most.is_some_and(|most| most <= self.patience.printed())
            || reader.is_at_end()
    }

    /// Writes as many of these as are wanted, and gives their number; none where nobody reads what is written.
    fn print(&mut self, records: &[Record]) -> usize {
        if records.is_empty() {
            return 0;
        }
        self.patience.renew(0);
        let mut text = Vec::new();
        let left = self
            .most
            .map_or(u64::MAX, |most| most.saturating_sub(self.patience.printed()));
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
        if Answers.write_all(&text).and_then(|()| Answers.flush()).is_err() {
            // A reader that has gone away has read enough. What it did not take in must not be committed as read.
            self.reader_gone = true;
            return 0;
        }
        self.patience.renew(take as u64);
        take
    }
}
