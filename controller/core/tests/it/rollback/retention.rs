//! The pause of retention after a rollback.

use super::*;

fn set_config(cluster: &mut Fixture, resource: ConfigResource, key: &str) {
    let operation = (key.to_owned(), ConfigOperation::Set("2592000".to_owned()));
    let resources = vec![ConfigAlteration {
        resource: resource.clone(),
        change: ConfigChange::Incremental(vec![operation]),
    }];
    cluster
        .call(Command::AlterConfigs(AlterConfigs {
            controllers: [].into(),
            resources,
            validate_only: false,
        }))
        .unwrap();
    assert!(cluster.image().config(&resource, key).is_some());
}

/// Returns the controller after an operator has accepted the loss of a change to the cluster-wide `key`. The `reporting`
/// brokers still have the lost metadata.
fn accepted_after_change(key: &str, reporting: &[i32]) -> Fixture {
    let disaster = Disaster::new(&[], |cluster| {
        set_config(cluster, ConfigResource::ClusterDefault, key)
    });
    let inventory = |broker: &i32| Inventory {
        broker: BrokerId(*broker),
        lineage: disaster.lineage(false),
        logs: listing([]),
        image: Some(disaster.lost.clone()),
    };
    let mut cluster = disaster.recovered_quorum();
    accept(&mut cluster, reporting.iter().map(inventory).collect(), &[]);
    cluster
}

#[test]
fn retention_resumes_by_itself_only_if_every_broker_proves_it_unchanged() {
    let is_paused = |key, reporting| {
        accepted_after_change(key, reporting)
            .image()
            .rollback
            .is_retention_paused()
    };

    assert!(!is_paused("message.max.bytes", &[1, 2, 3]));
    assert!(is_paused("message.max.bytes", &[1, 2]));
    assert!(is_paused("log.retention.ms", &[1, 2, 3]));
}

/// Regression: the topic got the short retention back, and the pause ended by itself.
#[test]
fn a_broker_that_missed_an_earlier_rollback_does_not_bring_back_an_older_retention() {
    let first = Disaster::new(&[], |_| {});
    let stale = |broker| Inventory {
        broker: BrokerId(broker),
        lineage: first.lineage(false),
        logs: listing([]),
        image: Some(first.lost.clone()),
    };
    let mut cluster = first.recovered_quorum();
    accept(&mut cluster, vec![stale(1), stale(2)], &[]);
    for broker in [1, 2] {
        first.rejoin_with_old(&mut cluster, broker, ending(0, 0, 3));
    }
    let topic = ConfigResource::Topic("old".to_owned());
    set_config(&mut cluster, topic.clone(), "retention.ms");
    let second = Disaster {
        backup: cluster.image().clone(),
        lost: cluster.image().clone(),
    };
    let restarted = |broker| Inventory {
        lineage: second.lineage(false),
        image: None,
        ..stale(broker)
    };
    let mut cluster = second.recovered_quorum();

    accept(&mut cluster, vec![restarted(1), restarted(2), stale(3)], &[]);

    assert_eq!(cluster.image().config(&topic, "retention.ms"), Some("2592000"));
    assert!(cluster.image().rollback.is_retention_paused());
}

#[test]
fn retention_of_older_topics_is_paused_until_an_operator_resumes_it() {
    let mut cluster = accepted_after_change("log.retention.ms", &[1, 2, 3]);
    let old = cluster.image().topic_names["old"];
    assert!(cluster.image().is_retention_paused(old));

    cluster.call(Command::ResumeRetention).unwrap();

    assert!(!cluster.image().is_retention_paused(old));
}
