//! `millrace partition recover`: an unclean election, shown before it is held.

use std::time::Duration;

use clap::Args;
use millrace_proto::v1::admin_client::AdminClient;
use millrace_proto::v1::{Candidate, NamedPartition, PreviewElectionReply};
use serde_json::{Value, json};
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders::TopicPartitions;

use crate::cluster::ask::CHANGE_TIMEOUT_MS;
use crate::cluster::client::Client;
use crate::cluster::controllers;
use crate::cluster::refusal::refuse_change;
use crate::commands::options::{AtControllers, partition_name};
use crate::outcome::Failure;
use crate::terminal::table::table;
use crate::terminal::{Style, say, say_json};

/// The controller may wait for the candidates.
const PATIENCE: Duration = Duration::from_secs(10);
/// Kafka's number of the election.
const UNCLEAN: i8 = 1;

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    #[command(flatten)]
    at: AtControllers,
    /// Such as orders-3.
    #[arg(value_name = "TOPIC-NUMBER", value_parser = partition_name)]
    partition: (String, i32),
    /// Only show it, as without any option.
    #[arg(long, alias = "dry-run")]
    preview: bool,
    /// Hold the election.
    #[arg(long, conflicts_with = "preview")]
    execute: bool,
}

/// Shows, and elects if it is told to.
///
/// # Errors
/// When the partition has a leader or can have none, or the cluster does not answer.
pub async fn run(args: &RecoverArgs, style: Style) -> Result<(), Failure> {
    let told = preview(args).await?;
    if style == Style::Text {
        lines(&told).iter().for_each(|line| say(line));
    }
    let (topic, index) = &args.partition;
    if told.chosen.is_none() {
        return Err(Failure::Refused(format!(
            "{}; `millrace explain partition {topic}-{index}` says why",
            told.verdict
        )));
    }
    if args.execute {
        elect(args).await?;
    }
    match (style, args.execute) {
        (Style::Json, executed) => say_json(&json!({
            "topic": topic, "partition": index, "replicas": told.replicas.iter().map(in_json).collect::<Vec<_>>(),
            "leader": told.chosen, "given_up_at_least": told.given_up, "executed": executed,
        })),
        (Style::Text, true) => say(&format!("{}.", told.verdict)),
        (Style::Text, false) => say(&format!("Nothing was changed. With --execute {}.", told.verdict)),
    }
    Ok(())
}

async fn preview(args: &RecoverArgs) -> Result<PreviewElectionReply, Failure> {
    let quorum = args.at.quorum().await?;
    let nobody = || Failure::Refused("no controller is active; `millrace status` shows which run".to_owned());
    let (active, (topic, partition)) = (quorum.active().ok_or_else(nobody)?, args.partition.clone());
    let ask = async |channel| {
        AdminClient::new(channel)
            .preview_election(NamedPartition { topic, partition })
            .await
    };
    let told = controllers::call(active, quorum.access.clone(), PATIENCE, ask).await;
    let told = told.map_err(|why| Failure::Refused(format!("the controller at {active}: {why}")))?;
    match told.refusal {
        Some(refusal) => Err(Failure::Refused(refusal.message)),
        None => Ok(told),
    }
}

/// Through a broker, so that the log says who it was.
async fn elect(args: &RecoverArgs) -> Result<(), Failure> {
    let (topic, index) = args.partition.clone();
    let name = format!("{topic}-{index}");
    let question = ElectLeadersRequest {
        election_type: UNCLEAN,
        topic_partitions: Some(vec![TopicPartitions {
            topic,
            partitions: vec![index],
        }]),
        timeout_ms: CHANGE_TIMEOUT_MS,
    };
    let (_, answer) = Client::connect(&args.at.bootstrap.access()?)
        .await?
        .ask(2, &question)
        .await?;
    let mut results = answer
        .replica_election_results
        .iter()
        .flat_map(|topic| &topic.partition_result);
    results.try_for_each(|one| refuse_change(one.error_code, one.error_message.as_deref(), &name))?;
    refuse_change(answer.error_code, None, &name)
}

fn in_json(it: &Candidate) -> Value {
    json!({
        "broker": it.broker, "can_lead": it.can_lead, "has_everything": it.has_everything,
        "last_epoch": it.last_epoch, "log_end": it.log_end, "committed_end": it.committed_end,
    })
}

fn lines(told: &PreviewElectionReply) -> Vec<String> {
    let known = |number: Option<i64>| number.map_or("?".to_owned(), |it| it.to_string());
    let row = |it: &Candidate| {
        let standing = match (it.can_lead, it.has_everything) {
            (true, _) if Some(it.broker) == told.chosen => "the best log",
            (true, _) => "can lead",
            (false, true) => "away, with all that is committed: if it comes back, nothing is lost",
            (false, false) => "away",
        };
        vec![
            it.broker.to_string(),
            known(it.last_epoch.map(i64::from)),
            known(it.log_end),
            known(it.committed_end),
            standing.to_owned(),
        ]
    };
    table(
        &["broker", "last epoch", "log end", "knew committed", ""],
        &told.replicas.iter().map(row).collect::<Vec<_>>(),
    )
}
