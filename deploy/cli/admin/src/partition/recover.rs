//! `millrace partition recover`: previews and performs an unclean election.

use std::time::Duration;

use clap::Args;
use cli_client::client::Client;
use cli_client::controllers;
use cli_client::describe::CHANGE_TIMEOUT_MS;
use cli_client::errors::check_write_error;
use cli_client::options::{ControllerArgs, parse_partition};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, table};
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use grpc::v1::admin_client::AdminClient;
use grpc::v1::{Candidate, NamedPartition, PreviewElectionReply, RefusalKind};
use serde_json::{Value, json};
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders::TopicPartitions;

/// The controller may have to wait for the candidate replicas.
const RPC_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between previews while the election waits for a starting broker.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Kafka's code for the unclean election type.
const UNCLEAN: i8 = 1;

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverPartitionArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// The partition, such as orders-3.
    #[arg(value_name = "TOPIC-NUMBER", value_parser = parse_partition)]
    partition: (String, i32),
    /// Only show the outcome. This is the default.
    #[arg(long, alias = "preview")]
    dry_run: bool,
    /// Perform the unclean election.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
}

/// Previews the election and, with `--execute`, performs it.
///
/// # Errors
/// Fails if the partition has a leader or no candidate, or the cluster does not respond.
pub async fn run(args: &RecoverPartitionArgs, style: Style) -> Result<(), CliError> {
    let mut reply = check(preview(args).await?)?;
    if args.execute && !reply.starting.is_empty() {
        eprint(&format!("waiting: {}", starting_note(&reply)));
        // The controller bounds the wait.
        while !reply.starting.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            reply = preview(args).await?;
        }
        if reply
            .refusal
            .as_ref()
            .is_some_and(|refusal| refusal.kind() == RefusalKind::ElectionNotNeeded)
        {
            report_not_needed(args, style);
            return Ok(());
        }
        reply = check(reply)?;
    }
    if style == Style::Text {
        print_lines(lines(&reply));
    }
    let (topic, index) = &args.partition;
    if reply.chosen.is_none() {
        return Err(CliError::Failed(format!(
            "{}; run `millrace explain partition {topic}-{index}` for the cause",
            reply.verdict
        )));
    }
    if args.execute {
        elect(args).await?;
    }
    match (style, args.execute) {
        (Style::Json, executed) => print_json(&json!({
            "topic": topic, "partition": index, "replicas": reply.replicas.iter().map(to_json).collect::<Vec<_>>(),
            "leader": reply.chosen, "given_up_at_least": reply.given_up, "executed": executed,
            "starting": reply.starting,
        })),
        (Style::Text, true) => print(&format!("{}.", reply.verdict)),
        (Style::Text, false) if !reply.starting.is_empty() => print(&format!(
            "Nothing was changed. With --execute, the election waits: {}. If the wait times out, {}.",
            starting_note(&reply),
            reply.verdict
        )),
        (Style::Text, false) => print(&format!(
            "Nothing was changed. With --execute, {}.",
            reply.verdict
        )),
    }
    Ok(())
}

async fn preview(args: &RecoverPartitionArgs) -> Result<PreviewElectionReply, CliError> {
    let quorum = args.at.quorum().await?;
    let no_active = || {
        CliError::Failed(
            "no controller is active; run `millrace status` to see which controllers are running".to_owned(),
        )
    };
    let active = quorum.active().ok_or_else(no_active)?;
    let (topic, partition) = args.partition.clone();
    let send = async |channel| {
        AdminClient::new(channel)
            .preview_election(NamedPartition { topic, partition })
            .await
    };
    let reply = controllers::call(active, quorum.conn_config.clone(), RPC_TIMEOUT, send).await;
    reply.map_err(|reason| CliError::Failed(format!("the controller at {active}: {reason}")))
}

fn check(reply: PreviewElectionReply) -> Result<PreviewElectionReply, CliError> {
    match reply.refusal {
        Some(rejection) => Err(CliError::Failed(rejection.message)),
        None => Ok(reply),
    }
}

fn starting_note(reply: &PreviewElectionReply) -> String {
    match reply.starting.as_slice() {
        [one] => format!("broker {one} is starting and may have a better log"),
        several => format!(
            "brokers {} are starting and may have a better log",
            format_ids(several)
        ),
    }
}

/// Reports that the partition got a leader while the command waited.
fn report_not_needed(args: &RecoverPartitionArgs, style: Style) {
    let (topic, index) = &args.partition;
    match style {
        Style::Json => print_json(&json!({
            "topic": topic, "partition": index, "replicas": [], "leader": null, "given_up_at_least": null,
            "executed": false, "starting": [],
        })),
        Style::Text => print(&format!(
            "{topic}-{index} has a leader again, so no election was requested."
        )),
    }
}

/// Goes through a broker, so that the metadata log records who requested the election.
async fn elect(args: &RecoverPartitionArgs) -> Result<(), CliError> {
    let (topic, index) = args.partition.clone();
    let name = format!("{topic}-{index}");
    let request = ElectLeadersRequest {
        election_type: UNCLEAN,
        topic_partitions: Some(vec![TopicPartitions {
            topic,
            partitions: vec![index],
        }]),
        timeout_ms: CHANGE_TIMEOUT_MS,
    };
    let (_, response) = Client::connect(&args.at.bootstrap.conn_config()?)
        .await?
        .call(2, &request)
        .await?;
    let mut results = response
        .replica_election_results
        .iter()
        .flat_map(|topic| &topic.partition_result);
    results.try_for_each(|item| check_write_error(item.error_code, item.error_message.as_deref(), &name))?;
    check_write_error(response.error_code, None, &name)
}

fn to_json(it: &Candidate) -> Value {
    json!({
        "broker": it.broker, "can_lead": it.can_lead, "has_everything": it.has_everything,
        "last_epoch": it.last_epoch, "log_end": it.log_end, "committed_end": it.committed_end,
    })
}

fn lines(reply: &PreviewElectionReply) -> Vec<String> {
    let known = |number: Option<i64>| number.map_or("?".to_owned(), |number| number.to_string());
    let row = |candidate: &Candidate| {
        let status = match (candidate.can_lead, candidate.has_everything) {
            (true, _) if Some(candidate.broker) == reply.chosen => "the best log",
            (true, _) => "can lead",
            (false, _) if reply.starting.contains(&candidate.broker) => "starting",
            (false, true) => "offline, has all committed records: leads again unless it crashed",
            (false, false) => "away",
        };
        vec![
            candidate.broker.to_string(),
            known(candidate.last_epoch.map(i64::from)),
            known(candidate.log_end),
            known(candidate.committed_end),
            status.to_owned(),
        ]
    };
    table(
        &["broker", "last epoch", "log end", "high watermark", ""],
        &reply.replicas.iter().map(row).collect::<Vec<_>>(),
    )
}
