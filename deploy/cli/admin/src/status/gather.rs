//! Collects the cluster status from brokers and controllers. Anything that cannot be queried is recorded as unknown.

use std::time::Duration;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::controller_set::{ClusterIdentity, ControllerQuery, ControllerSet};
use cli_client::describe::{self, ClusterView, TopicView};
use cli_client::following;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_client::quorum::Quorum;
use cli_client::quorum_status;
use cli_client::round_trip::timed;
use cli_client::timeout::timeout;
use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use cli_io::parse::flatten_lists;
use cli_io::terminal::eprint;
use findings::snapshot::{
    BrokerView, CertificateInventory, PartitionsView, PausedRetention, QuorumView, Reports,
};
use findings::{Finding, Severity};
use host::{Clock as _, OsClock};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::Image;
use metadata_history::events::EventIndex;

use super::args::StatusArgs;
use super::internal_topics::find_unreplicated;
use super::partitions::{check_partitions, fetch_elr, list_reassignments, min_isr_by_topic};
use super::transactions::BlockingTransactionsView;
use super::view::StatusView;
use super::{certificates, disks, from_image, offline_logs, scale_down, transactions};
use crate::{loss, paused_retention};

/// A short timeout, because `status` is typically run when the cluster has problems.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Loading the metadata doubles the time of `status`, which only a larger cluster notices. There it takes an outage.
const DETAILED_PARTITIONS_MAX: usize = 10_000;

/// Collects the status once.
///
/// # Errors
/// Fails if no broker responds and no controller was specified.
pub async fn collect_status(
    args: &StatusArgs,
    conn_config: &ConnectionConfig,
) -> Result<StatusView, CliError> {
    let controllers = flatten_lists(&args.controllers);
    let mut view = collect_reports(conn_config, &controllers).await?;
    if let Some(depth) = history_depth(&view) {
        let load = async {
            let query = args.at.controller_query(conn_config, controllers).await?;
            load_history(&Quorum::new(&query, &query.run().await)?, depth).await
        };
        // Not every caller may query the controllers.
        view.history = timeout(REQUEST_TIMEOUT, load).await.ok().and_then(Result::ok);
    }
    Ok(view)
}

/// Returns how much of the metadata is worth loading for the causes of the findings.
fn history_depth(view: &StatusView) -> Option<HistoryDepth> {
    if view.history.is_some() {
        return None;
    }
    if view.has_unavailable_partitions() {
        return Some(HistoryDepth::Full);
    }
    let partitions = view
        .reports
        .partitions
        .as_ref()
        .map_or(0, |partitions| partitions.count);
    let is_problem = |finding: &Finding| Severity::Warning <= finding.severity;
    if partitions <= DETAILED_PARTITIONS_MAX && view.findings().iter().any(is_problem) {
        Some(HistoryDepth::Latest)
    } else {
        None
    }
}

/// Collects the status with the metadata, for `explain` and `cluster check`.
///
/// # Errors
/// Fails if no controller responds.
pub async fn collect_with_metadata(
    at: &ControllerArgs,
    depth: HistoryDepth,
) -> Result<(StatusView, Quorum), CliError> {
    let mut conn_config = at.bootstrap.conn_config()?;
    let query = at.query(&conn_config).await?;
    let controllers = quorum_status::poll(async || query.run().await).await;
    let quorum = Quorum::new(&query, &controllers)?;
    let history = if quorum
        .members
        .iter()
        .all(|(_, reply)| cli_client::controllers::is_uninitialized(reply))
    {
        None
    } else {
        Some(load_history(&quorum, depth).await?)
    };
    let is_guessed = !at.names_brokers(&conn_config);
    if is_guessed {
        // A broker at the default address may belong to another cluster.
        let registered = history.iter().flat_map(|(image, _)| from_image::brokers(image));
        let serving = registered.filter(|broker| !broker.fenced);
        conn_config.brokers = serving
            .filter_map(|broker| broker.endpoint.parse().ok())
            .collect();
    }
    let mut view = match Client::connect(&conn_config).await {
        Ok(client) => collect_from_broker(client, &flatten_lists(&at.controllers)).await,
        Err(error) => {
            let image = history.as_ref().map(|(image, _)| image);
            let mut view = without_brokers(&controllers, image, &conn_config, &error).await;
            // A broker's first listener may be out of reach from here, or need other credentials.
            if is_guessed {
                eprint("warning: only the controllers were asked; --bootstrap adds what the brokers report");
                view.reports.broker_error = None;
                view.reports.unknown.clear();
            }
            view
        }
    };
    view.history = history;
    view.reports
        .quorum
        .get_or_insert_with(|| quorum_status::summarize(&controllers));
    Ok((view, quorum))
}

async fn load_history(quorum: &Quorum, depth: HistoryDepth) -> Result<(Image, EventIndex), CliError> {
    let mut events = EventIndex::default();
    let image = MetadataHistory::open(quorum, depth)
        .await?
        .replay(|step| events.record_step(step))
        .await?;
    Ok((image, events))
}

