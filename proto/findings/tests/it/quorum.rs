//! The steps for a controller of another cluster, which must rest on what each side has.

use findings::snapshot::{ForeignController, MetadataSummary};
use findings::{Code, Cost, Finding};

use crate::fixture::Cluster;

fn with_topics(topics: Option<u32>) -> Option<MetadataSummary> {
    topics.map(|topics| MetadataSummary {
        topics,
        end_offset: 100,
    })
}

/// Returns a controller at the address of controller 101, with the same cluster ID.
pub fn stranger(topics: Option<u32>) -> ForeignController {
    ForeignController {
        id: 101,
        address: "host-1:9093".to_owned(),
        cluster_id: "c".to_owned(),
        founding_id: Some("other".to_owned()),
        same_cluster_id: true,
        metadata: with_topics(topics),
    }
}

/// Returns the finding for one foreign controller beside a majority.
fn outvoted(foreign_topics: Option<u32>, own_topics: Option<u32>) -> Finding {
    let mut cluster = Cluster::of_three();
    let quorum = cluster.quorum();
    quorum.leader = Some(102);
    quorum.controllers[0].answers = false;
    quorum.metadata = with_topics(own_topics);
    quorum.foreign = vec![stranger(foreign_topics)];
    let [finding] = cluster.current().try_into().unwrap();
    finding
}

#[test]
fn a_majority_without_topics_never_displaces_the_controller_that_has_them() {
    for topics in [Some(4), None] {
        let [step] = outvoted(topics, Some(0)).next.try_into().unwrap();
        assert!(
            step.text.starts_with("keep the data of controller 101"),
            "{step:?}"
        );
    }
}

#[test]
fn renaming_a_foreign_directory_is_a_last_resort() {
    for (foreign, own) in [
        (Some(0), Some(4)),
        (Some(1), Some(4)),
        (None, Some(4)),
        (Some(4), None),
        (None, None),
    ] {
        let steps = outvoted(foreign, own).next;
        assert!(!steps[0].text.contains("rename"), "{steps:?}");
        assert_eq!(steps[1].cost, Cost::Data);
    }
}

#[test]
fn restored_controllers_that_the_brokers_do_not_follow_yet_are_kept() {
    let mut cluster = Cluster::of_three();
    let quorum = cluster.quorum();
    quorum.leader = None;
    quorum.controllers.clear();
    quorum.foreign = vec![stranger(Some(4))];

    let [finding] = cluster.current().try_into().unwrap();

    assert_eq!(finding.code, Code::RestoreIncomplete);
    assert_eq!(
        finding.next[0].command.as_deref(),
        Some("millrace metadata restore --controllers host-1:9093")
    );
}
