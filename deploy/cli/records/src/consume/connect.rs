//! The connections with which `consume` starts.

use std::collections::BTreeSet;

use cli_client::connection_config::ConnectionConfig;
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;

use super::args::ConsumeArgs;
use super::timeout::ReadTimeout;

/// Connects, and waits until the topics exist.
pub async fn to_topics(
    conn_config: &ConnectionConfig,
    args: &ConsumeArgs,
    read_timeout: &ReadTimeout,
) -> Result<(Cluster, Vec<TopicLeaders>), CliError> {
    read_timeout.set_wait_reason(Some("no broker has responded yet".to_owned()));
    let mut cluster = Cluster::connect(conn_config).await?;
    let mut topics = Vec::new();
    for name in BTreeSet::from_iter(flatten_lists(&args.topics)) {
        let on_unknown = || read_timeout.set_wait_reason(Some(format!("the topic {name} does not exist")));
        topics.push(cluster.wait_for_topic(&name, on_unknown).await?);
    }
    Ok((cluster, topics))
}

/// Opens another connection, so that the requests for a group or a further topic do not wait for fetches.
pub async fn again(conn_config: &ConnectionConfig) -> Result<Cluster, CliError> {
    let mut cluster = Cluster::connect(conn_config).await?;
    // Learn the other brokers, in case this one goes down.
    cluster.metadata(&[]).await?;
    Ok(cluster)
}
