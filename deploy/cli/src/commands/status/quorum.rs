//! Collects the quorum state, through DescribeQuorum if brokers support it, otherwise from each controller.

use std::time::Duration;

use millrace_proto::v1::{StatusReply, VoterStatus};
use serde::Serialize;
use wire::messages::describe_quorum::{Node, ResponsePartitionData};

use crate::address::Address;
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::controllers;
use crate::cluster::retry::Retry;
use crate::cluster::voters;
use crate::error::{CliError, ClientError};

/// A follower that has not fetched for this long is unresponsive. This is Kafka's `controller.quorum.fetch.timeout.ms`,
/// within which a live follower fetches several times.
const UNRESPONSIVE_AFTER_MS: i64 = 2_000;

/// A new leader has not heard from every follower yet, so the query is retried before a member is reported as
/// unresponsive.
const RETRIES_MAX: usize = 8;
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// The state of a member that has never fetched from the current leader.
const NEVER_FETCHED: &str = "unresponsive since the leader was elected";

/// The role reported by a controller that is, or believes it is, the leader.
const LEADER: &str = "leader";

/// The quorum state, as far as it could be queried.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct QuorumView {
    /// The cluster id, if a controller or the queried broker reported it.
    pub cluster_id: Option<String>,
    pub leader: Option<i32>,
    /// The highest term that any controller reported.
    pub term: Option<u64>,
    /// Sorted by id. Unresponsive controllers with an unknown id come last.
    pub controllers: Vec<ControllerView>,
}

/// The status of one controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ControllerView {
    pub id: Option<i32>,
    /// The address that was queried or reported.
    pub address: Option<String>,
    /// The role (leader, follower, candidate or learner), or the reason why it is unknown.
    pub state: String,
    /// True if the controller responds to this command or, if it was not queried, to its leader.
    pub answers: bool,
    /// True if the controller is catching up to become a voter.
    pub learns: bool,
    /// The end offset of its metadata log.
    pub log_end: Option<i64>,
    /// The number of records by which it trails the leader.
    pub lag: Option<i64>,
    /// The reason, if the controller is read-only.
    pub quarantine: Option<String>,
    /// The earliest expiry time of its certificates in ms since 1970, if it was queried and has any.
    pub certificate_ends_ms: Option<i64>,
}

impl QuorumView {
    /// Returns true if a member has never fetched from the leader: either the member is down or the leader is new.
    fn has_never_fetched_member(&self) -> bool {
        self.controllers.iter().any(|item| item.state == NEVER_FETCHED)
    }
}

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
const fn new_leader_retry() -> Retry {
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
fn from_describe_quorum(log: &ResponsePartitionData, nodes: &[Node], cluster_id: Option<&str>) -> QuorumView {
    let own = log
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == log.leader_id);
    // Version 0 has no timestamps, not even for the leader, so responsiveness is unknown.
    let now_ms = own.map(|own| own.last_fetch_timestamp).filter(|now| 0 <= *now);
    // Among the observers, only future voters are listed in `nodes`.
    let learners = log
        .observers
        .iter()
        .filter(|item| nodes.iter().any(|node| node.node_id == item.replica_id));
    let members =
        (log.current_voters.iter().map(|item| (item, false))).chain(learners.map(|item| (item, true)));
    let controllers = members.map(|(voter, is_learner)| {
        let last_fetch = Some(voter.last_fetch_timestamp).filter(|at| 0 <= *at);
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
            state: unresponsive.unwrap_or_else(|| role.to_owned()),
            log_end: Some(voter.log_end_offset).filter(|end| 0 <= *end),
            lag: own.map(|own| own.log_end_offset.saturating_sub(voter.log_end_offset).max(0)),
            quarantine: None,
            certificate_ends_ms: None,
        }
    });
    QuorumView {
        cluster_id: cluster_id.map(str::to_owned),
        leader: Some(log.leader_id).filter(|id| 0 <= *id),
        term: u64::try_from(log.leader_epoch).ok(),
        controllers: controllers.collect(),
    }
}

