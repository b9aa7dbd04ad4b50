//! What a mirror's plan and its way back say and do about schemas.
#![cfg(feature = "ci")]

use harness::clients::{millrace, millrace_command, run};
use harness::cluster::{Cluster, broker};
use harness::wait;
use serde_json::json;

use super::fixture::{RegistryCluster, TIMEOUT, record_schema};
use crate::mirrors;

/// Returns both outputs of a command, whatever its exit code is.
fn printed(cluster: &Cluster, line: &str) -> String {
    let mut command = millrace_command(&cluster.bootstrap(), line).unwrap();
    let output = command.output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn produce(cluster: &Cluster, options: &str, input: &str) {
    let command = millrace_command(&cluster.bootstrap(), &format!("produce {options}")).unwrap();
    run(command, input.as_bytes()).unwrap();
}

fn create_topics(cluster: &Cluster, names: &[&str]) {
    for name in names {
        millrace(
            &cluster.bootstrap(),
            &format!("topic create {name} --partitions 1"),
        )
        .unwrap();
    }
}

fn consume(cluster: &Cluster, options: &str) -> String {
    let line = format!("consume {options} --from-beginning --exit-at-end");
    millrace(&cluster.bootstrap(), &line).unwrap()
}

fn register(registry: &RegistryCluster, subject: &str, name: &str) -> i64 {
    let mut connection = registry.connect(broker(1)).unwrap();
    wait::until("the registry takes a schema", TIMEOUT, || {
        connection.register(subject, name)
    })
    .unwrap()
}

/// Returns a cluster without a registry, whose `_schemas` has the ID 1 for `orders-value`, as another registry writes it.
fn cluster_with_foreign_schemas() -> Cluster {
    let cluster = Cluster::builder().brokers(1).start().unwrap();
    create_topics(&cluster, &["_schemas --config cleanup.policy=compact", "orders"]);
    write_foreign_schema(&cluster, "orders-value", 1);
    cluster
}

fn write_foreign_schema(cluster: &Cluster, subject: &str, id: i32) {
    let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1 });
    let value = json!({ "subject": subject, "version": 1, "id": id, "schema": record_schema("Foreign") });
    produce(cluster, "_schemas --key-separator =", &format!("{key}={value}"));
}

fn promote(standby: &RegistryCluster, source: &Cluster, name: &str, selection: &str) {
    let create = format!("mirror create {name} --source {} {selection}", source.bootstrap());
    standby.millrace(&create).unwrap();
    mirrors::fixture::wait_until_caught_up(&standby.cluster.bootstrap(), name).unwrap();
    standby.millrace(&format!("mirror promote {name}")).unwrap();
}

#[test]
fn plan_and_create_warn_that_ids_mean_other_schemas_here() {
    let source = RegistryCluster::with_brokers(1).unwrap();
    let target = RegistryCluster::with_brokers(1).unwrap();
    register(&source, "payments-value", "Payment");
    register(&target, "people-value", "Person");
    create_topics(&source.cluster, &["payments"]);
    let selection = format!("--source {} --topic payments", source.cluster.bootstrap());

    let plan = printed(&target.cluster, &format!("mirror plan {selection}"));
    let created = printed(&target.cluster, &format!("mirror create m {selection}"));

    let clash = "the ID 1 is a schema of payments-value at the source, and another one of people-value here";
    assert!(plan.contains(clash), "{plan}");
    assert!(created.contains(clash), "{created}");
}

#[test]
fn the_plan_warns_until_the_schemas_follow() {
    let source = cluster_with_foreign_schemas();
    let target = RegistryCluster::with_brokers(1).unwrap();
    let plan = format!("mirror plan --source {} --topic orders", source.bootstrap());
    let step = format!(
        "mirror create schemas --source {} --topic _schemas",
        source.bootstrap()
    );

    let before = target.millrace(&plan).unwrap();
    target.millrace(&step).unwrap();
    mirrors::fixture::wait_until_caught_up(&target.cluster.bootstrap(), "schemas").unwrap();
    let after = target.millrace(&plan).unwrap();

    assert!(
        before.contains("warning: orders: their schemas do not follow"),
        "{before}"
    );
    assert!(before.contains(&step), "{before}");
    assert!(!after.contains("schema"), "{after}");
}

#[test]
fn the_plan_warns_about_ids_from_a_registry_that_it_cannot_see() {
    let source = Cluster::builder().brokers(1).start().unwrap();
    let target = RegistryCluster::with_brokers(1).unwrap();
    register(&target, "people-value", "Person");
    create_topics(&source, &["framed", "plain"]);
    produce(&source, "framed", "\0\0\0\0\x01\x02");
    produce(&source, "plain", "text");

    let line = format!("mirror plan --source {} --include .*", source.bootstrap());
    let plan = target.millrace(&line).unwrap();

    assert!(
        plan.contains("warning: framed: their records seem to have schema IDs"),
        "{plan}"
    );
}

