//! Checks that other brokers can take over partitions, and afterwards that they serve them.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::describe;
use cli_client::end_offsets::{self, TopicPartition};
use cli_client::offsets::IsolationLevel;
use cli_client::{following, takeover};
use cli_io::error::CliError;
use findings::snapshot::BrokerView;

use super::cluster_state::{ClusterState, PartitionKey};
use super::plan::list_partitions;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The leaders that partitions had before a command moved them.
pub type OldLeaders = BTreeMap<PartitionKey, Option<i32>>;

/// Returns the objection of `millrace roll check`, if none of the successors can take over these diskless partitions.
///
/// # Errors
/// Fails if the connected broker does not respond.
pub async fn takeover_objection(
    client: &mut Client,
    partitions: &[PartitionKey],
    is_successor: impl Fn(i32) -> bool,
) -> Result<Option<String>, CliError> {
    if partitions.is_empty() {
        return Ok(None);
    }
    let successors = probe(client, is_successor).await?;
    let problems = successors.iter().map(takeover::store_problem);
    Ok(takeover::objection(&list_partitions(partitions), problems))
}

/// Returns the cause and the next step, if a partition whose leader has changed is not served.
///
/// # Errors
/// Fails if the connected broker does not respond.
pub async fn find_unserved(
    client: &mut Client,
    state: &ClusterState,
    old: &OldLeaders,
) -> Result<Option<String>, CliError> {
    let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for (name @ (topic, index), old_leader) in old {
        let partition = TopicPartition::new(topic, *index);
        match state.partitions.get(name).map(|placement| placement.leader) {
            Some(None) if old_leader.is_some() => {
                return Ok(Some(format!(
                    "{partition} has no leader; run `millrace explain partition {partition}`"
                )));
            }
            Some(Some(leader)) if Some(leader) != *old_leader => {
                by_leader.entry(leader).or_default().push(partition);
            }
            _ => {}
        }
    }
    let reports = probe(client, |id| by_leader.contains_key(&id)).await?;
    for (leader, partitions) in &by_leader {
        let report = reports.iter().find(|report| report.id == *leader);
        let mut failure = report.and_then(|report| reported_failure(state, report, partitions));
        if failure.is_none() {
            failure = failed_request(state, *leader, partitions).await;
        }
        if let Some((partition, cause)) = failure {
            return Ok(Some(format!(
                "broker {leader}, the new leader of {partition}, does not serve it ({cause}); run `millrace explain \
                 partition {partition}`"
            )));
        }
    }
    Ok(None)
}

async fn probe(client: &mut Client, is_selected: impl Fn(i32) -> bool) -> Result<Vec<BrokerView>, CliError> {
    let mut brokers = describe::describe_cluster(client).await?.brokers;
    brokers.retain(|broker| !broker.fenced && is_selected(broker.id));
    following::probe_all(&mut brokers, client.conn_config(), None).await;
    Ok(brokers)
}

/// Finds the failures that ListOffsets does not show: of a coordinator, and of the object store.
fn reported_failure(
    state: &ClusterState,
    report: &BrokerView,
    partitions: &[TopicPartition],
) -> Option<(TopicPartition, String)> {
    for outage in report.outages.iter().filter(|outage| outage.is_unstarted) {
        let partition = TopicPartition::new(&outage.topic, outage.partition);
        if partitions.contains(&partition) {
            return Some((partition, outage.last_error.clone()));
        }
    }
    let problem = takeover::store_problem(report)?;
    let is_diskless =
        |item: &&TopicPartition| state.partitions[&(item.topic.clone(), item.partition)].is_diskless;
    Some((partitions.iter().find(is_diskless)?.clone(), problem))
}

async fn failed_request(
    state: &ClusterState,
    leader: i32,
    partitions: &[TopicPartition],
) -> Option<(TopicPartition, String)> {
    let query = async {
        let mut client = Client::connect(state.conn_config(leader)?).await.ok()?;
        client.set_request_timeout(REQUEST_TIMEOUT);
        let ends = end_offsets::query_leader(&mut client, partitions, IsolationLevel::ReadUncommitted);
        ends.await.ok()
    };
    let Some(ends) = query.await else {
        return Some((partitions.first()?.clone(), "it does not respond".to_owned()));
    };
    ends.into_iter()
        .find_map(|(partition, end)| Some((partition, end.err()?)))
}
