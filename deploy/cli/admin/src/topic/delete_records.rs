//! `millrace topic delete-records`: raises the log start offsets of a topic's partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use cli_client::TopicLeaders;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::CHANGE_TIMEOUT_MS;
use cli_client::end_offsets::TopicPartition;
use cli_client::errors::check_write_error;
use cli_client::fan_out::BrokerFanOut;
use cli_client::offsets::{self, OffsetSpec, PartitionOffsets};
use cli_client::options::BootstrapArgs;
use cli_client::unavailable::no_leader_message;
use cli_io::error::{CliError, MAY_STILL_APPLY};
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use host::{Clock as _, OsClock};
use serde_json::{Value, json};
use wire::ErrorCode;
use wire::messages::DeleteRecordsRequest;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};

use super::unread;
use crate::report::ChangeReport;

/// Longer than a leader waits for its followers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// Options of `topic delete-records`.
#[derive(Debug, Args)]
pub struct DeleteRecordsArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic name.
    pub name: String,
    /// The first record to keep: an offset, a time such as 2026-03-01T14:30 (UTC unless a zone is given),
    /// @SECONDS or @MILLISECONDS, an age such as -7d, or `end` to keep none.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = parse_position)]
    pub(super) before: OffsetSpec,
    /// A partition; may be repeated. By default, all.
    #[arg(short, long = "partition", value_name = "N")]
    partitions: Vec<CommaList<i32>>,
    /// Show what would be deleted, without deleting it.
    #[arg(long)]
    pub dry_run: bool,
    /// The log start offset that a dry run has shown for each partition. Nothing beyond it is deleted.
    #[arg(skip)]
    pub planned: Option<BTreeMap<i32, i64>>,
}

/// Deletes the records before a position, once that is known in every selected partition.
///
/// # Errors
/// Fails if the change cannot be attempted. The errors of single items are in the report.
pub async fn delete_records(
    conn_config: &ConnectionConfig,
    args: &DeleteRecordsArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<ChangeReport, CliError> {
    if let OffsetSpec::Timestamp(time) = args.before
        && args.dry_run
    {
        warn(&format!("the position is {} (UTC)", format_time(time)));
    }
    let name = &args.name;
    if let OffsetSpec::Timestamp(time) = args.before
        && OsClock::new().wall().0 < time
    {
        return Err(CliError::usage(format!(
            "{} is in the future; add your time zone, or use `end` to delete all records",
            format_time(time)
        )));
    }
    let mut brokers = BrokerFanOut::connect(conn_config, REQUEST_TIMEOUT).await?;
    let topic = brokers.cluster.topic(name).await?;
    let mut partitions = flatten_lists(&args.partitions);
    if partitions.is_empty() {
        partitions.extend(topic.leaders.keys());
    }
    partitions.sort_unstable();
    partitions.dedup();
    partitions
        .iter()
        .try_for_each(|partition| topic.check_partition(*partition))?;
    let rejected = |reason: String| CliError::Failed(format!("nothing was deleted: {reason}"));
    let plan = offsets::resolve(&mut brokers.cluster, &topic, &partitions, args.before).await;
    let mut plan = plan.map_err(|error| rejected(error.to_string()))?;
    if let Some(planned) = &args.planned {
        for (partition, offsets) in &mut plan {
            offsets.resolved = offsets.resolved.min(planned.get(partition).copied().unwrap_or(0));
        }
    }
    if let Some((partition, offsets)) = plan.iter().find(|(_, offsets)| offsets.end < offsets.resolved) {
        return Err(rejected(format!(
            "{name}-{partition} ends at offset {}; choose partitions with --partition, or write a time as @MILLISECONDS",
            offsets.end
        )));
    }
    // The offsets may have waited for an election.
    let current = brokers.cluster.topic(name).await?;
    if current.id != topic.id {
        return Err(rejected(format!("{name} was created again meanwhile")));
    }
    let mut report = send(&mut brokers, &current, &plan, args).await;
    if args.dry_run {
        let range = |(partition, offsets): (&i32, &PartitionOffsets)| {
            (
                TopicPartition::new(name, *partition),
                offsets.start..offsets.resolved,
            )
        };
        report.losses = unread::warn_of_groups(conn_config, &plan.iter().map(range).collect(), warn).await;
    }
    Ok(report)
}

async fn send(
    brokers: &mut BrokerFanOut,
    topic: &TopicLeaders,
    plan: &BTreeMap<i32, PartitionOffsets>,
    args: &DeleteRecordsArgs,
) -> ChangeReport {
    let call = async |leader, client: &mut Client| {
        let led = plan
            .iter()
            .filter(|(partition, _)| topic.leader(**partition) == Some(leader));
        // The API has no validation mode, but offset 0 gets the same checks and has no record before it.
        let partitions = led.map(|(partition, offsets)| DeleteRecordsPartition {
            partition_index: *partition,
            offset: if args.dry_run { 0 } else { offsets.resolved },
        });
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }],
            timeout_ms: if args.dry_run { 0 } else { CHANGE_TIMEOUT_MS },
        };
        let (_, response) = client.call(2, &request).await?;
        let results = response.topics.iter().flat_map(|topic| &topic.partitions);
        Ok(BTreeMap::from_iter(
            results.map(|result| (result.partition_index, result.error_code)),
        ))
    };
    let leaders: BTreeSet<i32> = plan
        .keys()
        .filter_map(|partition| topic.leader(*partition))
        .collect();
    let responses = brokers.call_each(leaders, call).await;
    ChangeReport::from_items(plan.iter().map(|(partition, offsets)| {
        let name = format!("{}-{partition}", topic.name);
        let code = match topic.leader(*partition).map(|leader| &responses[&leader]) {
            None => return Err(CliError::Failed(no_leader_message(&topic.name, *partition))),
            Some(Err(reason)) => return Err(CliError::Failed(format!("{name}: {reason}"))),
            Some(Ok(codes)) => codes
                .get(partition)
                .copied()
                .unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR),
        };
        match code {
            ErrorCode::REQUEST_TIMED_OUT if args.dry_run => {}
            ErrorCode::REQUEST_TIMED_OUT => {
                return Err(CliError::Failed(format!(
                    "{name}: a replica did not confirm the deletion{MAY_STILL_APPLY}"
                )));
            }
            _ => check_write_error(code, explain(code), &name)?,
        }
        Ok(describe(args, *partition, offsets))
    }))
}

