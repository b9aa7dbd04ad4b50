//! `millrace topic alter`.

use clap::{ArgGroup, Args};
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::describe::{self, CHANGE_TIMEOUT_MS};
use cli_client::errors::check_write_error;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::feature::MIN_ISR_CONFIG;
use wire::messages::CreatePartitionsRequest;
use wire::messages::create_partitions::CreatePartitionsTopic;

use crate::reassignment::cluster_state::ClusterState;
use crate::reassignment::executor::ThrottleArgs;
use crate::reassignment::fixed_plan::FixedPlan;
use crate::reassignment::plan::{self, PlanScope};

/// Internal topics whose partition count determines the coordinator of a group or transaction.
const COORDINATOR_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// Options of `topic alter`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["partitions", "replication_factor"]).required(true)))]
pub struct AlterArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The topic name.
    name: String,
    /// The new total number of partitions. It cannot be reduced afterwards.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    #[arg(conflicts_with_all = ["throttle", "at_once"])]
    partitions: Option<i32>,
    /// The new number of replicas of each partition. The command waits until new replicas are in the ISR.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Validate the change without applying it.
    #[arg(long, alias = "dry-run")]
    validate_only: bool,
}

/// Adds partitions or changes the replication factor.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(args: &AlterArgs, style: Style) -> Result<(), CliError> {
    match (args.partitions, args.replication_factor) {
        (Some(count), _) => add_partitions(args, count, style).await,
        (_, Some(factor)) => change_replication_factor(args, factor.into(), style).await,
        (None, None) => unreachable!("the argument parser requires one of the two options"),
    }
}

async fn change_replication_factor(args: &AlterArgs, factor: usize, style: Style) -> Result<(), CliError> {
    let name = &args.name;
    let client = &mut Client::connect(&args.at.conn_config()?).await?;
    let before = ClusterState::fetch(client).await?;
    before.require_topic(name)?;
    let targets = plan::replication_factor(&before, name, factor)
        .map_err(|reason| CliError::Failed(format!("cannot change the replication factor: {reason}")))?;
    let configs =
        describe::topic_configs(client, std::slice::from_ref(name), Some(&[MIN_ISR_CONFIG])).await?;
    let min_isr = configs
        .get(name)
        .and_then(|values| values.get(MIN_ISR_CONFIG)?.value.as_ref()?.parse::<usize>().ok());
    if let Some(min_isr) = min_isr.filter(|min_isr| factor <= *min_isr) {
        eprint(&format!(
            "warning: with replication factor {factor} and {MIN_ISR_CONFIG}={min_isr}, writes with acks=all \
             fail while any replica is down"
        ));
    }
    let plan = FixedPlan {
        before,
        targets,
        scope: PlanScope::Targets,
    };
    if args.validate_only {
        plan.dry_run(client, style).await
    } else {
        plan.execute(client, args.pace, style).await
    }
}

async fn add_partitions(args: &AlterArgs, count: i32, style: Style) -> Result<(), CliError> {
    let name = &args.name;
    let validate_only = args.validate_only;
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
