//! What `cluster check` adds: the cost of the next failure, and the standing risks.

use findings::Code;
use findings::rules::next_failure::assess;

use crate::fixture::{Cluster, HOUR_MS, add_topic, edit_broker, on};

#[test]
fn three_machines_with_three_replicas_have_no_finding() {
    for racks in [["", "", ""], ["a", "b", "c"]] {
        let mut cluster = Cluster::new(&racks);
        add_topic(&mut cluster.image, "__consumer_offsets", on(&[1, 2, 3]), &[]);
        assert_eq!(cluster.all(), []);
    }
}

#[test]
fn unreplicated_offsets_are_named_with_their_effect_on_groups() {
    let mut cluster = Cluster::new(&[""; 3]);
    add_topic(&mut cluster.image, "__consumer_offsets", on(&[2]), &[]);
    assert_eq!(
        cluster.finding(Code::BrokerFailure).lines(),
        [
            "a failure of broker 2 or its disk can lose data [broker-failure]",
            "  - stops reads and writes of 1 partition (__consumer_offsets-0)",
            "  - if it never returns, loses records of 1 partition (__consumer_offsets-0)",
            "  - if it only loses power, can lose the newest records of 1 partition (__consumer_offsets-0)",
            "  - stops groups and their offsets in 1 partition of __consumer_offsets",
            "  next: run `millrace topic alter __consumer_offsets --replication-factor 3`",
        ]
    );
    assert!(
        cluster.current()[0]
            .summary
            .starts_with("the internal topic __consumer_offsets has one replica")
    );
}

#[test]
fn shared_rack_is_fixed_by_a_move_if_there_is_another_rack() {
    let fixes = |racks: &[&str]| {
        let mut cluster = Cluster::new(racks);
        add_topic(&mut cluster.image, "orders", on(&[4, 1, 2]), &[]);
        Vec::from_iter(
            cluster
                .finding(Code::RackFailure)
                .next
                .into_iter()
                .map(|step| step.text),
        )
    };
    assert_eq!(
        fixes(&["a", "b", "c", "a"]),
        ["run `millrace partition move --to 4,2,3 orders-0`"]
    );
    assert!(fixes(&["a", "b", "", "a"])[0].contains("--to 4,2,3"));
    assert!(fixes(&["a", "b", "b", "a"])[0].starts_with("add brokers in further racks"));
}

#[test]
fn controllers_are_in_the_racks_of_the_brokers_on_their_hosts() {
    let report = Cluster::new(&["a", "a", "b"]).all();
    let [finding] = &report[..] else {
        panic!("{report:?}")
    };
    assert_eq!(finding.summary, "a failure of rack a causes an outage");
    assert!(finding.next[0].text.starts_with("run most voters outside rack a"));
}

#[test]
fn node_without_a_report_is_unknown() {
    let mut cluster = Cluster::new(&[""; 3]);
    cluster.broker(1).node = None;
    edit_broker(&mut cluster.image, 2, |broker| broker.fenced = true);
    cluster.quorum().controllers[2].node = None;
    cluster.quorum().controllers[2].release = Some("0.2.0".to_owned());
    let report = assess(&cluster.image, &cluster.reports);
    let reasons = Vec::from_iter(report.unknown.iter().map(|line| line.split_once(',').unwrap().0));
    assert_eq!(
        reasons,
        [
            "broker 1 does not respond",
            "broker 2 is fenced",
            "controller 103 runs a release that sends no report"
        ]
    );
    assert!(report.findings.is_empty());
}

#[test]
fn newest_backup_that_any_controller_knows_of_counts() {
    let summaries = |hours: [Option<u64>; 3]| {
        let mut cluster = Cluster::new(&[""; 3]);
        cluster.reports.brokers = None;
        for (controller, hours) in cluster.quorum().controllers.iter_mut().zip(hours) {
            controller.node.as_mut().unwrap().backup_age_ms = hours.map(|hours| hours * HOUR_MS);
        }
        cluster.summaries()
    };
    assert!(summaries([None, Some(48), Some(24)]).is_empty());
    assert_eq!(
        summaries([None, Some(48), None]),
        ["the last metadata backup was taken 2 d 0 h ago"]
    );
    assert_eq!(summaries([None; 3]), ["no controller knows of a metadata backup"]);
}

#[test]
fn risky_and_differing_settings_are_findings() {
    let mut cluster = Cluster::new(&[""; 3]);
    cluster.set(1, "transaction.state.log.replication.factor", "1");
    cluster.set(1, "authorizer.class.name", "");
    cluster.set(1, "log.retention.ms", "5");
    cluster.set(2, "log.retention.ms", "7");
    assert_eq!(
        cluster.summaries(),
        [
            "transaction.state.log.replication.factor=1 on broker 1 would create the internal topic \
             __transaction_state with one replica",
            "there is no authorizer on broker 1, so every client may do everything there",
            "log.retention.ms differs: \"5\" on broker 1; \"7\" on broker 2",
        ]
    );
}
