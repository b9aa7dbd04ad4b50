//! Collects the cluster status from brokers and controllers. Anything that cannot be queried is recorded as unknown.

use std::time::Duration;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::controller_set::{ClusterIdentity, ControllerQuery, ControllerSet};
use cli_client::describe::{self, BrokerView, ClusterView, TopicView};
use cli_client::following;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::node_report::timed;
use cli_client::quorum::Quorum;
use cli_client::quorum_status::{self, QuorumView};
use cli_client::timeout::timeout;
use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use cli_io::parse::flatten_lists;
use metadata::feature::MIN_ISR_CONFIG;

use super::args::StatusArgs;
use super::internal_topics::find_unreplicated;
use super::nodes::reporting_nodes;
use super::partitions::{PartitionsView, check_partitions, list_reassignments, min_isr_by_topic};
use super::view::StatusView;
use super::{certificates, disks, from_image, leaderless, offline_logs, scale_down, transactions};
use crate::explain::{self, ExplanationView};
use crate::loss;
use crate::paused_retention::PausedRetention;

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
    let controllers = flatten_lists(&args.controllers);
    let mut view = collect_unexplained(conn_config, &controllers).await?;
    if has_unavailable(view.partitions.as_ref()) {
        let query = async {
            if view.broker_responded || controllers.is_empty() {
                args.at.controller_query(conn_config, controllers).await
            } else {
                Ok(ControllerQuery::new(conn_config.with_brokers(controllers)))
            }
        };
        view.explained = explain_problems(query).await;
    }
    Ok(view)
}

/// Collects the status without the causes of unavailable partitions, which need the whole metadata history.
///
/// # Errors
/// Fails if no broker responds and `controllers` is empty.
pub async fn collect_unexplained(
    conn_config: &ConnectionConfig,
    controllers: &[Address],
) -> Result<StatusView, CliError> {
    match Client::connect(conn_config).await {
        Ok(mut client) => {
            client.set_request_timeout(REQUEST_TIMEOUT);
            Ok(collect_from_broker(client, controllers).await)
        }
        Err(error @ ClientError::Unreachable(_)) if controllers.is_empty() => Err(CliError::Failed(format!(
            "{error}\nto get the status from the controllers instead, specify them with --controllers"
        ))),
        Err(error) if controllers.is_empty() => Err(error.into()),
        Err(error) => Ok(collect_from_controllers(controllers, conn_config, &error).await),
    }
}

/// Collects the status from the controllers alone.
async fn collect_from_controllers(
    controllers: &[Address],
    conn_config: &ConnectionConfig,
    error: &ClientError,
) -> StatusView {
    let query = ControllerQuery::new(conn_config.with_brokers(controllers.to_vec()));
    let controllers = quorum_status::poll(async || query.run().await).await;
    let quorum = quorum_status::summarize(&controllers);
    let mut certificates = certificates::CertificateInventory::from_client_config(conn_config);
    certificates.add_nodes(&reporting_nodes(&[], Some(&quorum)));
    certificates.add_older_controllers(&quorum);
    let mut unknown = vec![format!("the brokers' own state: {error}")];
    let load = async {
        let history =
            MetadataHistory::open(&Quorum::new(&query, &controllers)?, HistoryDepth::Latest).await?;
        history.replay(|_| {}).await
    };
    // The problems of the quorum already explain why no controller responds.
    let image = if quorum.any_responded() {
        ok_or_note("brokers and partitions", load.await, &mut unknown)
    } else {
        None
    };
    let partitions = image.as_ref().map(from_image::partitions);
    let losses = image.as_ref().map(loss::losses_in).unwrap_or_default();
    StatusView {
        loss_count: losses.len(),
        losses,
        cluster_id: quorum.cluster_id.clone(),
        quorum: Some(quorum),
        brokers: image.as_ref().map(from_image::brokers),
        partitions,
        certificates: certificates.into_views(),
        unknown,
        ..StatusView::default()
    }
}

