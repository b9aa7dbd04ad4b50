//! Checks that each unfenced broker follows the controllers. A broker that does not keeps responding from the last
//! metadata that it has, in which everything may look healthy.

use std::time::Duration;

use futures::future::join_all;
use grpc::v1::BrokerReport;
use ids::PartitionId;

use super::broker_report::{self, ReportScope};
use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::describe::{self, BrokerView, CoordinatorProblem, TieringProblem, api_versions_request};
use super::mirrors;
use super::node_report::{NodeView, timed};
use super::retry::{RETRY_BACKOFF, Retry};
use super::timeout::timeout;

/// Timeout for each step. A broker that does not respond is skipped, because it is fenced when its session expires.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// A broker waits up to two seconds for its object store before it reports the failure.
const REPORT_TIMEOUT: Duration = Duration::from_secs(4);
/// A broker whose controller has failed needs a moment to follow another.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Fills in the release of each broker that responds, and the evidence if it does not follow the controllers.
/// `committed_end` is the high watermark that the active controller has reported, if there is one.
pub async fn probe_all(
    brokers: &mut [BrokerView],
    conn_config: &ConnectionConfig,
    committed_end: Option<i64>,
) {
    let responsive = (brokers.iter_mut()).filter(|broker| !broker.fenced && broker.answers != Some(false));
    join_all(responsive.map(|broker| probe(broker, conn_config, committed_end))).await;
}

/// Lists the brokers through a bootstrap broker, and probes them. Returns `None` if no broker of this cluster responds.
pub async fn list_and_probe(
    conn_config: &ConnectionConfig,
    cluster_id: &str,
    committed_end: Option<i64>,
) -> Option<Vec<BrokerView>> {
    let list = async { describe::describe_cluster(&mut Client::connect(conn_config).await?).await };
    let mut cluster = timeout(REQUEST_TIMEOUT, list).await.ok()?.ok()?;
    if cluster.cluster_id != cluster_id {
        return None;
    }
    probe_all(&mut cluster.brokers, conn_config, committed_end).await;
    Some(cluster.brokers)
}

async fn probe(
    broker: &mut BrokerView,
    conn_config: &ConnectionConfig,
    committed_end: Option<i64>,
) -> Option<()> {
    let own = conn_config.with_brokers(vec![broker.endpoint.parse().ok()?]);
    let client = timeout(REQUEST_TIMEOUT, Client::connect(&own))
        .await
        .ok()
        .and_then(Result::ok);
    broker.answers.get_or_insert(client.is_some());
    let mut client = client?;
    client.set_request_timeout(REPORT_TIMEOUT);
    let (report, round_trip) = timed(broker_report::fetch(&mut client, ReportScope::Broker)).await;
    if let Some(mut report) = report {
        broker.node = (report.node.take()).map(|node| NodeView::new(node, Some(&round_trip)));
        add_report(broker, report);
    }
    if broker.not_following.is_some() {
        return None;
    }
    let committed_end = committed_end?;
    let is_behind = |end: &Option<i64>| end.is_some_and(|end| end < committed_end);
    let retry = Retry::every(RETRY_BACKOFF).with_timeout(CATCH_UP_TIMEOUT);
    let end = retry
        .poll_while(async || metadata_end(&mut client).await, is_behind)
        .await?;
    broker.not_following = (end < committed_end).then(|| {
        format!(
            "its metadata ends at offset {end}, and the controllers have committed {committed_end}; check \
             its log and its connection to the controllers"
        )
    });
    Some(())
}

fn add_report(broker: &mut BrokerView, report: BrokerReport) {
    broker.release = Some(report.release);
    broker.not_following = report.not_serving;
    broker.security_problem = report.security_problem;
    broker.audit_problem = report.audit_problem;
    broker.security_settings = report.security_settings.map(Into::into);
    broker.internal_topic_problems = report.internal_topic_problems;
    broker.schema_registry_problems = report.schema_registry_problems;
    broker.mirror_problems = report.mirrors.iter().flat_map(mirrors::problems_in).collect();
    broker.paused_topics = report.paused_retention.map(|paused| paused.topics);
    let problems = report.coordinator_problems.into_iter();
    broker.coordinator_problems = problems
        .map(|problem| CoordinatorProblem {
            partition: problem.partition,
            offset: problem.offset,
            owner: problem.owner,
            cause: problem.reason,
            next: problem.next_step,
        })
        .collect();
    let problems = report.tiering_problems.into_iter();
    broker.tiering_problems = problems
        .map(|problem| TieringProblem {
            partition: problem.partition,
            cause: problem.cause,
            next: problem.next_step,
        })
        .collect();
    broker.outages = report.outages.into_iter().map(Into::into).collect();
    broker.outage_count = report.outage_count;
    broker.client_failures = report.client_failures.into_iter().map(Into::into).collect();
    broker.client_errors = report.client_errors.into_iter().map(Into::into).collect();
    broker.stalls = report.stalls.into_iter().map(Into::into).collect();
    broker.shortfall = report.shortfall;
    broker.unusable_replicas = report
        .unusable_replicas
        .iter()
        .filter_map(|id| PartitionId::try_from(id).ok())
        .collect();
    broker.losses = report.losses.into_iter().map(Into::into).collect();
    broker.loss_count = report.loss_count;
    broker.slow_producers = report.slow_producers.into_iter().map(Into::into).collect();
}

/// Returns the end of the broker's metadata. Every release reports its last offset as the epoch of the features.
async fn metadata_end(client: &mut Client) -> Option<i64> {
    let request = api_versions_request();
    let (_, response) = client.call(3, &request).await.ok()?;
    (response.finalized_features_epoch >= 0).then(|| response.finalized_features_epoch.saturating_add(1))
}
