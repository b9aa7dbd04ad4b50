//! `millrace topic alter`.

use clap::{ArgGroup, Args};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe;
use cli_client::errors::{check_write_error, only_entry};
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, topic_requests};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::internal_topics::InternalTopic;

use crate::reassignment::cluster_state::ClusterState;
use crate::reassignment::executor::ThrottleArgs;
use crate::reassignment::fixed_plan::FixedPlan;
use crate::reassignment::plan::{self, PlanScope};
use crate::report::ChangeReport;

/// Options of `topic alter`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["partitions", "replication_factor"]).required(true)))]
pub struct AlterArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The topic name.
    pub name: String,
    /// The new total number of partitions. It cannot be reduced afterwards.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    #[arg(conflicts_with_all = ["throttle", "at_once"])]
    partitions: Option<i32>,
    /// The new number of replicas of each partition. The command waits until new replicas are in the ISR.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    #[command(flatten)]
    pace: ThrottleArgs,
    /// Validate the change without applying it.
    #[arg(long, alias = "validate-only")]
    pub dry_run: bool,
}

/// Adds partitions or changes the replication factor.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(args: &AlterArgs, style: Style) -> Result<(), CliError> {
    match args.replication_factor {
        Some(factor) => change_replication_factor(args, factor.into(), style).await,
        None => alter(&args.at.conn_config()?, args, &mut eprint)
            .await?
            .print(style),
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
    let min_isr = configs.get(name).and_then(describe::min_isr);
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
    if args.dry_run {
        plan.dry_run(client, style).await
    } else {
        plan.execute(client, args.pace, style).await
    }
}

/// Adds partitions, and passes each warning to `warn`.
///
/// # Errors
/// As [`run`], which alone can change the replication factor, because that takes long and prints its progress.
pub async fn alter(
    conn_config: &ConnectionConfig,
    args: &AlterArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<ChangeReport, CliError> {
    let Some(count) = args.partitions else {
        return Err(CliError::usage(
            "run this command in a terminal to change the replication factor",
        ));
    };
    let name = &args.name;
    let validate_only = args.dry_run;
    // Kafka and older controllers would accept the request.
    if let Some(internal) = InternalTopic::named(name) {
        return Err(CliError::Failed(internal.fixed_partitions_message()));
    }
    let mut cluster = Cluster::connect(conn_config).await?;
    let before = cluster.topic(name).await?.leaders.len();
    let request = topic_requests::add_partitions(name, count, validate_only);
    let (_, response) = cluster.any().call(3, &request).await?;
    let result = only_entry(&response.results, name)?;
    check_write_error(result.error_code, result.error_message.as_deref(), name)?;
    warn(
        "warning: adding partitions can change which partition a key maps to; existing records are not moved",
    );
    let has = if validate_only { "would have" } else { "has" };
    let json = serde_json::json!({
        "topic": name, "partitions": count, "partitions_before": before, "validated_only": validate_only,
    });
    Ok(ChangeReport::new(
        vec![format!("{name} {has} {count} partitions instead of {before}")],
        json,
    ))
}