/// Describes how long a member has not fetched, or returns `None` if it fetched recently.
fn unresponsive_state(ago_ms: Option<i64>) -> Option<String> {
    match ago_ms {
        None => Some(NEVER_FETCHED.to_owned()),
        Some(ago) if UNRESPONSIVE_AFTER_MS <= ago => Some(format!("unresponsive for {} s", ago / 1_000)),
        Some(_) => None,
    }
}

/// Returns a node's first listener, which is available from version 2.
fn address_of(id: i32, nodes: &[Node]) -> Option<String> {
    let listener = nodes.iter().find(|node| node.node_id == id)?.listeners.first()?;
    let (host, port) = (listener.host.clone(), listener.port);
    Some(Address { host, port }.to_string())
}

/// Queries all given controllers concurrently.
pub async fn via_controllers(controllers: &ConnectionConfig) -> QuorumView {
    let poll = async || query_controllers(controllers).await;
    new_leader_retry()
        .poll_while(poll, QuorumView::has_never_fetched_member)
        .await
}

async fn query_controllers(config: &ConnectionConfig) -> QuorumView {
    let mut responses = controllers::query_statuses(config).await;
    if !responses
        .iter()
        .any(|(_, response)| response.as_ref().is_ok_and(|reply| reply.active))
    {
        controllers::query_discovered(config, &mut responses).await;
    }
    // A configured list can still contain controllers that were removed.
    let removed = responses
        .iter()
        .flat_map(|(_, response)| response)
        .flat_map(|reply| &reply.removed);
    let removed: Vec<String> = removed.map(|item| item.address.clone()).collect();
    responses.retain(|(address, response)| response.is_ok() || !removed.contains(&address.to_string()));
    merge_statuses(responses)
}

/// Merges each controller's own status with the leader's view of all members.
fn merge_statuses(responses: Vec<(Address, Result<StatusReply, String>)>) -> QuorumView {
    let replies = || {
        responses
            .iter()
            .filter_map(|(_, response)| response.as_ref().ok())
    };
    let term = replies().map(|reply| reply.term).max();
    // A deposed leader that has not noticed yet responds with an older term.
    let leader = replies().find(|reply| reply.active && Some(reply.term) == term);
    let leader_status = LeaderStatus(leader);
    let mut controllers: Vec<ControllerView> = responses
        .iter()
        .map(|(address, response)| leader_status.view_of(address, response))
        .collect();
    let unqueried: Vec<ControllerView> = leader_status
        .members()
        .filter(|voter| !controllers.iter().any(|known| known.id == Some(voter.id)))
        .map(|voter| leader_status.view_of_unqueried(voter))
        .collect();
    controllers.extend(unqueried);
    controllers.sort_by_key(|item| (item.id.is_none(), item.id));
    QuorumView {
        cluster_id: leader
            .or_else(|| replies().next())
            .map(|reply| reply.cluster_id.clone()),
        leader: leader.map(|leader| leader.id),
        term,
        controllers,
    }
}

/// The leader's view of all members, if there is a leader.
struct LeaderStatus<'a>(Option<&'a StatusReply>);

