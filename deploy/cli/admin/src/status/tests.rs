//! Tests of how `status` evaluates and renders the collected data.

use std::collections::BTreeMap;

use cli_client::describe::{PartitionView, TopicView};
use findings::Severity;
use findings::snapshot::{
    BrokerView, ControllerView, LogDirView, OfflineLogs, QuorumView, ReassignmentView, Reports,
    UnhealthyPartition,
};

use super::partitions::check_partitions;
use super::render::{self, problem_lines};
use super::view::StatusView;

fn lines(view: &StatusView) -> Vec<String> {
    render::lines(view, &view.findings())
}

fn problems(view: &StatusView) -> Vec<String> {
    let failing = view
        .findings()
        .into_iter()
        .filter(|finding| Severity::is_problem(finding.severity));
    failing.map(|finding| finding.summary).collect()
}

fn partition(number: i32, leader: Option<i32>, isr: &[i32]) -> PartitionView {
    PartitionView {
        partition: number,
        leader,
        leader_epoch: Some(0),
        replicas: vec![1, 2, 3],
        in_sync: isr.to_vec(),
        offline: vec![],
        eligible_leaders: None,
        last_known_leaders: None,
    }
}

fn status_view(limits: Option<&BTreeMap<String, usize>>, unknown: &[&str]) -> StatusView {
    let partitions = vec![
        partition(0, Some(1), &[1, 2, 3]),
        partition(1, Some(2), &[2]),
        partition(2, None, &[3]),
    ];
    let topics = [TopicView {
        name: "orders".to_owned(),
        id: "x".to_owned(),
        internal: false,
        partitions,
    }];
    let broker = |id, fenced| BrokerView {
        id,
        endpoint: format!("127.0.0.1:909{id}"),
        rack: None,
        fenced,
        ..BrokerView::default()
    };
    let reports = Reports {
        cluster_id: Some("c".to_owned()),
        brokers: Some(vec![broker(1, false), broker(2, true)]),
        partitions: Some(check_partitions(&topics, limits, None)),
        unknown: unknown.iter().map(|line| (*line).to_owned()).collect(),
        ..Reports::default()
    };
    StatusView {
        reports,
        broker_responded: true,
        ..StatusView::default()
    }
}

#[test]
fn unhealthy_partitions_are_reported() {
    let view = status_view(Some(&BTreeMap::from([("orders".to_owned(), 2)])), &[]);
    let partitions = view.reports.partitions.as_ref().unwrap();
    assert_eq!(
        partitions
            .leaderless
            .iter()
            .map(|item| item.partition)
            .collect::<Vec<_>>(),
        [2]
    );
    assert_eq!(partitions.under_min_in_sync.as_ref().map(Vec::len), Some(2));
    assert_eq!(partitions.under_replicated, 2);
    let expected = [
        "orders-2 has no leader, because the election has not taken place yet",
        "orders-1 rejects writes with acks=all, because brokers 1,3 have not caught up",
        "broker 2 is fenced, so it serves no client",
    ];
    assert_eq!(problems(&view), expected);
}

#[test]
fn min_isr_is_capped_at_the_replica_count() {
    let topic = |isr: &[i32]| TopicView {
        name: "orders".to_owned(),
        id: "x".to_owned(),
        internal: false,
        partitions: vec![partition(0, Some(1), isr)],
    };
    let limits = BTreeMap::from([("orders".to_owned(), 4)]);
    let found = |isr: &[i32]| {
        check_partitions(&[topic(isr)], Some(&limits), None)
            .under_min_in_sync
            .unwrap()
    };
    assert_eq!(found(&[1, 2, 3]), []);
    assert_eq!(found(&[1, 2])[0].min_in_sync, Some(3));
}

#[test]
fn failed_queries_are_reported_as_unknown_not_healthy() {
    let mut view = status_view(None, &["min.insync.replicas cannot be asked"]);
    let text = lines(&view).join("\n");
    assert!(text.contains("quorum: unknown"), "{text}");
    assert!(text.contains("under min.insync.replicas unknown"), "{text}");
    assert!(
        text.contains("unknown: min.insync.replicas cannot be asked"),
        "{text}"
    );
    assert!(
        problems(&view)
            .iter()
            .any(|line| line.ends_with("min.insync.replicas cannot be asked"))
    );
    view.reports.brokers = None;
    view.reports.partitions = None;
    let text = lines(&view).join("\n");
    assert!(
        text.contains("brokers: unknown") && text.contains("partitions: unknown"),
        "{text}"
    );
}

fn controller(id: i32, state: &str, responded: bool) -> ControllerView {
    ControllerView {
        learns: false,
        id: Some(id),
        address: Some(format!("127.0.0.1:{id}")),
        state: state.to_owned(),
        answers: responded,
        log_end: Some(7),
        lag: Some(0),
        ..ControllerView::default()
    }
}

#[test]
fn unresponsive_controller_is_a_problem() {
    let mut view = status_view(None, &[]);
    view.reports.brokers = Some(vec![]);
    view.reports.partitions = None;
    view.reports.quorum = Some(QuorumView {
        leader: Some(101),
        term: Some(3),
        controllers: vec![
            controller(101, "leader", true),
            controller(102, "unresponsive for 47 s", false),
        ],
        ..QuorumView::default()
    });
    assert_eq!(problems(&view), ["controller 102: unresponsive for 47 s"]);
    let text = lines(&view).join("\n");
    assert!(text.contains("127.0.0.1:102"), "{text}");
}

