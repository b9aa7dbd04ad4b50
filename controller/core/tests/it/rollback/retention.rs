//! The pause of retention after a rollback.

use super::*;

/// Returns the controller after an operator has accepted the loss of a change to the cluster-wide `key`. The `reporting`
/// brokers still have the lost metadata.
fn accepted_after_change(key: &str, reporting: &[i32]) -> Fixture {
    let disaster = Disaster::new(&[], |cluster| {
        let operation = (key.to_owned(), ConfigOperation::Set("2592000".to_owned()));
        let resources = vec![ConfigAlteration {
            resource: ConfigResource::ClusterDefault,
            change: ConfigChange::Incremental(vec![operation]),
        }];
        let validate_only = false;
        cluster
            .call(Command::AlterConfigs(AlterConfigs {
                controllers: [].into(),
                resources,
                validate_only,
            }))
            .unwrap();
        assert!(
            cluster
                .image()
                .config(&ConfigResource::ClusterDefault, key)
                .is_some()
        );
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

#[test]
fn retention_of_older_topics_is_paused_until_an_operator_resumes_it() {
    let mut cluster = accepted_after_change("log.retention.ms", &[1, 2, 3]);
    let old = cluster.image().topic_names["old"];
    assert!(cluster.image().is_retention_paused(old));

    cluster.call(Command::ResumeRetention).unwrap();

    assert!(!cluster.image().is_retention_paused(old));
}