impl<'a> LeaderStatus<'a> {
    fn members(&self) -> impl Iterator<Item = &'a VoterStatus> {
        self.0
            .into_iter()
            .flat_map(|leader| leader.voters.iter().chain(&leader.learners))
    }

    fn is_learner(&self, id: i32) -> bool {
        self.0
            .is_some_and(|leader| leader.learners.iter().any(|item| item.id == id))
    }

    fn is_leader(&self, id: i32) -> bool {
        self.0.is_some_and(|leader| leader.id == id)
    }

    fn log_end_of(&self, id: i32) -> Option<i64> {
        self.members().find(|voter| voter.id == id)?.log_end
    }

    /// Returns how far `log_end` is behind the leader's log end offset.
    fn lag(&self, log_end: Option<i64>) -> Option<i64> {
        let leader = self.0?;
        let own = self.log_end_of(leader.id).unwrap_or(leader.committed_end);
        log_end.map(|end| (own - end).max(0))
    }

    fn view_of(&self, address: &Address, response: &Result<StatusReply, String>) -> ControllerView {
        let reported = response.as_ref().ok();
        let by_address = || {
            self.members()
                .find(|voter| voter.address == address.to_string())
                .map(|voter| voter.id)
        };
        let id = reported.map(|reply| reply.id).or_else(by_address);
        let log_end = id
            .and_then(|id| self.log_end_of(id))
            .or_else(|| reported.map(|reply| reply.applied_end));
        ControllerView {
            id,
            address: Some(address.to_string()),
            answers: reported.is_some(),
            learns: id.is_some_and(|id| self.is_learner(id)),
            state: match response {
                Ok(reply) if reply.role == LEADER && !self.is_leader(reply.id) => {
                    format!("{LEADER} (deposed or without a quorum)")
                }
                Ok(reply) => reply.role.clone(),
                Err(reason) => format!("not responding: {reason}"),
            },
            log_end,
            lag: self.lag(log_end),
            quarantine: reported.and_then(|reply| reply.quarantine.clone()),
            certificate_ends_ms: reported.and_then(|reply| reply.certificate_end_ms),
        }
    }

    fn view_of_unqueried(&self, voter: &VoterStatus) -> ControllerView {
        let unresponsive = unresponsive_state(voter.last_fetch_ms);
        ControllerView {
            id: Some(voter.id),
            address: Some(voter.address.clone()),
            learns: self.is_learner(voter.id),
            answers: unresponsive.is_none(),
            state: unresponsive.unwrap_or_else(|| "not queried".to_owned()),
            log_end: voter.log_end,
            lag: self.lag(voter.log_end),
            quarantine: None,
            certificate_ends_ms: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::messages::describe_quorum::{Listener, ReplicaState};

    fn at(port: u16) -> Address {
        format!("127.0.0.1:{port}").parse().unwrap()
    }

    fn reply(id: i32, role: &str, term: u64) -> StatusReply {
        let active = role == "leader";
        let voter = |id: i32, log_end| VoterStatus {
            id,
            address: at(90 + id as u16).to_string(),
            log_end,
            last_fetch_ms: log_end.map(|_| 40),
            ..Default::default()
        };
        let voters = if active {
            vec![voter(1, Some(50)), voter(2, Some(47)), voter(3, None)]
        } else {
            vec![]
        };
        StatusReply {
            id,
            role: role.to_owned(),
            term,
            active,
            committed_end: 49,
            applied_end: 46,
            voters,
            ..Default::default()
        }
    }

    #[test]
    fn lag_comes_from_the_leaders_status() {
        let view = merge_statuses(vec![
            (at(92), Ok(reply(2, "follower", 7))),
            (at(91), Ok(reply(1, "leader", 7))),
        ]);
        assert_eq!((view.leader, view.term), (Some(1), Some(7)));
        let seen: Vec<_> = view
            .controllers
            .iter()
            .map(|item| (item.id, item.state.as_str(), item.lag))
            .collect();
        assert_eq!(
            seen,
            [
                (Some(1), "leader", Some(0)),
                (Some(2), "follower", Some(3)),
                (Some(3), "unresponsive since the leader was elected", None)
            ]
        );
    }

    #[test]
    fn leader_of_an_older_term_is_shown_as_deposed() {
        let view = merge_statuses(vec![
            (at(91), Ok(reply(1, "leader", 6))),
            (at(92), Ok(reply(2, "follower", 7))),
        ]);
        assert_eq!((view.leader, view.term), (None, Some(7)));
        assert_eq!(view.controllers[0].state, "leader (deposed or without a quorum)");
    }

    #[test]
    fn unresponsive_controller_is_identified_by_its_address() {
        let view = merge_statuses(vec![
            (at(91), Ok(reply(1, "leader", 7))),
            (at(93), Err("refused".to_owned())),
        ]);
        let silent = view.controllers.iter().find(|item| item.id == Some(3)).unwrap();
        assert_eq!(silent.state, "not responding: refused");
    }

    #[test]
    fn no_leader_is_reported_if_no_controller_responds() {
        let view = merge_statuses(vec![(at(91), Err("refused".to_owned()))]);
        assert_eq!((view.leader, view.term), (None, None));
        assert_eq!(view.controllers[0].id, None);
    }

    /// Builds a view from the last fetch times of a leader, whose clock reads 90,000, and its followers.
    fn view_with_fetch_times(last_fetch_ms: [i64; 3]) -> QuorumView {
        let voter = |(index, at): (i32, i64)| ReplicaState {
            replica_id: 101 + index,
            log_end_offset: 50,
            last_fetch_timestamp: at,
            ..Default::default()
        };
        let log = ResponsePartitionData {
            leader_id: 101,
            leader_epoch: 3,
            current_voters: (0..).zip(last_fetch_ms).map(voter).collect(),
            ..Default::default()
        };
        let listener = Listener {
            name: "CONTROLLER".to_owned(),
            host: "127.0.0.1".to_owned(),
            port: 9096,
        };
        let node = Node {
            node_id: 102,
            listeners: vec![listener],
        };
        from_describe_quorum(&log, &[node], Some("c"))
    }

    fn states(view: &QuorumView) -> Vec<(&str, bool)> {
        let controllers = view.controllers.iter();
        controllers
            .map(|item| (item.state.as_str(), item.answers))
            .collect()
    }

    /// A killed follower must not look like a healthy one.
    #[test]
    fn follower_without_a_recent_fetch_is_unresponsive() {
        assert_eq!(
            states(&view_with_fetch_times([90_000, 88_001, 43_000])),
            [
                ("leader", true),
                ("follower", true),
                ("unresponsive for 47 s", false)
            ]
        );
        assert_eq!(
            states(&view_with_fetch_times([90_000, -1, 89_990])),
            [
                ("leader", true),
                ("unresponsive since the leader was elected", false),
                ("follower", true)
            ]
        );
    }

    /// Followers must not be reported as unresponsive right after an election.
    #[tokio::test]
    async fn new_leader_is_polled_until_all_followers_have_fetched() {
        let looks = std::cell::Cell::new(0);
        let poll = async || {
            looks.set(looks.get() + 1);
            let last_fetch = if looks.get() < 3 { -1 } else { 89_990 };
            view_with_fetch_times([90_000, last_fetch, 89_990])
        };
        let seen = new_leader_retry()
            .poll_while(poll, QuorumView::has_never_fetched_member)
            .await;
        assert_eq!(
            states(&seen),
            [("leader", true), ("follower", true), ("follower", true)]
        );
        assert_eq!(looks.get(), 3, "no oftener than it takes");
    }

    #[test]
    fn no_member_is_unresponsive_without_fetch_timestamps() {
        assert_eq!(
            states(&view_with_fetch_times([-1, -1, -1])),
            [("leader", true), ("follower", true), ("follower", true)]
        );
    }

    /// The JSON output must include the cluster id that the broker reports.
    #[test]
    fn quorum_view_carries_the_brokers_cluster_id() {
        assert_eq!(view_with_fetch_times([0, 0, 0]).cluster_id.as_deref(), Some("c"));
    }

    #[test]
    fn addresses_reported_by_the_broker_are_shown() {
        let view = view_with_fetch_times([0, 0, 0]);
        assert_eq!(view.controllers[1].address.as_deref(), Some("127.0.0.1:9096"));
        assert_eq!(view.controllers[2].address, None);
    }
}
