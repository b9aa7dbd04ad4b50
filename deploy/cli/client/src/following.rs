//! Checks that each unfenced broker follows the controllers. A broker that does not keeps responding from the last
//! metadata that it has, in which everything may look healthy.

use std::time::Duration;

use findings::snapshot::BrokerView;
use futures::future::join_all;
use grpc::convert::broker_report::add_report;
use wire::messages::ApiVersionsResponse;

use super::broker_report::{self, ReportScope};
use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::describe::{self, api_versions_request};
use super::retry::{RETRY_BACKOFF, Retry};
use super::round_trip::timed;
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
    if let Some(report) = report {
        add_report(broker, report, Some(&round_trip));
    }
    // A broker that says why it does not follow needs no time to catch up.
    let committed_end = match broker.not_following {
        Some(_) => 0,
        None => committed_end.unwrap_or(0),
    };
    let is_behind =
        |response: &ApiVersionsResponse| metadata_end(response).is_some_and(|end| end < committed_end);
    // Before version 4, the response leaves out the features that have a level 0.
    let query = async || Some(client.call(4, &api_versions_request()).await.ok()?.1);
    let retry = Retry::every(RETRY_BACKOFF).with_timeout(CATCH_UP_TIMEOUT);
    let response = retry
        .poll_while(query, |response| response.as_ref().is_some_and(is_behind))
        .await?;
    if is_behind(&response) {
        let end = metadata_end(&response)?;
        broker.not_following = Some(format!(
            "its metadata ends at offset {end}, and the controllers have committed {committed_end}"
        ));
    }
    let finalised = response.finalized_features.into_iter();
    broker.finalised_features = finalised
        .map(|feature| (feature.name, feature.max_version_level))
        .collect();
    let supported = response.supported_features.into_iter();
    broker.supported_features = supported
        .map(|feature| (feature.name, feature.max_version))
        .collect();
    Some(())
}

/// Returns the end of the broker's metadata. Every release reports its last offset as the epoch of the features.
fn metadata_end(response: &ApiVersionsResponse) -> Option<i64> {
    (response.finalized_features_epoch >= 0).then(|| response.finalized_features_epoch.saturating_add(1))
}
