//! Prepares a producer: its connection, its topic and its producer ID.

use std::collections::BTreeMap;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::Acks;
use cli_client::{Cluster, TopicLeaders, producer_id};
use cli_io::error::CliError;

use super::accumulator::IdempotentProducer;
use super::args::ProduceArgs;
use super::sender::timeout_error;

type ProducerSession = (Cluster, TopicLeaders, Option<IdempotentProducer>);

/// Connects within the timeout of `args`.
///
/// # Errors
/// The error names what the producer was waiting for.
pub async fn connect(
    conn_config: &ConnectionConfig,
    args: &ProduceArgs,
) -> Result<ProducerSession, CliError> {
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
) -> Result<ProducerSession, CliError> {
    let mut cluster = Cluster::connect(conn_config).await?;
    let on_unknown = || *reason = "the topic does not exist; create it with `millrace topic create`";
    let topic = cluster.wait_for_topic(&args.topic, on_unknown).await?;
    if let Some(only) = args.partition {
        topic.check_partition(only)?;
    }
    if args.dry_run || args.acks != Acks::All || args.no_idempotence {
        return Ok((cluster, topic, None));
    }
    *reason = "cannot get a producer id; run `millrace status` to check that the controllers have a quorum";
    let (id, epoch) = producer_id::init(&mut cluster).await?;
    let next = BTreeMap::new();
    Ok((
        cluster,
        topic,
        Some(IdempotentProducer {
            id,
            epoch,
            next_sequences: next,
        }),
    ))
}