/// Collects everything available. A broker without a quorum still reports what it knows.
async fn collect_from_broker(mut client: Client, controllers: &[Address]) -> StatusView {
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
        let quorum = quorum(&mut client, controllers, cluster.as_ref(), &mut unknown).await;
        let partitions = partitions(&mut client, quorum.as_ref(), &mut unknown).await;
        let transactions = match &partitions {
            Some((_, topics)) => transactions::find(&client, topics, REQUEST_TIMEOUT).await,
            None => None,
        };
        (quorum, partitions, transactions)
    };
    let ((quorum, partitions, transactions), disks, mut certificates, blocked_scale_downs) = tokio::join!(
        sequential,
        disks::describe_all(brokers, &conn_config),
        certificates::collect(brokers, &conn_config),
        scale_down::find_blocked(brokers)
    );
    unknown.extend(disks.unknown.iter().cloned());
    let (partitions, topics) = partitions.unzip();
    let topics = topics.unwrap_or_default();
    let offline_logs = offline_logs::find(&mut client, brokers, &topics, &disks.log_dirs).await;
    let mut brokers = cluster.as_ref().map(|cluster| cluster.brokers.clone());
    if let Some(brokers) = &mut brokers {
        add_broker_details(brokers, &disks, quorum.as_ref(), &conn_config).await;
    }
    let probed = brokers.as_deref().unwrap_or_default();
    certificates.add_nodes(&reporting_nodes(probed, quorum.as_ref()));
    if let Some(quorum) = &quorum {
        certificates.add_older_controllers(quorum);
    }
    let paused_retention = paused_retention(probed, &conn_config, &mut unknown).await;
    let reassigning = partitions.as_ref().and_then(|view| view.reassigning.as_deref());
    let unreplicated_internal_topics =
        find_unreplicated(&mut client, probed, &topics, reassigning.unwrap_or_default()).await;
    let cluster_id = cluster.as_ref().map(|cluster| cluster.cluster_id.clone());
    // A broker that lags may lack the newest loss.
    let reporter = brokers.iter().flatten().max_by_key(|broker| broker.loss_count);
    StatusView {
        losses: reporter.map(|broker| broker.losses.clone()).unwrap_or_default(),
        loss_count: reporter.map_or(0, |broker| broker.loss_count as usize),
        cluster_id,
        quorum,
        broker_responded: brokers.is_some(),
        brokers,
        log_dirs: disks.log_dirs,
        partitions,
        unserved: offline_logs,
        blocked_scale_downs,
        unreplicated_internal_topics,
        paused_retention,
        transactions,
        certificates: certificates.into_views(),
        explained: None,
        unknown,
    }
}

async fn add_broker_details(
    brokers: &mut [BrokerView],
    disks: &disks::LogDirResults,
    quorum: Option<&QuorumView>,
    conn_config: &ConnectionConfig,
) {
    for broker in brokers.iter_mut() {
        broker.answers = disks.responded.get(&broker.id).copied();
        let online =
            || (disks.log_dirs.iter()).filter(|dir| dir.broker == broker.id && dir.offline.is_none());
        broker.cordoned = quorum.is_some_and(|quorum| quorum.cordoned_brokers.contains(&broker.id))
            || (online().count() > 0 && online().all(|dir| dir.cordoned));
    }
    following::probe_all(
        brokers,
        conn_config,
        quorum.and_then(|quorum| quorum.committed_end),
    )
    .await;
}

async fn paused_retention(
    brokers: &[BrokerView],
    conn_config: &ConnectionConfig,
    unknown: &mut Vec<String>,
) -> Option<PausedRetention> {
    let topics = brokers.iter().find_map(|broker| broker.paused_topics.as_ref())?;
    let what = "how much the paused retention would delete";
    let Ok(paused) = timeout(2 * REQUEST_TIMEOUT, PausedRetention::query(conn_config, topics)).await else {
        unknown.push(format!("{what}: a broker does not respond"));
        return None;
    };
    ok_or_note(what, paused, unknown)
}

