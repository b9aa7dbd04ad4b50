//! Gets the quorum state with Kafka's DescribeQuorum, from a broker that does not relay the status of the controllers.

use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use findings::snapshot::{ControllerView, LEADER, QuorumView, unresponsive_state};
use wire::messages::describe_quorum::{Node, ResponsePartitionData};

use crate::client::Client;
use crate::retry::Retry;
use crate::voters;

/// A new leader has no response from some followers yet, so the query is retried before a member is reported as
/// unresponsive.
const RETRIES_MAX: usize = 8;
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// Queries a broker. The caller passes `cluster_id` because the response has none. Returns `None` if the broker does
/// not support DescribeQuorum.
///
/// # Errors
/// Fails if the broker does not respond or rejects the request.
pub async fn via_broker(
    client: &mut Client,
    cluster_id: Option<&str>,
) -> Result<Option<QuorumView>, CliError> {
    let has_never_fetched = |reported: &Result<Option<QuorumView>, CliError>| matches!(reported, Ok(Some(view)) if view.has_never_fetched_member());
    let poll = async || query_broker(client, cluster_id).await;
    new_leader_retry().poll_while(poll, has_never_fetched).await
}

/// Returns the retry policy for a leader that may have just been elected.
pub const fn new_leader_retry() -> Retry {
    Retry::every(RETRY_BACKOFF).max_retries(RETRIES_MAX)
}

async fn query_broker(client: &mut Client, cluster_id: Option<&str>) -> Result<Option<QuorumView>, CliError> {
    match voters::describe_quorum(client).await {
        Ok((log, nodes)) => Ok(Some(from_describe_quorum(&log, &nodes, cluster_id))),
        Err(CliError::Client(ClientError::UnsupportedApi { .. })) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Converts the leader's view. Judges responsiveness by the leader's clock, because the local clock may differ.
pub fn from_describe_quorum(
    log: &ResponsePartitionData,
    nodes: &[Node],
    cluster_id: Option<&str>,
) -> QuorumView {
    let own = log
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == log.leader_id);
    // Version 0 has no timestamps, not even for the leader, so responsiveness is unknown.
    let now_ms = own.map(|own| own.last_fetch_timestamp).filter(|now| *now >= 0);
    // Among the observers, only future voters are listed in `nodes`.
    let learners = log
        .observers
        .iter()
        .filter(|item| nodes.iter().any(|node| node.node_id == item.replica_id));
    let members =
        (log.current_voters.iter().map(|item| (item, false))).chain(learners.map(|item| (item, true)));
    let controllers = members.map(|(voter, is_learner)| {
        let last_fetch = Some(voter.last_fetch_timestamp).filter(|at| *at >= 0);
        let ago_ms = |now: i64| last_fetch.map(|at| now.saturating_sub(at));
        let unresponsive = now_ms.and_then(|now| unresponsive_state(ago_ms(now)));
        let role = match (is_learner, voter.replica_id == log.leader_id) {
            (true, _) => "learner",
            (false, true) => LEADER,
            (false, false) => "follower",
        };
        ControllerView {
            id: Some(voter.replica_id),
            address: address_of(voter.replica_id, nodes),
            learns: is_learner,
            answers: unresponsive.is_none(),
            never_fetched: unresponsive.is_some() && last_fetch.is_none(),
            state: unresponsive.unwrap_or_else(|| role.to_owned()),
            log_end: Some(voter.log_end_offset).filter(|end| *end >= 0),
            lag: own.map(|own| own.log_end_offset.saturating_sub(voter.log_end_offset).max(0)),
            ..ControllerView::default()
        }
    });
    QuorumView {
        cluster_id: cluster_id.map(str::to_owned),
        leader: Some(log.leader_id).filter(|id| *id >= 0),
        term: u64::try_from(log.leader_epoch).ok(),
        controllers: controllers.collect(),
        committed_end: Some(log.high_watermark),
        ..QuorumView::default()
    }
}

/// Returns a node's first listener, which is available from version 2.
fn address_of(id: i32, nodes: &[Node]) -> Option<String> {
    let listener = nodes.iter().find(|node| node.node_id == id)?.listeners.first()?;
    let host = listener.host.clone();
    let port = listener.port;
    Some(Address { host, port }.to_string())
}