/// Collects what the nodes report. It loads the metadata only if no broker responds.
///
/// # Errors
/// Fails if no broker responds and `controllers` is empty.
pub async fn collect_reports(
    conn_config: &ConnectionConfig,
    controllers: &[Address],
) -> Result<StatusView, CliError> {
    match Client::connect(conn_config).await {
        Ok(client) => Ok(collect_from_broker(client, controllers).await),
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
    let load = async { load_history(&Quorum::new(&query, &controllers)?, HistoryDepth::Full).await };
    let mut unknown = Vec::new();
    // The findings of the quorum already explain why no controller responds.
    let history = if controllers.replies().next().is_some() {
        ok_or_note("brokers and partitions", load.await, &mut unknown)
    } else {
        None
    };
    let mut view = without_brokers(
        &controllers,
        history.as_ref().map(|(image, _)| image),
        conn_config,
        error,
    )
    .await;
    view.reports.unknown.append(&mut unknown);
    view.history = history;
    view
}

async fn without_brokers(
    controllers: &ControllerSet,
    image: Option<&Image>,
    conn_config: &ConnectionConfig,
    error: &ClientError,
) -> StatusView {
    let quorum = quorum_status::summarize(controllers);
    let losses = image.map(loss::losses_in).unwrap_or_default();
    let reports = Reports {
        loss_count: losses.len(),
        losses,
        cluster_id: quorum.cluster_id.clone(),
        quorum: Some(quorum),
        brokers: image.map(from_image::brokers),
        broker_error: Some(error.to_string()),
        partitions: image.map(from_image::partitions),
        unknown: vec![format!("the brokers' own state: {error}")],
        ..Reports::default()
    };
    StatusView {
        reports: with_certificates(reports, certificates::collect(&[], conn_config).await),
        ..StatusView::default()
    }
}

fn with_certificates(mut reports: Reports, presented: CertificateInventory) -> Reports {
    reports.certificates = presented.into_views(&reports, OsClock::new().wall().0);
    reports
}

/// Collects everything available. A broker without a quorum still reports what it knows.
async fn collect_from_broker(mut client: Client, controllers: &[Address]) -> StatusView {
    client.set_request_timeout(REQUEST_TIMEOUT);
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
    let ((quorum, partitions, transactions), disks, certificates, blocked_scale_downs) = tokio::join!(
        sequential,
        disks::describe_all(brokers, &conn_config),
        certificates::collect(brokers, &conn_config),
        scale_down::find_blocked(brokers)
    );
    unknown.extend(disks.unknown.iter().cloned());
    let (partitions, topics) = partitions.unzip();
    let topics = topics.unwrap_or_default();
    let unserved = offline_logs::find(&mut client, brokers, &topics, &disks.log_dirs).await;
    let mut brokers = cluster.as_ref().map(|cluster| cluster.brokers.clone());
    if let Some(brokers) = &mut brokers {
        add_broker_details(brokers, &disks, quorum.as_ref(), &conn_config).await;
    }
    let probed = brokers.as_deref().unwrap_or_default();
    let paused_retention = paused_retention(probed, &conn_config, &mut unknown).await;
    let reassigning = partitions.as_ref().and_then(|view| view.reassigning.as_deref());
    let reports = Reports {
        unreplicated_internal_topics: find_unreplicated(
            &mut client,
            probed,
            &topics,
            reassigning.unwrap_or_default(),
        )
        .await,
        cluster_id: cluster.map(|cluster| cluster.cluster_id),
        quorum,
        brokers,
        log_dirs: disks.log_dirs,
        partitions,
        unserved,
        blocked_scale_downs,
        paused_retention,
        unknown,
        ..Reports::default()
    };
    to_view(with_certificates(reports, certificates), transactions)
}

/// Adds the losses and the transactions to the reports.
fn to_view(mut reports: Reports, transactions: Option<BlockingTransactionsView>) -> StatusView {
    // A broker that lags may lack the newest loss.
    let reporter = reports
        .brokers
        .iter()
        .flatten()
        .max_by_key(|broker| broker.loss_count);
    if let Some(broker) = reporter {
        reports.losses = broker.losses.clone();
        reports.loss_count = broker.loss_count as usize;
    }
    if let Some(transactions) = &transactions {
        reports.hanging_transactions = transactions.hanging();
        reports.open_transactions = transactions.ending();
    }
    StatusView {
        broker_responded: reports.brokers.is_some(),
        reports,
        transactions,
        history: None,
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
    let Ok(paused) = timeout(2 * REQUEST_TIMEOUT, paused_retention::query(conn_config, topics)).await else {
        unknown.push(format!("{what}: a broker does not respond"));
        return None;
    };
    ok_or_note(what, paused, unknown)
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
    fetch_elr(client, &mut view.leaderless).await;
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
