//! `millrace loss skip`: lets a leader finish its repair without the records that no replica has.
//!
//! The command must not skip an offset that it has not shown.

use std::time::Duration;

use clap::Args;
use cli_client::client::Client;
use cli_client::options::{BootstrapArgs, parse_partition};
use cli_client::{Cluster, advice, repairs};
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::list::join;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::{Style, print_lines, print_result, shell_option};
use serde_json::json;
use wire::messages::AlterRepairsRequest;
use wire::messages::alter_repairs::{DamageSkip, SkippedRange};
use wire::messages::describe_repairs::ReplicaRepair;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Options of `skip`.
#[derive(Debug, Args)]
pub struct SkipArgs {
    /// The partition, such as orders-3.
    #[arg(value_name = "TOPIC-NUMBER", value_parser = parse_partition)]
    partition: (String, i32),
    /// Only show the offsets and the cost. This is the default.
    #[arg(long)]
    dry_run: bool,
    /// Skip the offsets. Their records are gone for good.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    /// Continue although a broker or object store that cannot be read may still have the records.
    #[arg(long)]
    without_missing_brokers: bool,
    #[command(flatten)]
    at: BootstrapArgs,
}

pub(crate) async fn run(args: &SkipArgs, style: Style) -> Result<(), CliError> {
    let (topic, index) = &args.partition;
    let name = format!("{topic}-{index}");
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    let leaders = cluster.topic(topic).await?;
    leaders.check_partition(*index)?;
    let leader = leaders.leader(*index).ok_or_else(|| {
        CliError::Failed(format!(
            "{name} has no leader, and only a leader can skip records; `millrace status` shows the next steps"
        ))
    })?;
    let client = &mut cluster.checkout(leader).await?;
    let repair = find_repair(client, args).await?.ok_or_else(|| {
        CliError::Failed(format!(
            "broker {leader}, which leads {name}, knows of no damage in it, so there is nothing to skip; \
             `millrace log scrub {}` looks for damage",
            shell_option("topic", topic)
        ))
    })?;
    check_skippable(&repair, &name, args).map_err(CliError::Failed)?;
    let costs = costs(&repair);
    if style == Style::Text {
        print_lines(&costs);
    }
    let outcome = if args.execute {
        skip(client, &repair, &name, args).await?;
        "Skipped. `millrace loss list` shows lost records until you run `millrace loss acknowledge NAME`."
    } else {
        "Nothing was changed. Add --execute to accept this."
    };
    let offsets = (repair.unreadable.iter())
        .map(|range| json!({ "first_offset": range.start_offset, "last_offset": range.end_offset - 1 }));
    let json = json!({
        "topic": topic, "partition": index, "leader": leader, "offsets": Vec::from_iter(offsets),
        "unavailable": repair.unavailable, "costs": costs, "executed": args.execute,
    });
    print_result(style, &json, [advice::complete(outcome)]);
    Ok(())
}

async fn find_repair(client: &mut Client, args: &SkipArgs) -> Result<Option<ReplicaRepair>, CliError> {
    let (topic, index) = &args.partition;
    let mut all = repairs::describe(client).await?.repairs.into_iter();
    Ok(all.find(|repair| repair.topic == *topic && repair.partition_index == *index))
}

fn check_skippable(repair: &ReplicaRepair, name: &str, args: &SkipArgs) -> Result<(), String> {
    let Some(obstacle) = &repair.obstacle else {
        return Err(format!(
            "the repair of {name} is still running, and may restore every record; wait, and run `millrace status`"
        ));
    };
    if !repair.is_skippable {
        return Err(format!(
            "skipping records cannot help {name}, because the leader's disk blocks its repair: {obstacle}; \
             `millrace status` shows the next steps"
        ));
    }
    if !repair.unavailable.is_empty() && !args.without_missing_brokers {
        return Err(format!(
            "{} may still have the offsets {} of {name}, and cannot be read; once it can, the repair continues by itself. \
             If that copy is gone for good, add --without-missing-brokers",
            repair.unavailable.join(" or "),
            list_offsets(repair)
        ));
    }
    Ok(())
}

fn list_offsets(repair: &ReplicaRepair) -> String {
    let ranges =
        (repair.unreadable.iter()).map(|range| format!("{} to {}", range.start_offset, range.end_offset - 1));
    join(ranges, ", ")
}

fn costs(repair: &ReplicaRepair) -> Vec<String> {
    let name = format!("{}-{}", repair.topic, repair.partition_index);
    let mut lines = if repair.unreadable.is_empty() {
        vec![
            format!("The other replicas have compacted the damaged offsets of {name} differently."),
            "Skipping mixes the leader's log with another replica's, so a deleted key may have its old value again.".to_owned(),
        ]
    } else {
        vec![
            format!(
                "No replica that responds has the offsets {} of {name}.",
                list_offsets(repair)
            ),
            "Skipping lets consumers continue after them, and their records are gone for good.".to_owned(),
            "If a transaction marker was among them, consumers may get aborted records or miss committed ones."
                .to_owned(),
            "In a compacted topic, a key may have an older value again, even if it was deleted.".to_owned(),
        ]
    };
    if !repair.unavailable.is_empty() {
        lines.push(format!(
            "This does without any copy on {}. A broker that returns with these records keeps them, and serves them while it leads.",
            repair.unavailable.join(" and ")
        ));
    }
    match repair.topic.as_str() {
        "__consumer_offsets" => lines.push("Groups may return to older committed offsets.".to_owned()),
        "__transaction_state" => lines.push("Transactions may return to an older state.".to_owned()),
        _ => {}
    }
    lines
}

async fn skip(
    client: &mut Client,
    shown: &ReplicaRepair,
    name: &str,
    args: &SkipArgs,
) -> Result<(), CliError> {
    let ranges = shown.unreadable.iter().map(|range| SkippedRange {
        start_offset: range.start_offset,
        end_offset: range.end_offset,
    });
    let request = AlterRepairsRequest {
        skips: vec![DamageSkip {
            topic: shown.topic.clone(),
            partition_index: shown.partition_index,
            unreadable: ranges.collect(),
            ignore_unavailable: args.without_missing_brokers,
        }],
        ..Default::default()
    };
    repairs::alter(client, &request, &format!("cannot skip the records of {name}")).await?;
    let mut interrupt = Interrupt::new()?;
    let reason = || format!("the leader has not finished the repair of {name} yet");
    let stopped = tokio::select! {
        result = WaitReporter::start().report_during(reason, wait(client, shown, name, args)) => match result {
            Ok(()) => return Ok(()),
            Err(error) => error.to_string(),
        },
        () = interrupt.recv() => "interrupted".to_owned(),
    };
    Err(CliError::Failed(format!(
        "{stopped}; the leader has accepted the skip, and this command without --execute shows what remains"
    )))
}

/// Waits for the end of the repair. It fails at an obstacle that the skip does not remove.
async fn wait(
    client: &mut Client,
    shown: &ReplicaRepair,
    name: &str,
    args: &SkipArgs,
) -> Result<(), CliError> {
    while let Some(repair) = find_repair(client, args).await? {
        // A skip of offsets does not permit mixing compacted logs, which is listed without offsets.
        let is_permitted = repair.unreadable.is_empty() == shown.unreadable.is_empty()
            && repair
                .unreadable
                .iter()
                .all(|range| shown.unreadable.contains(range))
            && check_skippable(&repair, name, args).is_ok();
        if !is_permitted && let Some(obstacle) = repair.obstacle {
            return Err(CliError::Failed(format!("{name} stays damaged: {obstacle}")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
