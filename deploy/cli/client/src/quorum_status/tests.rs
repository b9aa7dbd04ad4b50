//! Tests of how the responses of controllers become a view, its problems and a remedy.

use cli_io::address::Address;
use findings::Finding;
use findings::rules::of_quorum;
use findings::snapshot::QuorumView;
use grpc::v1::{ControllerAddress, ObserverStatus, RejectedBroker, StatusReply, VoterStatus};
use wire::messages::describe_quorum::{Listener, Node, ReplicaState, ResponsePartitionData};

use super::describe_quorum::{from_describe_quorum, new_leader_retry};
use super::summarize;
use crate::controller_set::{AddressSource, ClusterIdentity, ControllerSet};
use crate::controllers::StatusResponses;

/// Returns the steps of all findings.
fn advice(view: &QuorumView) -> String {
    Vec::from_iter(of_quorum(view).iter().filter_map(Finding::advice)).join("\n")
}

fn problems(view: &QuorumView) -> Vec<String> {
    of_quorum(view)
        .into_iter()
        .map(|finding| finding.summary)
        .collect()
}

fn merge_statuses(responses: StatusResponses) -> QuorumView {
    view_for(responses, None)
}

fn view_for(responses: StatusResponses, expected: Option<&ClusterIdentity>) -> QuorumView {
    let given: Vec<Address> = responses.iter().map(|(address, _)| address.clone()).collect();
    summarize(&ControllerSet::new(
        responses,
        &given,
        AddressSource::Operator,
        expected,
    ))
}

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

/// Returns the reply of a member of a cluster. Controller `id` listens on port 90 + `id`.
fn member(id: i32, role: &str, (cluster_id, founding): (&str, Option<&str>), voters: &[i32]) -> StatusReply {
    let directory = |id: i32| format!("{cluster_id}-{}-{id}", voters.len());
    let voter = |id: &i32| VoterStatus {
        id: *id,
        address: at(90 + *id as u16).to_string(),
        directory: directory(*id),
        last_fetch_ms: Some(40),
        ..Default::default()
    };
    StatusReply {
        cluster_id: cluster_id.to_owned(),
        founding: founding.map(str::to_owned),
        directory: directory(id),
        voters: voters.iter().map(voter).collect(),
        ..reply(id, role, 4)
    }
}

const OURS: (&str, Option<&str>) = ("ours", Some("first"));

fn responding(replies: impl IntoIterator<Item = StatusReply>) -> StatusResponses {
    let response = |reply: StatusReply| (at(90 + reply.id as u16), Ok(reply));
    replies.into_iter().map(response).collect()
}

fn empty(id: i32) -> StatusReply {
    StatusReply {
        id,
        role: "learner".to_owned(),
        directory: format!("new-{id}"),
        ..Default::default()
    }
}

#[test]
fn foreign_leader_is_never_believed_in_any_address_order() {
    for (ours, theirs) in [
        (OURS, ("theirs", Some("second"))),
        (OURS, ("ours", Some("second"))),
        (("ours", Some("")), ("ours", Some("second"))),
        (("ours", None), ("ours", None)),
    ] {
        let stray = StatusReply {
            term: 99,
            committed_end: 9_999,
            ..member(2, "leader", theirs, &[2])
        };
        let mut responses = responding([stray, member(3, "leader", ours, &[1, 2, 3])]);
        for _ in 0..2 {
            responses.reverse();
            let view = merge_statuses(responses.clone());
            assert_eq!((view.leader, view.term), (Some(3), Some(4)), "{theirs:?}");
            assert_eq!(view.foreign[0].same_cluster_id, theirs.0 == "ours");
            assert_eq!(
                view.controllers[1].state,
                "replaced by a controller of another cluster"
            );
        }
    }
}

#[test]
fn unrelated_clusters_are_told_apart_only_by_a_broker() {
    let responses = responding([
        member(1, "leader", OURS, &[1]),
        member(2, "leader", ("ours", Some("second")), &[2, 3, 4]),
    ]);
    let alone = merge_statuses(responses.clone());
    assert_eq!((alone.leader, alone.foreign.len()), (None, 2));
    assert!(advice(&alone).contains("--bootstrap"));

    let broker = ClusterIdentity {
        cluster_id: "ours".to_owned(),
        founding_id: Some("first".to_owned()),
    };
    assert_eq!(view_for(responses, Some(&broker)).leader, Some(1));
}

