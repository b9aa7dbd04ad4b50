//! The connections with which `consume` starts.

use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;

use super::args::ConsumeArgs;
use super::timeout::ReadTimeout;

/// Connects, and waits until the topic exists.
pub async fn to_topic(
    args: &ConsumeArgs,
    read_timeout: &ReadTimeout,
) -> Result<(Cluster, TopicLeaders), CliError> {
    let conn_config = args.at.conn_config()?;
    read_timeout.set_wait_reason(Some("no broker has responded yet".to_owned()));
    let mut cluster = Cluster::connect(&conn_config).await?;
    let on_unknown =
        || read_timeout.set_wait_reason(Some(format!("the topic {} does not exist", args.topic)));
    let topic = cluster.wait_for_topic(&args.topic, on_unknown).await?;
    Ok((cluster, topic))
}

/// Opens a second connection, so that the requests to a group coordinator do not wait for fetches.
pub async fn for_coordinator(args: &ConsumeArgs) -> Result<Cluster, CliError> {
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    // Learn the other brokers, in case this one goes down.
    cluster.metadata(&[]).await?;
    Ok(cluster)
}