#[test]
fn quarantined_controller_is_a_problem_with_its_reason() {
    let mut view = status_view(None, &[]);
    view.reports.brokers = Some(vec![]);
    view.reports.partitions = None;
    let held = ControllerView {
        quarantine: Some("offset 7 cannot be replayed".to_owned()),
        certificate_ends_ms: None,
        ..controller(102, "follower", true)
    };
    view.reports.quorum = Some(QuorumView {
        leader: Some(101),
        term: Some(3),
        controllers: vec![controller(101, "leader", true), held],
        ..QuorumView::default()
    });
    let expected = ["controller 102 serves reads only: offset 7 cannot be replayed"];
    assert_eq!(problems(&view), expected);
}

#[test]
fn log_directory_with_the_least_free_space_is_shown() {
    let dir = |path: &str, usable_bytes| LogDirView {
        cordoned: false,
        uncleanable: Vec::new(),
        broker: 1,
        path: path.to_owned(),
        offline: None,
        usable_bytes: Some(usable_bytes),
        total_bytes: Some(4 << 30),
        logs: Default::default(),
    };
    let mut view = status_view(None, &[]);
    let mut gone = dir("/c", 0);
    gone.offline = Some("KAFKA_STORAGE_ERROR".to_owned());
    view.reports.log_dirs = vec![dir("/a", 2 << 30), dir("/b", 0), gone.clone()];
    let text = lines(&view).join("\n");
    assert!(text.contains("127.0.0.1:9091  1 of 3 offline"), "{text}");
    view.reports.log_dirs = vec![gone];
    let text = lines(&view).join("\n");
    assert!(text.contains("127.0.0.1:9091  offline"), "{text}");
    view.reports.log_dirs = vec![dir("/a", 2 << 30), dir("/b", 0)];
    let text = lines(&view).join("\n");
    assert!(text.contains("127.0.0.1:9091  0 B of 4.0 GiB"), "{text}");
    let full = "broker 1: the disk of /b is full: 0 B of 4.0 GiB free";
    assert!(
        problems(&view).contains(&full.to_owned()),
        "{:?}",
        problems(&view)
    );
}

/// A killed broker must not look healthy while its session has not expired yet.
#[test]
fn unresponsive_broker_is_shown_before_it_is_fenced() {
    let mut view = status_view(None, &[]);
    for broker in view.reports.brokers.iter_mut().flatten() {
        broker.answers = Some(false);
    }
    let text = lines(&view).join("\n");
    assert!(
        text.contains("1   unfenced, not responding  127.0.0.1:9091"),
        "{text}"
    );
    assert!(text.contains("2   fenced  "), "{text}");
}

/// If no controller responds, it is unknown whether there is a leader.
#[test]
fn unreachable_controllers_are_not_reported_as_leaderless() {
    let mut view = status_view(None, &[]);
    view.reports.brokers = Some(vec![]);
    view.reports.partitions = None;
    let quorum = |responded| QuorumView {
        leader: None,
        term: None,
        controllers: vec![controller(101, "s", false), controller(102, "s", responded)],
        ..QuorumView::default()
    };
    view.reports.quorum = Some(quorum(false));
    assert!(problems(&view)[0].starts_with("no controller answers, "));
    assert!(lines(&view).contains(&"quorum: no controller answers".to_owned()));
    view.reports.quorum = Some(quorum(true));
    assert!(problems(&view)[0].starts_with("no controller leads, "));
}

#[test]
fn offline_log_on_a_leader_is_a_problem() {
    let mut view = status_view(None, &[]);
    view.reports.unserved = vec![OfflineLogs {
        broker: 1,
        partitions: ["orders-0".to_owned()].into(),
    }];
    let expected = "reads and writes of orders-0 fail, because the leader, broker 1, has no usable log";
    let text = lines(&view).join("\n");
    assert!(text.contains(expected), "{text}");
    assert!(
        problems(&view).iter().any(|item| item.starts_with(expected)),
        "{:?}",
        problems(&view)
    );
}

#[test]
fn healthy_cluster_has_no_problems() {
    let mut view = status_view(None, &[]);
    view.reports.brokers = Some(vec![]);
    view.reports.partitions = Some(check_partitions(&[], Some(&BTreeMap::new()), None));
    assert_eq!(problems(&view), Vec::<String>::new());
}

#[test]
fn long_partition_table_is_truncated() {
    let problem = |number| UnhealthyPartition {
        topic: "t".to_owned(),
        partition: number,
        replicas: vec![1],
        in_sync: vec![],
        min_in_sync: Some(1),
        offline: vec![],
        eligible: None,
        last_leaders: None,
    };
    let lines = problem_lines("without a leader", &(0..25).map(problem).collect::<Vec<_>>());
    assert_eq!(
        lines.last().map(String::as_str),
        Some("  and 5 more; --json shows all")
    );
}

#[test]
fn replicas_being_added_do_not_count_as_missing() {
    let topics = [TopicView {
        name: "orders".to_owned(),
        id: "x".to_owned(),
        internal: false,
        partitions: vec![partition(0, Some(1), &[1]), partition(1, Some(1), &[1])],
    }];
    let reassignment = |partition, adding: &[i32]| ReassignmentView {
        topic: "orders".to_owned(),
        partition,
        replicas: vec![1, 2, 3],
        adding: adding.to_vec(),
        removing: vec![1],
    };
    let moves = vec![reassignment(0, &[2, 3]), reassignment(1, &[3])];
    let min_isrs = BTreeMap::from([("orders".to_owned(), 2)]);

    let view = check_partitions(&topics, Some(&min_isrs), Some(moves));

    let numbers = |items: &[UnhealthyPartition]| items.iter().map(|item| item.partition).collect::<Vec<_>>();
    assert_eq!(numbers(&view.under_replicated_partitions), [1]);
    assert_eq!(numbers(&view.under_min_in_sync.unwrap()), [1]);
}