#[test]
fn restore_is_the_remedy_if_only_another_cluster_responds() {
    let responses = responding([member(1, "leader", ("theirs", None), &[1])]);
    let view = view_for(responses, Some(&ClusterIdentity::from_cluster_id("ours")));
    assert_eq!(view.leader_text(), "no controller of this cluster answers");
    assert!(advice(&view).contains("`millrace metadata restore FILE --controllers "));
}

#[test]
fn remedy_without_a_leader_depends_on_who_has_data() {
    let intact = |id| member(id, "candidate", OURS, &[1, 2, 3, 4, 5]);
    let next = |replies: Vec<StatusReply>| advice(&merge_statuses(responding(replies)));

    let electing = next(vec![intact(1), intact(2), intact(3), empty(4), empty(5)]);
    assert!(electing.contains("wait for the election") && !electing.contains("recover"));
    let stopped = next(vec![intact(1), intact(2), empty(4)]);
    assert!(
        stopped.starts_with("start controllers 3,5; if a majority"),
        "{stopped}"
    );
    let lost = next(vec![empty(1), intact(2), empty(3), intact(4), empty(5)]);
    assert!(
        lost.starts_with("a majority of the voters has lost its data"),
        "{lost}"
    );
    assert!(lost.contains("`millrace controller recover --controllers 127.0.0.1:91,127.0.0.1:92,"));
    let all_lost = next(vec![empty(1), empty(2)]);
    assert!(all_lost.contains("metadata restore FILE") && !all_lost.contains("recover"));
}

#[test]
fn voter_that_responds_but_not_to_the_leader_is_a_problem() {
    let mut leader = member(1, "leader", OURS, &[1, 2, 3]);
    leader.voters[1].last_fetch_ms = Some(8_000);
    let view = merge_statuses(responding([leader, member(2, "candidate", OURS, &[1, 2, 3])]));
    assert_eq!(
        problems(&view),
        ["controller 2: running, but to the leader unresponsive for 8 s"]
    );
}

#[test]
fn stopped_observer_is_listed_but_is_not_a_problem() {
    let mut leader = member(1, "leader", OURS, &[1]);
    let observer = |id, directory: &str| ObserverStatus {
        id,
        directory: directory.to_owned(),
        last_fetch_ms: 30_000,
        ..Default::default()
    };
    // Brokers are observers without a directory.
    leader.observers = vec![observer(4, "disk"), observer(7, "")];
    let address = at(94).to_string();
    leader.others = vec![ControllerAddress { id: 4, address }];
    let view = merge_statuses(vec![(at(91), Ok(leader)), (at(94), Err("refused".to_owned()))]);
    let states: Vec<_> = view
        .observers
        .iter()
        .map(|observer| (observer.id, observer.state.as_str()))
        .collect();
    assert_eq!(states, [(Some(4), "observer, unresponsive for 30 s")]);
    assert_eq!(of_quorum(&view), []);
}

#[test]
fn warnings_of_any_controller_are_problems_and_appear_once() {
    let warned = |id, role| StatusReply {
        warnings: vec!["two processes use node.id 3".to_owned()],
        ..member(id, role, OURS, &[1, 2, 3])
    };
    let leader = member(1, "leader", OURS, &[1, 2, 3]);
    let view = merge_statuses(responding([leader, warned(2, "follower"), warned(3, "follower")]));
    assert_eq!(problems(&view), ["two processes use node.id 3"]);
}

#[test]
fn rejection_by_a_standby_counts_only_without_a_leader() {
    let reason = "rolled back".to_owned();
    let standby = StatusReply {
        rejected_brokers: vec![RejectedBroker { id: 7, reason }],
        ..member(2, "follower", OURS, &[1, 2, 3])
    };
    let leader = member(1, "leader", OURS, &[1, 2, 3]);
    assert_eq!(
        merge_statuses(responding([leader, standby.clone()])).rejected_brokers,
        []
    );
    assert_eq!(merge_statuses(responding([standby])).rejected_brokers[0].id, 7);
}
