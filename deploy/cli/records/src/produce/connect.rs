//! Prepares a producer: its connection, its topic and its producer ID.

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::Acks;
use cli_client::{Cluster, producer_id};
use cli_io::error::CliError;

use super::args::ProduceArgs;
use crate::producer::{Producer, ProducerConfig, timeout_error};

/// Connects within the timeout of `args`.
///
/// # Errors
/// The error names what the producer was waiting for.
pub async fn connect(
    conn_config: &ConnectionConfig,
    args: &ProduceArgs,
) -> Result<(Cluster, Producer), CliError> {
    let mut reason = "no broker responds";
    let begun = tokio::time::timeout(
        args.request_timeout(),
        connect_and_init(conn_config, args, &mut reason),
    )
    .await;
    begun.map_err(|_| timeout_error(args.timeout, reason))?
}

/// Connects, looks up the topic and gets a producer id if needed. Sets `reason` to what it is waiting for.
async fn connect_and_init(
    conn_config: &ConnectionConfig,
    args: &ProduceArgs,
    reason: &mut &str,
) -> Result<(Cluster, Producer), CliError> {
    let mut cluster = Cluster::connect(conn_config).await?;
    let on_unknown = || *reason = "the topic does not exist; create it with `millrace topic create`";
    let topic = cluster.wait_for_topic(&args.topic, on_unknown).await?;
    if let Some(only) = args.partition {
        topic.check_partition(only)?;
    }
    let config = ProducerConfig {
        acks: args.acks,
        delivery_timeout: args.timeout,
        request_timeout: args.request_timeout(),
        min_isr_retries_max: None,
    };
    let producer = if args.dry_run {
        Producer::dry_run(&mut cluster, topic, config).await?
    } else if args.acks != Acks::All || args.no_idempotence {
        Producer::new(topic, config, None)
    } else {
        *reason =
            "cannot get a producer id; run `millrace status` to check that the controllers have a quorum";
        Producer::new(topic, config, Some(producer_id::init(&mut cluster).await?))
    };
    Ok((cluster, producer))
}