const fn explain(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::POLICY_VIOLATION => {
            Some("the topic's cleanup.policy lacks `delete`, or a mirror or the schema registry owns it")
        }
        ErrorCode::INVALID_TOPIC_EXCEPTION => Some("the records of an internal topic cannot be deleted"),
        ErrorCode::NOT_LEADER_OR_FOLLOWER => Some("the leader has changed; run the command again"),
        _ => None,
    }
}

fn describe(args: &DeleteRecordsArgs, partition: i32, offsets: &PartitionOffsets) -> (String, Value) {
    let name = &args.name;
    let start = offsets.start;
    let new_start = offsets.resolved.max(start);
    let records = new_start.saturating_sub(start);
    let verb = if args.dry_run { "would delete" } else { "deleted" };
    let line = if records == 0 {
        format!("{name}-{partition} has no records before offset {new_start}")
    } else {
        format!(
            "{verb} {} of {name}-{partition}: offsets {start} to {}",
            pluralize(records, "record"),
            new_start - 1
        )
    };
    let entry = json!({
        "topic": name, "partition": partition, "records": records, "log_start_before": start,
        "log_start": new_start, "log_end": offsets.end, "deleted": !args.dry_run,
    });
    (line, entry)
}

/// Rejects negative numbers: -1 means all records to Kafka's tool, and the last one to `consume`.
fn parse_position(text: &str) -> Result<OffsetSpec, &'static str> {
    match text.parse() {
        Ok(OffsetSpec::BeforeLatest(_)) | Err(_) => {
            Err("expected an offset, a time such as 2026-03-01T14:30, an age such as -7d, or `end`")
        }
        Ok(position) => Ok(position),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn offsets_and_times_are_never_confused(seconds in 1..4_000_000_000_i64) {
            let millis = seconds * 1000;
            prop_assert_eq!(parse_position(&format!(" {millis}\r")), Ok(OffsetSpec::Offset(millis)));
            for time in [format!("@{millis}"), format_time(millis).to_lowercase()] {
                prop_assert_eq!(parse_position(&time), Ok(OffsetSpec::Timestamp(millis)));
            }
            prop_assert!(parse_position(&(-seconds).to_string()).is_err());
        }
    }
}
