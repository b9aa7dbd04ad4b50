//! No ID is given out twice after the registry's topic has lost records.
#![cfg(feature = "ci")]

use harness::cluster::{broker, controller};
use harness::wait;

use super::fixture::{RegistryCluster, TIMEOUT};
use crate::mirrors;

fn register(registry: &RegistryCluster, name: &str) -> i64 {
    wait::until("the registry takes a schema", TIMEOUT, || {
        registry.connect(broker(1))?.register(name, name)
    })
    .unwrap()
}

/// Waits for the first registration that is not held up by a failover, and checks that it is rejected.
fn assert_waiting(registry: &RegistryCluster) {
    let outcome = wait::until("the registry decides", TIMEOUT, || {
        match registry.connect(broker(1))?.register("Other", "Other") {
            Err(error) if !error.to_string().contains("42205") => Err(error),
            outcome => Ok(outcome),
        }
    });
    let error = outcome.unwrap().unwrap_err().to_string();
    assert!(error.contains("millrace schema import"), "{error}");
    wait::until_equal("status names the cause", TIMEOUT, true, || {
        Ok(registry.millrace("status")?.contains("millrace schema skip-ids"))
    })
    .unwrap();
}

#[test]
fn a_crash_of_the_only_broker_skips_no_id() {
    let mut registry = RegistryCluster::with_brokers(1).unwrap();
    assert_eq!(register(&registry, "A"), 1);

    registry.cluster.kill(broker(1)).unwrap();
    registry.cluster.start(broker(1)).unwrap();

    assert_eq!(register(&registry, "B"), 2);
}

#[test]
fn after_a_restore_onto_empty_disks_registration_waits_for_an_import() {
    let mut registry = RegistryCluster::with_brokers(1).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let [backup, export] = ["metadata.backup", "schemas.jsonl"].map(|name| dir.path().join(name));
    let controllers = registry.cluster.address(controller(1)).unwrap();
    register(&registry, "A");
    registry
        .millrace(&format!(
            "metadata backup {} --controllers {controllers}",
            backup.display()
        ))
        .unwrap();
    std::fs::write(&export, registry.millrace("schema export").unwrap()).unwrap();
    let after_export = register(&registry, "B");
    for node in [broker(1), controller(1)] {
        registry.cluster.kill(node).unwrap();
        registry.cluster.wipe(node).unwrap();
    }
    registry.cluster.start(controller(1)).unwrap();
    let restore = format!(
        "metadata restore {} --controllers {controllers} --execute --without-missing-brokers",
        backup.display()
    );
    assert!(
        registry
            .millrace(&restore)
            .unwrap()
            .contains("millrace schema import")
    );
    registry.cluster.start(broker(1)).unwrap();

    assert_waiting(&registry);
    registry
        .millrace(&format!("schema import {}", export.display()))
        .unwrap();

    assert_eq!(register(&registry, "A"), 1);
    assert!(register(&registry, "C") > after_export);
}

#[test]
fn after_a_deletion_of_the_topic_registration_waits_for_an_operator() {
    let mut registry = RegistryCluster::with_brokers(1).unwrap();
    let given = register(&registry, "A");
    let restart_with = |registry: &mut RegistryCluster, listener: &str| {
        let keys = [("schema.registry.listener", listener)];
        registry.cluster.configure(broker(1), &keys).unwrap();
        registry.cluster.restart(broker(1)).unwrap();
        registry.cluster.wait_until_serving().unwrap();
    };
    restart_with(&mut registry, "");
    registry
        .millrace("config set topic:_schemas schema.registry.protected=false")
        .unwrap();
    registry.millrace("topic delete _schemas").unwrap();
    let listener = format!("PLAINTEXT://{}", registry.addresses[&broker(1)]);
    restart_with(&mut registry, &listener);

    assert_waiting(&registry);
    registry.millrace("schema skip-ids").unwrap();

    assert!(register(&registry, "B") > given);
}

#[test]
fn an_unclean_election_skips_the_ids_that_only_the_lost_leader_had() {
    let mut registry = RegistryCluster::with_brokers(2).unwrap();
    registry
        .millrace("topic create _schemas --partitions 1 --replication-factor 2")
        .unwrap();
    register(&registry, "A");
    registry.cluster.terminate(broker(1)).unwrap();
    let given = wait::until("the other broker takes a schema", TIMEOUT, || {
        registry.connect(broker(2))?.register("B", "B")
    })
    .unwrap();
    registry.cluster.terminate(broker(2)).unwrap();
    registry.cluster.start(broker(1)).unwrap();

    wait::until("an unclean election", TIMEOUT, || {
        registry.millrace("partition recover _schemas-0 --execute")
    })
    .unwrap();

    assert!(register(&registry, "C") > given);
}

#[test]
fn a_forced_promotion_skips_the_ids_that_the_mirror_may_lack() {
    let source = RegistryCluster::with_brokers(1).unwrap();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    register(&source, "A");
    let bootstrap = source.cluster.bootstrap();
    standby
        .millrace(&format!("mirror create dr --source {bootstrap} --topic _schemas"))
        .unwrap();
    mirrors::fixture::wait_until_caught_up(&standby.cluster.bootstrap(), "dr").unwrap();
    standby.millrace("mirror pause dr").unwrap();
    let given = register(&source, "B");

    let promotion = standby.millrace("mirror promote dr --force").unwrap();
    standby.millrace("mirror delete dr").unwrap();

    assert!(promotion.contains("new schema IDs start at"), "{promotion}");
    assert!(register(&standby, "C") > given + 1);
}

#[test]
fn the_sync_of_each_record_is_restored_before_the_next_change() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    register(&registry, "A");
    registry
        .millrace("config set topic:_schemas flush.messages=777")
        .unwrap();

    register(&registry, "B");

    assert!(
        !registry
            .millrace("config get topic:_schemas")
            .unwrap()
            .contains("777")
    );
}
