//! `millrace group reset-offsets`, with the options of `kafka-consumer-groups`. It is a dry run unless `--execute` is
//! given.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use cli_client::coordinator::CoordinatorKey;
use cli_client::errors::{check_error, check_write_error, collect_errors};
use cli_client::group_offsets::{self, CommittedOffset};
use cli_client::offsets::{self, OffsetSpec};
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, coordinator, groups, permissions, share_groups};
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::terminal::table::{or_dash, pluralize, table};
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use cli_io::time::parse_time;
use host::{Clock as _, OsClock};
use metadata::security::Operation;
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::scope::{self, TopicSelector};

/// The columns of [`row`].
pub const HEADING: [&str; 6] = [
    "topic",
    "partition",
    "committed",
    "new offset",
    "log end",
    "effect",
];

/// Options of `group reset-offsets`.
#[derive(Debug, Args)]
pub struct ResetArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The group name.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub group: String,
    /// A topic, or specific partitions as in orders:0,1; may be repeated.
    #[arg(short = 't', long = "topic", value_name = "TOPIC[:N,…]")]
    scopes: Vec<TopicSelector>,
    /// Reset every partition in which the group has an offset. This is the default without --topic.
    #[arg(long, conflicts_with = "scopes")]
    all_topics: bool,
    #[command(flatten)]
    goal: ResetTarget,
    /// Create a group that does not exist yet as a share group. An existing share group does not need this.
    #[arg(long)]
    share: bool,
    /// Only show the new offsets. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Reset the offsets.
    #[arg(long)]
    execute: bool,
    /// The result of a dry run, which takes the place of the topics and the target.
    #[arg(skip)]
    pub planned: Option<Vec<OffsetReset>>,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct ResetTarget {
    /// Reset to the oldest available record.
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the end of the log.
    #[arg(long)]
    to_latest: bool,
    /// Reset to this offset.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
    /// Reset to the first record at or after this time, such as 2026-03-01T14:30; UTC unless a zone is given.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    to_datetime: Option<i64>,
    /// Reset to the first record that is no older than this, such as 90m or 2d.
    #[arg(long, value_name = "SPAN", allow_hyphen_values = true, value_parser = parse_age)]
    by_duration: Option<Duration>,
    /// Move the committed offset forward by this many records, or back if negative.
    #[arg(long, value_name = "N")]
    shift_by: Option<i64>,
}

impl ResetTarget {
    fn offset_spec(&self) -> OffsetSpec {
        let ago = |range: Duration| {
            (OsClock::new().wall().0 - i64::try_from(range.as_millis()).unwrap_or(i64::MAX)).max(0)
        };
        let time = self
            .to_datetime
            .or(self.by_duration.map(ago))
            .map(OffsetSpec::Timestamp);
        let edge = if self.to_earliest {
            OffsetSpec::Earliest
        } else {
            OffsetSpec::Latest
        };
        self.to_offset.map(OffsetSpec::Offset).or(time).unwrap_or(edge)
    }
}

/// A timeout of -1 has no limit, but here that would turn a forgotten unit into a reset to the beginning.
fn parse_age(text: &str) -> Result<Duration, String> {
    if text.trim().parse().is_ok_and(|number: f64| number < 0.0) {
        return Err("add a unit, as in -1h".to_owned());
    }
    parse_duration(text.trim().trim_start_matches('-'))
}

/// The new offset of one partition.
#[derive(Clone, Debug, Serialize)]
pub struct OffsetReset {
    pub topic: String,
    pub partition: i32,
    committed: Option<i64>,
    pub new_offset: i64,
    log_start: i64,
    pub log_end: i64,
}

/// Prints the new offsets and, with `--execute`, commits them.
///
/// # Errors
/// Fails if the group has members, or the cluster is unreachable or rejects the request.
pub async fn run(args: &ResetArgs, style: Style) -> Result<(), CliError> {
    let group = &args.group;
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    let resets = reset(&mut cluster, args, &mut eprint).await?;
    if style == Style::Json {
        print_json(&serde_json::json!({ "group": group, "partitions": resets, "executed": args.execute }));
        return Ok(());
    }
    let rows: Vec<_> = resets.iter().map(row).collect();
    print_lines(table(&HEADING, &rows));
    print(&if args.execute {
        format!("The offsets of group {group} were reset.")
    } else {
        "This was a dry run; add --execute to reset the offsets.".to_owned()
    });
    Ok(())
}

