//! Collects the cluster status from brokers and controllers. Anything that cannot be queried is recorded as unknown.

use std::time::Duration;

use metadata::feature::MIN_ISR_CONFIG;

use super::args::StatusArgs;
use super::partitions::{PartitionsView, check_partitions, min_isr_by_topic};
use super::quorum::{self, QuorumView};
use super::view::StatusView;
use super::{certificates, disks, leaderless, offline_logs, transactions};
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::describe::{self, BrokerView, ClusterView, TopicView};
use crate::cluster::quorum::Quorum;
use crate::commands::explain::{self, ExplanationView};
use crate::error::{CliError, ClientError};
use crate::parse::flatten_lists;

/// A short timeout, because `status` is typically run when the cluster has problems.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Collects the status once.
///
/// # Errors
/// Fails if no broker responds and no controller was specified.
pub async fn collect_status(
    args: &StatusArgs,
    conn_config: &ConnectionConfig,
) -> Result<StatusView, CliError> {
    match Client::connect(conn_config).await {
        Ok(mut client) => {
            client.set_request_timeout(REQUEST_TIMEOUT);
            Ok(collect_from_broker(client, args).await)
        }
        Err(error) if args.controllers.is_empty() => Err(error.into()),
        Err(error) => Ok(collect_from_controllers(args, conn_config, &error).await),
    }
}

/// Collects the status from the controllers alone.
async fn collect_from_controllers(
    args: &StatusArgs,
    conn_config: &ConnectionConfig,
    error: &ClientError,
) -> StatusView {
    let quorum = quorum::via_controllers(&conn_config.with_brokers(flatten_lists(&args.controllers))).await;
    let mut certificates = certificates::CertificateInventory::from_client_config(conn_config);
    certificates.add_controllers(&quorum);
    StatusView {
        cluster_id: quorum.cluster_id.clone(),
        quorum: Some(quorum),
        brokers: None,
        log_dirs: Vec::new(),
        partitions: None,
        unserved: Vec::new(),
        transactions: None,
        certificates: certificates.into_views(),
        explained: None,
        unknown: vec![format!("brokers and partitions: {error}")],
    }
}

/// Collects everything available. A broker without a quorum still reports what it knows.
async fn collect_from_broker(mut client: Client, args: &StatusArgs) -> StatusView {
    let conn_config = client.conn_config().clone();
    let mut unknown = Vec::new();
    let cluster = ok_or_note(
        "the brokers",
        describe::describe_cluster(&mut client).await,
        &mut unknown,
    );
    if cluster.as_ref().is_some_and(|cluster| !cluster.fenced_listed) {
        unknown.push("fenced brokers are not listed: the broker is too old to report them".to_owned());
    }
    let brokers = cluster.as_ref().map_or(&[][..], |cluster| &cluster.brokers);
    let sequential = async {
        let quorum = quorum(&mut client, args, cluster.as_ref(), &mut unknown).await;
        let partitions = partitions(&mut client, &mut unknown).await;
        let transactions = match &partitions {
            Some((_, topics)) => transactions::find(&client, topics, REQUEST_TIMEOUT).await,
            None => None,
        };
        (quorum, partitions, transactions)
    };
    let ((quorum, partitions, transactions), disks, mut certificates) = tokio::join!(
        sequential,
        disks::describe_all(brokers, &conn_config),
        certificates::collect(brokers, &conn_config)
    );
    unknown.extend(disks.unknown);
    let (partitions, topics) = partitions.unzip();
    let topics = topics.unwrap_or_default();
    let offline_logs = offline_logs::find(&mut client, brokers, &topics, &disks.log_dirs).await;
    let with_responded = |mut broker: BrokerView| {
        broker.answers = disks.responded.get(&broker.id).copied();
        broker
    };
    if let Some(quorum) = &quorum {
        certificates.add_controllers(quorum);
    }
    let explained = explain_problems(args, &conn_config, partitions.as_ref()).await;
    let cluster_id = cluster.as_ref().map(|cluster| cluster.cluster_id.clone());
    StatusView {
        cluster_id,
        quorum,
        brokers: cluster.map(|cluster| cluster.brokers.into_iter().map(with_responded).collect()),
        log_dirs: disks.log_dirs,
        partitions,
        unserved: offline_logs,
        transactions,
        certificates: certificates.into_views(),
        explained,
        unknown,
    }
}

