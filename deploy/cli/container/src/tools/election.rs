//! `kafka-leader-election`.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, ValueEnum};
use cli_client::describe::CHANGE_TIMEOUT_MS;
use cli_client::errors::{check_write_error, collect_errors};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::terminal::print;
use serde::Deserialize;
use wire::ErrorCode;
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders::TopicPartitions;

use super::connection::Connection;

/// The order is that of the codes on the wire.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ElectionType {
    Preferred,
    Unclean,
}

/// Options of `kafka-leader-election`.
#[derive(Args)]
#[command(group = ArgGroup::new("selection").required(true))]
pub struct ElectionArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long, ignore_case = true)]
    election_type: ElectionType,
    #[arg(long, group = "selection")]
    all_topic_partitions: bool,
    #[arg(long, group = "selection", requires = "partition")]
    topic: Option<String>,
    #[arg(long, conflicts_with_all = ["all_topic_partitions", "path_to_json_file"])]
    partition: Option<i32>,
    #[arg(long, group = "selection", value_name = "FILE")]
    path_to_json_file: Option<PathBuf>,
}

#[derive(Deserialize)]
struct ElectionFile {
    partitions: Vec<Partition>,
}

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Partition {
    topic: String,
    partition: i32,
}

/// Runs `kafka-leader-election`.
pub async fn run(args: ElectionArgs) -> Result<(), CliError> {
    let selected = match &args.path_to_json_file {
        Some(path) => Some(read_file(path)?),
        None => args
            .topic
            .clone()
            .zip(args.partition)
            .map(|(topic, partition)| vec![Partition { topic, partition }]),
    };
    let of_topic = |run: &[Partition]| TopicPartitions {
        topic: run[0].topic.clone(),
        partitions: run.iter().map(|name| name.partition).collect(),
    };
    let by_topic = |all: Vec<Partition>| {
        all.chunk_by(|one, next| one.topic == next.topic)
            .map(of_topic)
            .collect()
    };
    let request = ElectLeadersRequest {
        election_type: args.election_type as i8,
        topic_partitions: selected.map(by_topic),
        timeout_ms: CHANGE_TIMEOUT_MS,
    };
    let (_, response) = args.connection.connect().await?.call(2, &request).await?;
    check_write_error(response.error_code, None, "cannot elect the leaders")?;
    let kind = format!("{:?}", args.election_type).to_uppercase();
    let mut elected = Vec::new();
    let mut unchanged = Vec::new();
    let mut failures = Vec::new();
    for topic in &response.replica_election_results {
        for result in &topic.partition_result {
            let name = format!("{}-{}", topic.topic, result.partition_id);
            match result.error_code {
                ErrorCode::NONE => elected.push(name),
                ErrorCode::ELECTION_NOT_NEEDED => unchanged.push(name),
                code => {
                    let what = format!("Error completing leader election ({kind}) for partition: {name}");
                    failures.push(check_write_error(code, result.error_message.as_deref(), &what));
                }
            }
        }
    }
    if !elected.is_empty() {
        print(&format!(
            "Successfully completed leader election ({kind}) for partitions {}",
            elected.join(", ")
        ));
    }
    if !unchanged.is_empty() {
        print(&format!(
            "Valid replica already elected for partitions {}",
            unchanged.join(", ")
        ));
    }
    collect_errors(failures)
}

fn read_file(path: &Path) -> Result<Vec<Partition>, CliError> {
    let file: ElectionFile = serde_json::from_str(&read_argument(path)?).map_err(|error| {
        let example = r#"{"partitions": [{"topic": "orders", "partition": 0}]}"#;
        CliError::usage(format!("{}: {error}; expected {example}", path.display()))
    })?;
    let mut partitions = file.partitions;
    partitions.sort();
    partitions.dedup();
    Ok(partitions)
}
