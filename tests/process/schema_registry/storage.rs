//! The registry's topic: failovers, loading, protection and mirrors.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::raw::Batch;
use harness::{http_probe, queries, wait};
use serde_json::{Value, json};

use super::fixture::{RegistryCluster, TIMEOUT, promote_standby, register_through_failovers};

const POLICY_VIOLATION: i16 = 44;

#[test]
fn forwarded_registrations_keep_their_ids_while_the_leader_is_killed() {
    assert!(register_through_failovers(Cluster::builder(), 4, 1).unwrap() >= 12);
}

#[test]
fn a_mirrored_registry_has_the_same_ids_before_and_after_its_promotion() {
    promote_standby(1, 3).unwrap();
}

#[test]
fn without_the_leader_a_broker_serves_what_it_has_loaded_and_denies_nothing() {
    let mut registry = RegistryCluster::with_brokers(3).unwrap();
    registry
        .millrace("topic create _schemas --partitions 1 --replication-factor 1")
        .unwrap();
    let leader = registry.leader().unwrap();
    let others = Vec::from_iter(registry.cluster.brokers().into_iter().filter(|id| *id != leader));
    let mut loaded = registry.connect(others[0]).unwrap();
    assert_eq!(loaded.register("a", "A").unwrap(), 1);
    loaded.get("/schemas/ids/1").unwrap();
    registry.cluster.terminate(leader).unwrap();
    registry.cluster.terminate(others[1]).unwrap();
    registry.cluster.start(others[1]).unwrap();
    let mut restarted = registry.connect(others[1]).unwrap();

    assert_eq!(loaded.get("/subjects").unwrap(), json!(["a"]));
    assert_eq!(loaded.register("a", "A").unwrap(), 1);
    assert_eq!(
        restarted.send("GET /subjects", &Value::Null).unwrap().1["error_code"],
        50004
    );
    assert_eq!(loaded.send("GET /schemas/ids/2", &Value::Null).unwrap().0, 500);
    assert!(restarted.register("b", "B").is_err());
    let status = registry.millrace("status").unwrap();
    assert!(
        status.contains("it serves nothing, because the topic _schemas has no leader"),
        "{status}"
    );

    registry.cluster.start_all().unwrap();
    assert_eq!(
        wait::until("the registry has loaded", TIMEOUT, || restarted
            .register("b", "B"))
        .unwrap(),
        2
    );
}

#[test]
fn a_change_without_enough_replicas_is_rejected_and_not_retried() {
    let mut registry = RegistryCluster::with_brokers(2).unwrap();
    registry
        .millrace(
            "topic create _schemas --partitions 1 --replication-factor 2 --config min.insync.replicas=2",
        )
        .unwrap();
    let leader = registry.leader().unwrap();
    let follower = registry
        .cluster
        .brokers()
        .into_iter()
        .find(|id| *id != leader)
        .unwrap();
    let mut connection = registry.connect(leader).unwrap();
    wait::until("the registry takes a schema", TIMEOUT, || {
        connection.register("a", "A")
    })
    .unwrap();
    registry.cluster.terminate(follower).unwrap();

    let error = connection.register("b", "B").unwrap_err().to_string();

    assert!(
        error.contains("50001") && error.contains("cannot write to _schemas"),
        "{error}"
    );
}

#[test]
fn the_topic_cannot_lose_its_records_even_while_the_registry_is_off() {
    let mut registry = RegistryCluster::with_brokers(1).unwrap();
    registry.connect(broker(1)).unwrap().register("a", "A").unwrap();
    let scrape = registry.cluster.scrape(broker(1)).unwrap();
    assert_eq!(
        http_probe::value(
            &scrape,
            r#"millrace_schema_registry_requests_total{status="2xx"}"#
        )
        .unwrap(),
        1.0
    );
    registry
        .cluster
        .configure(broker(1), &[("schema.registry.listener", "")])
        .unwrap();
    registry.cluster.restart(broker(1)).unwrap();
    registry.cluster.wait_until_serving().unwrap();

    for line in [
        "topic delete _schemas",
        "topic alter _schemas --partitions 2",
        "config set topic:_schemas cleanup.policy=delete",
    ] {
        let error = registry.millrace(line).unwrap_err().to_string();
        assert!(
            error.contains("the schema registry keeps its schemas in _schemas"),
            "{line}: {error}"
        );
    }
    let mut leader = queries::leader(&registry.cluster.bootstrap(), "_schemas", 0).unwrap();
    assert_eq!(
        leader
            .produce("_schemas", 0, -1, &Batch::new(&[b"a"]).bytes())
            .unwrap()
            .error,
        POLICY_VIOLATION
    );
    let downgrade = registry
        .millrace("features downgrade --feature millrace.version=12")
        .unwrap_err()
        .to_string();
    assert!(downgrade.contains("schema registry"), "{downgrade}");
    assert!(
        registry
            .millrace("status")
            .unwrap()
            .contains("no schema can be registered")
    );

    registry
        .millrace("config set topic:_schemas schema.registry.protected=false")
        .unwrap();
    registry.millrace("topic delete _schemas").unwrap();
}

#[test]
fn the_registry_is_read_only_below_its_feature_level() {
    let builder = Cluster::builder().set("initial.feature.levels", "millrace.version=12");
    let registry = RegistryCluster::start(builder, "PLAINTEXT").unwrap();
    let mut connection = registry.connect(broker(1)).unwrap();
    let upgrade = "features upgrade --feature millrace.version=13";
    assert!(
        connection
            .register("a", "A")
            .unwrap_err()
            .to_string()
            .contains(upgrade)
    );
    assert!(
        registry
            .millrace("topic create t --config confluent.value.schema.validation=true")
            .is_err()
    );

    registry.millrace(upgrade).unwrap();

    assert_eq!(
        wait::until("the level applies", TIMEOUT, || connection.register("a", "A")).unwrap(),
        1
    );
}