/// Best effort, because not every caller may query the controllers.
async fn explain_problems(
    args: &StatusArgs,
    conn_config: &ConnectionConfig,
    partitions: Option<&PartitionsView>,
) -> Option<ExplanationView> {
    partitions.filter(|it| {
        !it.leaderless.is_empty()
            || it
                .under_min_in_sync
                .as_ref()
                .is_some_and(|items| !items.is_empty())
    })?;
    let query = async {
        explain::explain_cluster(&Quorum::discover(conn_config, flatten_lists(&args.controllers)).await?)
            .await
    };
    tokio::time::timeout(REQUEST_TIMEOUT, query).await.ok()?.ok()
}

async fn partitions(
    client: &mut Client,
    unknown: &mut Vec<String>,
) -> Option<(PartitionsView, Vec<TopicView>)> {
    let topics = ok_or_note(
        "the partitions",
        describe::describe_all_topics(client).await,
        unknown,
    )?;
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let configs = describe::topic_configs(client, &names, Some(&[MIN_ISR_CONFIG])).await;
    let min_isrs = ok_or_note(MIN_ISR_CONFIG, configs, unknown).map(|configs| min_isr_by_topic(&configs));
    let mut view = check_partitions(&topics, min_isrs.as_ref());
    leaderless::fetch_elr(client, &mut view.leaderless).await;
    Some((view, topics))
}

/// Queries the specified controllers, otherwise the broker, otherwise the controllers that the broker reports.
async fn quorum(
    client: &mut Client,
    args: &StatusArgs,
    cluster: Option<&ClusterView>,
    unknown: &mut Vec<String>,
) -> Option<QuorumView> {
    const ERROR_CONTEXT: &str = "the quorum";
    let brokers = cluster.map_or(&[][..], |cluster| &cluster.brokers);
    if !args.controllers.is_empty() {
        return Some(
            quorum::via_controllers(
                &client
                    .conn_config()
                    .with_brokers(flatten_lists(&args.controllers)),
            )
            .await,
        );
    }
    let mut rejected = Vec::new();
    let cluster_id = cluster.map(|cluster| cluster.cluster_id.as_str());
    if let Some(Some(view)) = ok_or_note(
        ERROR_CONTEXT,
        quorum::via_broker(client, cluster_id).await,
        &mut rejected,
    ) {
        return Some(view);
    }
    let addresses = ok_or_note(
        ERROR_CONTEXT,
        describe::controller_addresses(client, brokers).await,
        &mut rejected,
    )
    .flatten();
    let view = match addresses {
        Some(addresses) => Some(quorum::via_controllers(&client.conn_config().with_brokers(addresses)).await),
        None => None,
    };
    if view.is_none() && rejected.is_empty() {
        let line = "the quorum: the brokers neither describe it nor report the controller addresses; specify the \
         controllers with --controllers";
        rejected.push(line.to_owned());
    }
    // If a leader responded, the view is complete and the broker's errors no longer matter.
    if view.as_ref().is_none_or(|view| view.leader.is_none()) {
        unknown.append(&mut rejected);
    }
    view
}

/// Returns the response, or adds the error to `unknown` and returns `None`.
fn ok_or_note<T>(what: &str, response: Result<T, CliError>, unknown: &mut Vec<String>) -> Option<T> {
    let error = match response {
        Ok(response) => return Some(response),
        Err(error) => error,
    };
    unknown.push(match error {
        CliError::Client(ClientError::UnsupportedApi { .. }) => error.to_string(),
        _ => format!("{what}: {error}"),
    });
    None
}