/// Computes the new offsets and, with `--execute`, commits them. Passes each warning to `warn`.
///
/// # Errors
/// As [`run`].
pub async fn reset(
    cluster: &mut Cluster,
    args: &ResetArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<Vec<OffsetReset>, CliError> {
    let group = &args.group;
    let (state, _) = groups::describe(cluster, group).await?;
    if state.member_count() > 0 {
        match check_error(ErrorCode::NON_EMPTY_GROUP, None, group) {
            Err(non_empty) if !args.execute => warn(&format!("warning: {non_empty}")),
            non_empty => non_empty?,
        }
    }
    let is_share = args.share || state.kind() == groups::SHARE;
    let committed_offsets = if is_share {
        start_offsets(cluster, group).await?
    } else {
        group_offsets::fetch_offsets(cluster, group).await?
    };
    let resets = match &args.planned {
        Some(planned) => check_unchanged(group, planned, &committed_offsets).map(|()| planned.clone())?,
        None => plan(cluster, args, &committed_offsets, warn).await?,
    };
    match (args.execute, is_share) {
        (false, _) if args.dry_run => check_permissions(cluster, group, &resets).await?,
        (false, _) => {}
        (true, false) => commit(cluster, group, &resets).await?,
        (true, true) => set_start_offsets(cluster, group, &resets).await?,
    }
    Ok(resets)
}

/// A group that has committed since would skip or repeat other records than the dry run showed.
fn check_unchanged(
    group: &str,
    planned: &[OffsetReset],
    committed_offsets: &[CommittedOffset],
) -> Result<(), CliError> {
    let current = by_partition(committed_offsets);
    for reset in planned {
        if current.get(&(&reset.topic, reset.partition)).copied() != reset.committed {
            return Err(CliError::Failed(format!(
                "the offset of {group} in {}-{} has changed since the dry run, so nothing was reset; repeat the dry run",
                reset.topic, reset.partition
            )));
        }
    }
    Ok(())
}

fn by_partition(offsets: &[CommittedOffset]) -> BTreeMap<(&String, i32), i64> {
    offsets
        .iter()
        .map(|committed| ((&committed.topic, committed.partition), committed.offset))
        .collect()
}

async fn check_permissions(
    cluster: &mut Cluster,
    group: &str,
    resets: &[OffsetReset],
) -> Result<(), CliError> {
    permissions::check_group(cluster, group, Operation::Read).await?;
    for of_topic in resets.chunk_by(|reset, next| reset.topic == next.topic) {
        permissions::check_topic(cluster.any(), &of_topic[0].topic, Operation::Read).await?;
    }
    Ok(())
}

/// Returns the start offsets of a share group, which take the place of committed offsets.
pub(super) async fn start_offsets(
    cluster: &mut Cluster,
    group: &str,
) -> Result<Vec<CommittedOffset>, CliError> {
    let partitions = share_groups::offsets(cluster, group).await?.into_iter();
    let offsets = partitions.filter_map(|reset| {
        Some(CommittedOffset {
            offset: reset.start_offset?,
            topic: reset.topic,
            partition: reset.partition,
        })
    });
    Ok(offsets.collect())
}

async fn set_start_offsets(
    cluster: &mut Cluster,
    group: &str,
    resets: &[OffsetReset],
) -> Result<(), CliError> {
    let partition = |reset: &OffsetReset| AlterShareGroupOffsetsRequestPartition {
        partition_index: reset.partition,
        start_offset: reset.new_offset,
    };
    let topics = resets.chunk_by(|item, next| item.topic == next.topic).map(|run| {
        AlterShareGroupOffsetsRequestTopic {
            topic_name: run[0].topic.clone(),
            partitions: run.iter().map(partition).collect(),
        }
    });
    share_groups::alter_offsets(cluster, group, topics.collect()).await
}

async fn plan(
    cluster: &mut Cluster,
    args: &ResetArgs,
    committed_offsets: &[CommittedOffset],
    warn: &mut dyn FnMut(&str),
) -> Result<Vec<OffsetReset>, CliError> {
    let group = &args.group;
    let spec = args.goal.offset_spec();
    let selected = scope::resolve(cluster, &scopes(args, committed_offsets, warn)?).await?;
    let committed_offsets = by_partition(committed_offsets);
    let mut resets = Vec::new();
    for (topic, partitions) in &selected {
        for (partition, range) in offsets::resolve(cluster, topic, partitions, spec).await? {
            let what = format!("{}-{partition}", topic.name);
            let committed = committed_offsets.get(&(&topic.name, partition)).copied();
            let requested = match (args.goal.shift_by, committed) {
                (None, _) => range.resolved,
                (Some(shift), Some(committed)) => committed.saturating_add(shift),
                (Some(_), None) => {
                    return Err(CliError::Failed(format!(
                        "{group} has no committed offset in {what} to shift; select partitions \
                         explicitly, as in --topic {}:0,1",
                        topic.name
                    )));
                }
            };
            let new_offset = requested.min(range.end).max(range.start);
            if new_offset != requested {
                warn(&format!(
                    "warning: offset {requested} is out of range for {what}; using the nearest offset, {new_offset}"
                ));
            }
            resets.push(OffsetReset {
                topic: topic.name.clone(),
                partition,
                committed,
                new_offset,
                log_start: range.start,
                log_end: range.end,
            });
        }
    }
    Ok(resets)
}

fn scopes(
    args: &ResetArgs,
    committed_offsets: &[CommittedOffset],
    warn: &mut dyn FnMut(&str),
) -> Result<Vec<TopicSelector>, CliError> {
    let unknown = format!(
        "{} has no committed offsets; run `millrace group list` to list the groups",
        args.group
    );
    match (committed_offsets.is_empty(), args.scopes.is_empty()) {
        (true, true) => {
            return Err(CliError::Failed(format!(
                "{unknown}, or use --topic to set the offsets of a new group"
            )));
        }
        (true, false) => warn(&format!("warning: {unknown}")),
        (false, false) => {}
        (false, true) => {
            let scope = |run: &[CommittedOffset]| TopicSelector {
                topic: run[0].topic.clone(),
                partitions: Some(run.iter().map(|item| item.partition).collect()),
            };
            return Ok(committed_offsets
                .chunk_by(|item, next| item.topic == next.topic)
                .map(scope)
                .collect());
        }
    }
    Ok(args.scopes.clone())
}

async fn commit(cluster: &mut Cluster, group: &str, resets: &[OffsetReset]) -> Result<(), CliError> {
    let topic = |run: &[OffsetReset]| {
        group_offsets::commit_topic(
            &run[0].topic,
            run.iter().map(|item| (item.partition, item.new_offset)),
        )
    };
    let request = OffsetCommitRequest {
        group_id: group.to_owned(),
        generation_id_or_member_epoch: -1,
        topics: resets
            .chunk_by(|item, next| item.topic == next.topic)
            .map(topic)
            .collect(),
        ..Default::default()
    };
    let coordinator_error = |_, response: &OffsetCommitResponse| {
        let mut codes = response
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|item| item.error_code);
        codes
            .find(|code| coordinator::is_unavailable(*code))
            .unwrap_or(ErrorCode::NONE)
    };
    let response = coordinator::call(
        cluster,
        CoordinatorKey::Group(group),
        group_offsets::MAX_TOPIC_NAME_VERSION,
        &request,
        coordinator_error,
    )
    .await?
    .response;
    let mut results = Vec::new();
    for topic in &response.topics {
        for item in &topic.partitions {
            // A member has joined in the meantime.
            if item.error_code == ErrorCode::UNKNOWN_MEMBER_ID {
                return check_error(ErrorCode::NON_EMPTY_GROUP, None, group);
            }
            results.push(check_write_error(
                item.error_code,
                None,
                &format!("{group} in {}-{}", topic.name, item.partition_index),
            ));
        }
    }
    let moved = results.iter().flatten().count();
    collect_errors(results).map_err(|rejected| {
        CliError::Failed(format!(
            "{rejected}\n{moved} of {} reset",
            pluralize(resets.len(), "offset")
        ))
    })
}

/// Formats a reset under [`HEADING`].
pub fn row(item: &OffsetReset) -> Vec<String> {
    let effect = match item.committed.map(|committed| item.new_offset - committed) {
        None | Some(0) => "-".to_owned(),
        Some(on @ 1..) => format!("skips {on}"),
        Some(back) => format!("reads {} again", -back),
    };
    vec![
        item.topic.clone(),
        item.partition.to_string(),
        or_dash(item.committed),
        item.new_offset.to_string(),
        item.log_end.to_string(),
        effect,
    ]
}