#[test]
fn the_plan_names_what_the_registry_cannot_use() {
    let source = cluster_with_foreign_schemas();
    let target = RegistryCluster::with_brokers(1).unwrap();
    let damaged = String::from_iter((0..30).map(|index| format!("key{index}=value\n")));
    produce(&source, "_schemas --key-separator =", &damaged);
    let line = format!("mirror plan --source {} --topic _schemas", source.bootstrap());

    let plan = target.millrace(&line).unwrap();
    millrace(&source.bootstrap(), "topic delete _schemas").unwrap();
    millrace(&source.bootstrap(), "topic create _schemas --partitions 2").unwrap();

    assert!(plan.contains("offset 1 "), "{plan}");
    assert!(
        plan.contains("more that this cluster's registry cannot use"),
        "{plan}"
    );
    let plan = printed(&target.cluster, &line);
    assert!(plan.contains("has 2 partitions"), "{plan}");
}

#[test]
fn copy_back_gives_the_sources_registry_the_new_versions_first() {
    let source = RegistryCluster::with_brokers(1).unwrap();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    register(&source, "other", "Other");
    create_topics(
        &source.cluster,
        &["Orders --config confluent.value.schema.validation=true"],
    );
    promote(&standby, &source.cluster, "m", "--include .*");
    register(&standby, "Orders-value", "Order");
    produce(&standby.cluster, "Orders --encode", r#"{"id":7}"#);

    let plan = standby.millrace("mirror copy-back m").unwrap();
    assert!(plan.contains("1 schema version"), "{plan}");
    assert!(source.millrace("schema describe --id 2").is_err());
    standby.millrace("mirror copy-back m --execute").unwrap();

    assert_eq!(consume(&source.cluster, "Orders --decode"), "{\"id\":7}\n");
    let again = standby.millrace("mirror copy-back m --execute").unwrap();
    assert!(
        again.contains("wrote 0 records") && !again.contains("schema version"),
        "{again}"
    );
}

#[test]
fn copy_back_leaves_out_only_the_topic_whose_id_is_taken_at_the_source() {
    let source = RegistryCluster::with_brokers(1).unwrap();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    register(&source, "other", "Other");
    create_topics(&source.cluster, &["orders", "payments"]);
    promote(&standby, &source.cluster, "m", "--include .*");
    assert_eq!(
        register(&standby, "orders-value", "Order"),
        register(&source, "late", "Late")
    );
    register(&standby, "payments-value", "Payment");
    produce(&standby.cluster, "orders --encode", r#"{"id":1}"#);
    produce(&standby.cluster, "payments --encode", r#"{"id":2}"#);

    let plan = standby.millrace("mirror copy-back m").unwrap();
    let result = standby.millrace("mirror copy-back m --execute --force");

    assert!(plan.contains("blocker: topic orders is left out"), "{plan}");
    assert!(result.is_err());
    assert_eq!(consume(&source.cluster, "orders"), "");
    assert_eq!(consume(&source.cluster, "payments --decode"), "{\"id\":2}\n");
    standby
        .millrace("mirror copy-back m --execute --skip-schemas")
        .unwrap();
    assert_ne!(consume(&source.cluster, "orders"), "");
}

#[test]
fn copy_back_waits_for_the_schemas_of_another_mirror() {
    let source = cluster_with_foreign_schemas();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    promote(&standby, &source, "schemas", "--topic _schemas");
    promote(&standby, &source, "m", "--topic orders");
    register(&standby, "new", "New");
    produce(&standby.cluster, "orders --encode --subject new", r#"{"id":1}"#);

    let refused = printed(&standby.cluster, "mirror copy-back m --execute");
    assert!(refused.contains("blocker: topic orders is left out"), "{refused}");
    standby.millrace("mirror copy-back schemas --execute").unwrap();
    standby.millrace("mirror copy-back m --execute").unwrap();

    assert!(consume(&source, "_schemas").contains("New"));
    assert_ne!(consume(&source, "orders"), "");
}

#[test]
fn copy_back_never_gives_an_id_of_another_registry_a_second_schema() {
    let source = cluster_with_foreign_schemas();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    promote(&standby, &source, "m", "--include .*");
    assert_eq!(register(&standby, "new", "New"), 2);
    write_foreign_schema(&source, "late", 2);
    produce(&standby.cluster, "orders --encode", r#"{"id":1}"#);

    let output = printed(&standby.cluster, "mirror copy-back m --execute --force");

    assert!(
        output.contains("the ID 2 is a schema of late at the source"),
        "{output}"
    );
    assert!(!consume(&source, "_schemas").contains("New"));
    assert_ne!(consume(&source, "orders"), "");
}

#[test]
fn copy_back_reserves_the_id_of_a_removed_schema_and_revives_none_that_the_source_removed() {
    let source = RegistryCluster::with_brokers(1).unwrap();
    let standby = RegistryCluster::with_brokers(1).unwrap();
    let remove = |registry: &RegistryCluster, subject: &str| {
        registry.millrace(&format!("schema delete {subject}")).unwrap();
        registry
            .millrace(&format!("schema delete {subject} --permanent"))
            .unwrap();
    };
    register(&source, "old", "Old");
    promote(&standby, &source.cluster, "m", "--topic _schemas");
    let given = register(&standby, "new", "New");
    remove(&standby, "new");
    remove(&source, "old");

    standby.millrace("mirror copy-back m --execute").unwrap();

    assert!(source.millrace("schema describe old").is_err());
    assert!(register(&source, "late", "Late") > given);
}