/// Returns true if a partition has no leader or rejects writes.
fn has_unavailable(partitions: Option<&PartitionsView>) -> bool {
    partitions.is_some_and(|partitions| {
        partitions
            .leaderless
            .iter()
            .chain(partitions.under_min_in_sync.iter().flatten())
            .next()
            .is_some()
    })
}

/// Best effort, because not every caller may query the controllers.
async fn explain_problems(
    query: impl Future<Output = Result<ControllerQuery, CliError>>,
) -> Option<ExplanationView> {
    let explained = async {
        let query = query.await?;
        explain::explain_cluster(&query, &query.run().await, None).await
    };
    timeout(REQUEST_TIMEOUT, explained).await.ok()?.ok()
}

async fn partitions(
    client: &mut Client,
    quorum: Option<&QuorumView>,
    unknown: &mut Vec<String>,
) -> Option<(PartitionsView, Vec<TopicView>)> {
    let reassigning = match quorum.and_then(|quorum| quorum.leader) {
        Some(_) => list_reassignments(client).await,
        None => None,
    };
    let topics = ok_or_note(
        "the partitions",
        describe::describe_all_topics(client).await,
        unknown,
    )?;
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let configs = describe::topic_configs(client, &names, Some(&[MIN_ISR_CONFIG])).await;
    let min_isrs = ok_or_note(MIN_ISR_CONFIG, configs, unknown).map(|configs| min_isr_by_topic(&configs));
    let mut view = check_partitions(&topics, min_isrs.as_ref(), reassigning);
    leaderless::fetch_elr(client, &mut view.leaderless).await;
    Some((view, topics))
}

/// Queries the specified controllers, otherwise the controllers of the broker.
async fn quorum(
    client: &mut Client,
    controllers: &[Address],
    cluster: Option<&ClusterView>,
    unknown: &mut Vec<String>,
) -> Option<QuorumView> {
    let cluster_id = cluster.map(|cluster| cluster.cluster_id.as_str());
    let report = broker_report::fetch(client, ReportScope::Broker).await;
    if !controllers.is_empty() {
        let query = ControllerQuery {
            expected: (report.as_ref().map(ClusterIdentity::from_report))
                .or_else(|| cluster_id.map(ClusterIdentity::from_cluster_id)),
            ..ControllerQuery::new(client.conn_config().with_brokers(controllers.to_vec()))
        };
        return Some(query_directly(&query).await);
    }
    let relayed = match report {
        Some(_) => Some(query_through_broker(client).await),
        None => None,
    };
    if relayed.as_ref().is_some_and(|view| view.leader.is_some()) {
        return relayed;
    }
    // The broker may be cut off from a healthy quorum, or run a release that relays nothing.
    let mut errors = Vec::new();
    let direct = match ok_or_note(
        "the quorum",
        ControllerQuery::from_broker(client).await,
        &mut errors,
    ) {
        Some(query) => Some(query_directly(&query).await),
        None => None,
    };
    if direct
        .as_ref()
        .is_some_and(|view| view.any_responded() || !view.foreign.is_empty())
    {
        return direct;
    }
    if relayed.is_some() {
        return relayed;
    }
    let described = quorum_status::via_broker(client, cluster_id).await;
    if let Some(Some(view)) = ok_or_note("the quorum", described, &mut errors) {
        return Some(view);
    }
    unknown.append(&mut errors);
    direct
}

async fn query_directly(query: &ControllerQuery) -> QuorumView {
    quorum_status::summarize(&quorum_status::poll(async || query.run().await).await)
}

async fn query_through_broker(client: &mut Client) -> QuorumView {
    let query = async || {
        let (report, round_trip) = timed(broker_report::fetch(client, ReportScope::WithControllers)).await;
        ControllerSet {
            round_trip: Some(round_trip),
            ..ControllerSet::from_report(&report.unwrap_or_default())
        }
    };
    quorum_status::summarize(&quorum_status::poll(query).await)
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
