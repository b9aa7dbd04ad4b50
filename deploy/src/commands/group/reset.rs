//! `millrace group reset-offsets`, in the words of `kafka-consumer-groups`: shown first, done with `--execute`.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use host::{Clock as _, OsClock};
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::describe::described;
use super::scope::{self, Scope};
use crate::cluster::committed::{self, Committed};
use crate::cluster::coordinator::Key;
use crate::cluster::offsets::{self, Place};
use crate::cluster::refusal::{all_of, refuse, refuse_change};
use crate::cluster::{Cluster, coordinator};
use crate::commands::options::Bootstrap;
use crate::outcome::Failure;
use crate::terminal::table::{counted, table};
use crate::terminal::{Style, say, say_json, tell};
use crate::typed::{moment, seconds};

/// Options of `group reset-offsets`.
#[derive(Debug, Args)]
pub struct ResetArgs {
    #[command(flatten)]
    at: Bootstrap,
    /// Its name.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    group: String,
    /// A topic, or some of its partitions as in orders:0,1; may be repeated.
    #[arg(long = "topic", value_name = "TOPIC[:N,…]")]
    scopes: Vec<Scope>,
    /// Every partition in which the group has an offset; that is meant without --topic, too.
    #[arg(long, conflicts_with = "scopes")]
    all_topics: bool,
    #[command(flatten)]
    goal: Goal,
    /// Only show it; that is done without --execute, too.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Do it.
    #[arg(long)]
    execute: bool,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Goal {
    /// To the oldest record there is.
    #[arg(long)]
    to_earliest: bool,
    /// Behind the newest record.
    #[arg(long)]
    to_latest: bool,
    /// To this offset.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
    /// To the first record of this time or later, such as 2026-03-01T14:30; in UTC unless a zone is given.
    #[arg(long, value_name = "TIME", value_parser = moment)]
    to_datetime: Option<i64>,
    /// To the first record that is no older than this, such as 90m or 2d.
    #[arg(long, value_name = "SPAN", value_parser = seconds)]
    by_duration: Option<Duration>,
    /// So many records on from what is committed; back where it is negative.
    #[arg(long, value_name = "N")]
    shift_by: Option<i64>,
}

impl Goal {
    fn place(&self) -> Place {
        let ago = |span: Duration| {
            (OsClock::new().wall().0 - i64::try_from(span.as_millis()).unwrap_or(i64::MAX)).max(0)
        };
        let time = self.to_datetime.or(self.by_duration.map(ago)).map(Place::Time);
        let edge = if self.to_earliest {
            Place::Beginning
        } else {
            Place::End
        };
        self.to_offset.map(Place::At).or(time).unwrap_or(edge)
    }
}

#[derive(Debug, Serialize)]
struct Move {
    topic: String,
    partition: i32,
    committed: Option<i64>,
    new_offset: i64,
    log_start: i64,
    log_end: i64,
}

/// Shows where a group would go on, or lets it go on there.
///
/// # Errors
/// When it has members, or the cluster refuses or cannot be asked.
pub async fn run(args: &ResetArgs, style: Style) -> Result<(), Failure> {
    let (group, mut cluster) = (&args.group, Cluster::connect(&args.at.access()?).await?);
    let (state, _) = described(&mut cluster, group).await?;
    if !state.members.is_empty() {
        match refuse(ErrorCode::NON_EMPTY_GROUP, None, group) {
            Err(busy) if !args.execute => tell(&format!("warning: {busy}")),
            busy => busy?,
        }
    }
    let moves = plan(&mut cluster, args).await?;
    if args.execute {
        commit(&mut cluster, group, &moves).await?;
    }
    if style == Style::Json {
        say_json(&serde_json::json!({ "group": group, "partitions": moves, "executed": args.execute }));
        return Ok(());
    }
    let rows: Vec<_> = moves.iter().map(row).collect();
    let heading = [
        "topic",
        "partition",
        "committed",
        "new offset",
        "log end",
        "effect",
    ];
    table(&heading, &rows).iter().for_each(|line| say(line));
    say(&match args.execute {
        true => format!("{group} goes on there."),
        false => "This was a dry run; --execute does it.".to_owned(),
    });
    Ok(())
}

async fn plan(cluster: &mut Cluster, args: &ResetArgs) -> Result<Vec<Move>, Failure> {
    let (group, place) = (&args.group, args.goal.place());
    let known = committed::offsets(cluster, group).await?;
    let meant = scope::resolve(cluster, &scopes(args, &known)?).await?;
    let known: BTreeMap<_, _> = known
        .iter()
        .map(|one| ((&one.topic, one.partition), one.offset))
        .collect();
    let mut moves = Vec::new();
    for (topic, partitions) in &meant {
        for (partition, span) in offsets::of(cluster, topic, partitions, place).await? {
            let what = format!("{}-{partition}", topic.name);
            let committed = known.get(&(&topic.name, partition)).copied();
            let wanted = match (args.goal.shift_by, committed) {
                (None, _) => span.at,
                (Some(shift), Some(committed)) => committed.saturating_add(shift),
                (Some(_), None) => {
                    return Err(Failure::Refused(format!(
                        "{group} has no offset in {what} to shift; name partitions as in --topic {}:0,1",
                        topic.name
                    )));
                }
            };
            let new_offset = wanted.min(span.end).max(span.start);
            if new_offset != wanted {
                tell(&format!(
                    "warning: {what} has no offset {wanted}; the nearest is {new_offset}"
                ));
            }
            moves.push(Move {
                topic: topic.name.clone(),
                partition,
                committed,
                new_offset,
                log_start: span.start,
                log_end: span.end,
            });
        }
    }
    Ok(moves)
}

fn scopes(args: &ResetArgs, known: &[Committed]) -> Result<Vec<Scope>, Failure> {
    let unknown = format!(
        "{} has no offsets; `millrace group list` shows the groups",
        args.group
    );
    match (known.is_empty(), args.scopes.is_empty()) {
        (true, true) => {
            return Err(Failure::Refused(format!(
                "{unknown}, and --topic gives a new one its place"
            )));
        }
        (true, false) => tell(&format!("warning: {unknown}")),
        (false, false) => {}
        (false, true) => {
            let scope = |run: &[Committed]| Scope {
                topic: run[0].topic.clone(),
                partitions: Some(run.iter().map(|one| one.partition).collect()),
            };
            return Ok(known
                .chunk_by(|one, next| one.topic == next.topic)
                .map(scope)
                .collect());
        }
    }
    Ok(args.scopes.clone())
}

async fn commit(cluster: &mut Cluster, group: &str, moves: &[Move]) -> Result<(), Failure> {
    let topic = |run: &[Move]| {
        committed::to_commit(
            &run[0].topic,
            run.iter().map(|one| (one.partition, one.new_offset)),
        )
    };
    let question = OffsetCommitRequest {
        group_id: group.to_owned(),
        generation_id_or_member_epoch: -1,
        topics: moves
            .chunk_by(|one, next| one.topic == next.topic)
            .map(topic)
            .collect(),
        ..Default::default()
    };
    let moving = |_, answer: &OffsetCommitResponse| {
        let mut codes = answer
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|one| one.error_code);
        codes
            .find(|code| coordinator::is_moving(*code))
            .unwrap_or(ErrorCode::NONE)
    };
    let answer = coordinator::ask(cluster, Key::Group(group), committed::BY_NAME, &question, moving)
        .await?
        .answer;
    let mut results = Vec::new();
    for topic in &answer.topics {
        for one in &topic.partitions {
            // Somebody has joined since.
            if one.error_code == ErrorCode::UNKNOWN_MEMBER_ID {
                return refuse(ErrorCode::NON_EMPTY_GROUP, None, group);
            }
            results.push(refuse_change(
                one.error_code,
                None,
                &format!("{group} in {}-{}", topic.name, one.partition_index),
            ));
        }
    }
    let moved = results.iter().flatten().count();
    all_of(results).map_err(|refused| {
        Failure::Refused(format!(
            "{refused}\n{moved} of {} moved",
            counted(moves.len(), "offset")
        ))
    })
}

fn row(one: &Move) -> Vec<String> {
    let effect = match one.committed.map(|committed| one.new_offset - committed) {
        None | Some(0) => "-".to_owned(),
        Some(on @ 1..) => format!("skips {on}"),
        Some(back) => format!("reads {} again", -back),
    };
    let committed = one
        .committed
        .map_or_else(|| "-".to_owned(), |offset| offset.to_string());
    vec![
        one.topic.clone(),
        one.partition.to_string(),
        committed,
        one.new_offset.to_string(),
        one.log_end.to_string(),
        effect,
    ]
}
