//! `millrace partition recover`: previews and performs an unclean election.

use std::time::Duration;

use clap::Args;
use millrace_proto::v1::admin_client::AdminClient;
use millrace_proto::v1::{Candidate, NamedPartition, PreviewElectionReply};
use serde_json::{Value, json};
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders::TopicPartitions;

use crate::cluster::client::Client;
use crate::cluster::controllers;
use crate::cluster::describe::CHANGE_TIMEOUT_MS;
use crate::cluster::errors::check_write_error;
use crate::commands::options::{ControllerArgs, parse_partition};
use crate::error::CliError;
use crate::terminal::table::table;
use crate::terminal::{Style, print, print_json};

/// The controller may have to wait for the candidate replicas.
const RPC_TIMEOUT: Duration = Duration::from_secs(10);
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
    #[arg(long, alias = "dry-run")]
    preview: bool,
    /// Perform the unclean election.
    #[arg(long, conflicts_with = "preview")]
    execute: bool,
}

/// Previews the election and, with `--execute`, performs it.
///
/// # Errors
/// Fails if the partition has a leader or no candidate, or the cluster does not respond.
pub async fn run(args: &RecoverPartitionArgs, style: Style) -> Result<(), CliError> {
    let reply = preview(args).await?;
    if style == Style::Text {
        lines(&reply).iter().for_each(|line| print(line));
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
        })),
        (Style::Text, true) => print(&format!("{}.", reply.verdict)),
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
    let (active, (topic, partition)) = (quorum.active().ok_or_else(no_active)?, args.partition.clone());
    let send = async |channel| {
        AdminClient::new(channel)
            .preview_election(NamedPartition { topic, partition })
            .await
    };
    let reply = controllers::call(active, quorum.conn_config.clone(), RPC_TIMEOUT, send).await;
    let reply = reply.map_err(|reason| CliError::Failed(format!("the controller at {active}: {reason}")))?;
    match reply.refusal {
        Some(rejection) => Err(CliError::Failed(rejection.message)),
        None => Ok(reply),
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
    let known = |number: Option<i64>| number.map_or("?".to_owned(), |it| it.to_string());
    let row = |it: &Candidate| {
        let status = match (it.can_lead, it.has_everything) {
            (true, _) if Some(it.broker) == reply.chosen => "the best log",
            (true, _) => "can lead",
            (false, true) => "offline, has all committed records: nothing is lost if it returns",
            (false, false) => "away",
        };
        vec![
            it.broker.to_string(),
            known(it.last_epoch.map(i64::from)),
            known(it.log_end),
            known(it.committed_end),
            status.to_owned(),
        ]
    };
    table(
        &["broker", "last epoch", "log end", "high watermark", ""],
        &reply.replicas.iter().map(row).collect::<Vec<_>>(),
    )
}
