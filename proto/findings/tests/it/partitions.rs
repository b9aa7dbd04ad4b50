//! The findings of partitions, with and without the metadata, and how a view selects them.

use findings::explain::{self, Health};
use findings::snapshot::{
    BalancerView, HangingTransaction, LossView, PartitionsView, UnhealthyPartition, UnmetGoalView,
};
use findings::{Code, Cost, Filter, Finding, Focus, Snapshot, rules};

use crate::fixture::{Cluster, add_topic, leaderless, on, with_isr};

fn orders(partition: i32, offline: &[i32], elr: Option<&[i32]>) -> UnhealthyPartition {
    UnhealthyPartition {
        topic: "orders".to_owned(),
        partition,
        replicas: vec![1, 2, 3],
        offline: offline.to_vec(),
        eligible: elr.map(<[i32]>::to_vec),
        ..UnhealthyPartition::default()
    }
}

/// Returns the findings of leaderless partitions that only a broker has described.
fn without_metadata(leaderless: Vec<UnhealthyPartition>) -> Vec<Finding> {
    let mut cluster = Cluster::of_three();
    cluster.fence(&leaderless[0].offline);
    cluster.reports.partitions = Some(PartitionsView {
        leaderless,
        ..PartitionsView::default()
    });
    let snapshot = Snapshot {
        metadata: None,
        ..cluster.snapshot()
    };
    let mut findings = rules::current(&snapshot, &Filter::ALL);
    findings.retain(|finding| finding.code == Code::PartitionLeaderless);
    findings
}

/// One eligible broker is enough only after a graceful shutdown, which the metadata of a fenced broker does not show.
#[test]
fn the_first_step_starts_every_offline_replica_with_or_without_the_metadata() {
    let mut cluster = Cluster::of_three();
    cluster.fence(&[1, 2]);
    add_topic(&mut cluster.image, "orders", leaderless(&[2]), &[]);

    let finding = cluster.current().remove(0);

    assert_eq!(
        finding.summary,
        "orders-0 has no leader, because brokers 1,2 are down"
    );
    assert!(
        finding.next[0].text.starts_with("start brokers 1,2; "),
        "{finding:#?}"
    );
    let described = without_metadata(vec![orders(0, &[1, 2], Some(&[2]))]).remove(0);
    assert_eq!(
        (described.summary, described.next),
        (finding.summary, finding.next)
    );
}

#[test]
fn partitions_with_the_same_steps_share_a_finding_in_any_order_of_their_brokers() {
    let mut partitions = Vec::from_iter((0..8).map(|index| orders(index, &[2, 3], Some(&[2, 3]))));
    partitions[1] = orders(1, &[3, 2], Some(&[3, 2]));

    let [finding] = &without_metadata(partitions)[..] else {
        panic!()
    };

    assert!(
        finding
            .summary
            .starts_with("orders-0, orders-1, orders-2 and 5 more partitions have no leader")
    );
    assert_eq!(finding.subject.topics["orders"].len(), 8);
}

/// An unknown ELR is not an empty ELR. Treating it as empty would suggest a step that loses data.
#[test]
fn an_unclean_election_is_suggested_only_if_no_running_replica_is_eligible() {
    let costs = |elr| {
        Vec::from_iter(
            without_metadata(vec![orders(0, &[], elr)])[0]
                .next
                .iter()
                .map(|step| step.cost),
        )
    };
    assert_eq!(costs(None), [Cost::None]);
    assert_eq!(costs(Some(&[2])), [Cost::None]);
    assert_eq!(costs(Some(&[])), [Cost::None, Cost::Data]);
}

#[test]
fn an_unclean_election_comes_after_the_original_disk_and_says_what_it_gives_up() {
    let steps = without_metadata(vec![orders(3, &[], Some(&[]))]).remove(0).next;
    assert!(steps[0].text.contains("original disk, put that back"));
    assert_eq!(
        steps[1].command.as_deref(),
        Some("millrace partition recover --preview orders-3")
    );
    assert!(
        steps[1]
            .text
            .ends_with("This gives up the committed records that the running replicas lack")
    );
}

