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

use crate::reassignment::cluster_state::{ClusterState, Placement};
use crate::reassignment::plan::{self, TargetAssignments};
use crate::reassignment::requests;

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
    /// If no replica can lead, give up all their records and continue with empty replicas on other brokers.
    #[arg(long)]
    allow_empty: bool,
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
    if reply.chosen.is_none() && args.allow_empty {
        return restart_empty(args, &reply, style).await;
    }
    let (topic, index) = &args.partition;
    if reply.chosen.is_none() {
        return Err(CliError::Failed(format!(
            "{}; {}",
            reply.verdict,
            plan::no_leader_advice(&args.partition)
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

/// Reassigns the partition to running brokers, and elects one of them although its log is empty.
async fn restart_empty(
    args: &RecoverPartitionArgs,
    reply: &PreviewElectionReply,
    style: Style,
) -> Result<(), CliError> {
    let name @ (topic, index) = &args.partition;
    let client = &mut Client::connect(&args.at.bootstrap.conn_config()?).await?;
    let state = ClusterState::fetch(client).await?;
    let placement = state.placement(name)?;
    let target = plan::empty_replicas(&state, placement);
    if let Some(reason) = obstacle_to_empty(placement, &target) {
        return Err(CliError::Failed(format!(
            "cannot continue {topic}-{index} on new, empty replicas: {reason}"
        )));
    }
    if target.len() < placement.target.len() {
        eprint(&format!(
            "warning: too few brokers accept replicas; later, run `millrace topic alter {topic} --replication-factor {}`",
            placement.target.len()
        ));
    }
    let outcome = format!(
        "{topic}-{index} continues with empty replicas on brokers {}: all records that only brokers {} have are lost, and \
         their offsets are used again",
        format_ids(&target),
        format_ids(&placement.original_replicas())
    );
    let mut leader = None;
    if args.execute {
        let targets = TargetAssignments::from([(name.clone(), target.clone())]);
        requests::require_accepted(&requests::start(client, &state, &targets).await?)?;
        let elected = elect(args).await;
        leader = ClusterState::fetch_partitions(client)
            .await?
            .placement(name)?
            .leader;
        // A topic that allows unclean elections needs no request.
        if leader.is_none() {
            elected.map_err(|error| {
                CliError::Failed(format!(
                    "{error}\nthe empty replicas are assigned; run the command again to elect one"
                ))
            })?;
        }
        if leader.is_some_and(|id| !target.contains(&id)) {
            report_not_needed(args, style);
            return Ok(());
        }
    }
    match style {
        Style::Json => print_json(&json!({
            "topic": topic, "partition": index, "replicas": reply.replicas.iter().map(to_json).collect::<Vec<_>>(),
            "leader": leader, "given_up_at_least": reply.given_up, "executed": args.execute,
            "starting": reply.starting, "empty_replicas": target,
        })),
        Style::Text if args.execute => print(&format!("{outcome}.")),
        Style::Text => print(&format!("Nothing was changed. With --execute, {outcome}.")),
    }
    Ok(())
}

fn obstacle_to_empty(placement: &Placement, target: &[i32]) -> Option<String> {
    if placement.is_diskless {
        Some("it is diskless, so its records are in the object store".to_owned())
    } else if placement.leader.is_some() {
        Some("it has a leader again".to_owned())
    } else if target.is_empty() {
        Some("no other broker accepts replicas, so start one".to_owned())
    } else {
        None
    }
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
