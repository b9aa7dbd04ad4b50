//! `millrace topic alter`.

use clap::Args;
use wire::messages::CreatePartitionsRequest;
use wire::messages::create_partitions::CreatePartitionsTopic;

use crate::cluster::Cluster;
use crate::cluster::describe::CHANGE_TIMEOUT_MS;
use crate::cluster::errors::check_write_error;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::terminal::{Style, eprint, print, print_json};

/// Internal topics whose partition count determines the coordinator of a group or transaction.
const COORDINATOR_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// Options of `topic alter`.
#[derive(Debug, Args)]
pub struct AlterArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The topic name.
    name: String,
    /// The new total number of partitions. It cannot be reduced afterwards.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: i32,
    /// Validate the change without applying it.
    #[arg(long, alias = "dry-run")]
    validate_only: bool,
}

/// Adds partitions.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(args: &AlterArgs, style: Style) -> Result<(), CliError> {
    let (name, count, validate_only) = (&args.name, args.partitions, args.validate_only);
    if COORDINATOR_TOPICS.contains(&name.as_str()) {
        return Err(CliError::Failed(format!(
            "cannot change the partition count of {name}: the coordinators would no longer find their stored state"
        )));
    }
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    let before = cluster.topic(name).await?.leaders.len();
    let topics = vec![CreatePartitionsTopic {
        name: name.clone(),
        count,
        assignments: None,
    }];
    let request = CreatePartitionsRequest {
        topics,
        timeout_ms: CHANGE_TIMEOUT_MS,
        validate_only,
    };
    let (_, response) = cluster.any().call(3, &request).await?;
    let result = response
        .results
        .first()
        .ok_or_else(|| CliError::Failed(format!("{name}: the broker returned an empty response")))?;
    check_write_error(result.error_code, result.error_message.as_deref(), name)?;
    eprint(
        "warning: adding partitions can change which partition a key maps to; existing records are not moved",
    );
    let has = if validate_only { "would have" } else { "has" };
    match style {
        Style::Json => print_json(&serde_json::json!({
            "topic": name, "partitions": count, "partitions_before": before, "validated_only": validate_only,
        })),
        Style::Text => print(&format!("{name} {has} {count} partitions instead of {before}")),
    }
    Ok(())
}