#[test]
fn replacing_a_broker_gives_up_data_only_if_a_partition_waits_for_it() {
    let cost = |state| {
        let mut cluster = Cluster::of_three();
        cluster.fence(&[3]);
        add_topic(&mut cluster.image, "orders", state, &[]);
        cluster.finding(Code::BrokerFenced).next[1].cost
    };
    assert_eq!(cost(with_isr(&[1, 2])), Cost::None);
    assert_eq!(cost(leaderless(&[3])), Cost::Data);
}

#[test]
fn a_shared_finding_names_only_the_topics_that_the_view_shows() {
    let mut cluster = Cluster::of_three();
    cluster.fence(&[3]);
    add_topic(&mut cluster.image, "orders", with_isr(&[1, 2]), &[]);
    add_topic(&mut cluster.image, "secret", with_isr(&[1, 2]), &[]);
    let hiding = Filter {
        focus: Focus::Cluster,
        sees_topic: &|name| name != "secret",
    };

    for filter in [hiding, Filter::on(Focus::Topic("orders", None))] {
        let findings = rules::current(&cluster.snapshot(), &filter);
        let text = format!("{findings:?}");
        assert!(
            text.contains("orders-0 is under-replicated") && !text.contains("secret"),
            "{text}"
        );
    }
}

#[test]
fn a_problem_of_a_broker_concerns_the_topics_that_it_leads() {
    let mut cluster = Cluster::of_three();
    add_topic(&mut cluster.image, "orders", on(&[1, 2, 3]), &[]);
    add_topic(&mut cluster.image, "refunds", on(&[2, 1, 3]), &[]);
    cluster.broker(1).answers = Some(false);

    let explain = |name| explain::topic(&cluster.snapshot(), cluster.metadata(), name);

    assert_eq!(
        explain("orders").state.text,
        "topic orders has 1 partition, and 1 problem"
    );
    assert_eq!(explain("refunds").health, Health::Healthy);
}

#[test]
fn a_partition_gets_only_the_unmet_goals_that_apply_to_it() {
    let mut cluster = Cluster::of_three();
    cluster.quorum().balancer = Some(blocked_balancer());
    let summaries = |topic, index| {
        let findings = rules::current(&cluster.snapshot(), &Filter::on(Focus::Topic(topic, Some(index))));
        Vec::from_iter(findings.into_iter().map(|finding| finding.summary))
    };
    assert!(summaries("invoices", 0).is_empty());
    assert_eq!(
        summaries("refunds", 3),
        ["the balancer cannot meet its repair goal for refunds-3 and 1 more: cause"]
    );
}

/// Returns a plan whose repair of two partitions needs an operator.
pub fn blocked_balancer() -> BalancerView {
    BalancerView {
        mode: "repair".to_owned(),
        waits: Vec::new(),
        running: Vec::new(),
        next: Vec::new(),
        planned_moves: 0,
        bytes_left: 0,
        unmet_goals: vec![UnmetGoalView {
            goal: "repair".to_owned(),
            partition: Some("orders-0".to_owned()),
            partitions: 2,
            listed_partitions: vec!["orders-0".to_owned(), "refunds-3".to_owned()],
            cause: "cause".to_owned(),
            next: "step".to_owned(),
            needs_operator: true,
        }],
    }
}

/// Regression: the advice said that the records were never committed, although `loss skip` had given up the commit marker.
#[test]
fn aborting_a_hanging_transaction_is_a_last_resort_if_its_marker_may_be_lost() {
    let costs_after_loss_up_to = |last_offset: i64| {
        let mut cluster = Cluster::of_three();
        cluster.reports.hanging_transactions = vec![HangingTransaction {
            topic: "orders".to_owned(),
            partition: 0,
            producer_id: 7,
            start_offset: 10,
            last_written_ms: None,
            abort_command: "millrace transaction abort".to_owned(),
        }];
        cluster.reports.losses = vec![LossView {
            name: "orders-0".to_owned(),
            last_offset: Some(last_offset),
            ..LossView::default()
        }];
        let mut findings = cluster.current().into_iter();
        let hanging = findings.find(|finding| finding.code == Code::TransactionHanging);
        Vec::from_iter(hanging.unwrap().next.iter().map(|step| step.cost))
    };

    assert_eq!(costs_after_loss_up_to(9), [Cost::None]);
    assert_eq!(costs_after_loss_up_to(11), [Cost::None, Cost::Data]);
}
