//! Admin operations take effect while the cluster runs.

use tests::cluster::Cluster;
use tests::raw::Connection;
use tests::raw::requests::{NewTopic, code};
use tests::scenarios::{acls, configs, deletions, elections};
use tests::{queries, wait};

#[test]
fn a_topic_gets_more_partitions_and_keeps_those_it_has() {
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    let mut connection = Connection::open(&bootstrap).unwrap();
    assert_eq!(connection.create_partitions("orders", 3).unwrap(), code::NONE);
    wait::until_equal("three partitions", std::time::Duration::from_secs(60), 3, || {
        Ok(queries::partitions(&bootstrap, "orders")?.len())
    })
    .unwrap();
    queries::leader(&bootstrap, "orders", 2).unwrap();
    assert_eq!(
        connection.create_partitions("orders", 3).unwrap(),
        code::INVALID_PARTITIONS
    );
    assert_eq!(
        connection.create_partitions("nothing", 3).unwrap(),
        code::UNKNOWN_TOPIC_OR_PARTITION
    );
}

#[test]
fn auto_created_topic_gets_the_defaults() {
    let cluster = Cluster::builder()
        .brokers(2)
        .set("num.partitions", 3)
        .set("default.replication.factor", 2)
        .start()
        .unwrap();
    assert_eq!(
        deletions::auto_created_topics(&cluster).unwrap(),
        "3 partitions with 2 replicas"
    );
}

#[test]
fn preferred_election_and_delete_records_work_across_replicas() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("auto.leader.rebalance.enable", false)
        .start()
        .unwrap();
    elections::preferred(&mut cluster).unwrap();
    deletions::delete_records_on_all_replicas(&mut cluster).unwrap();
}

#[test]
fn an_unclean_election_is_allowed_at_run_time() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    elections::unclean_at_run_time(&mut cluster).unwrap();
}

#[test]
fn controllers_survive_many_config_changes() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("metadata.log.max.record.bytes.between.snapshots", 200_000)
        .start()
        .unwrap();
    configs::busy_configs(&mut cluster, 5, 6).unwrap();
}

#[test]
fn acls_and_quotas_are_stored_as_given() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut cluster = Cluster::builder()
        .set("authorizer.class.name", authorizer)
        .set("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    acls::too_many_acls(&cluster).unwrap();
    acls::default_quota_entities(&mut cluster).unwrap();
}
