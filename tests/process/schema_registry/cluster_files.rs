//! The subjects of cluster files: aliases, pruning, and exports that another cluster can apply.
#![cfg(feature = "ci")]

use std::fs;

use harness::clients::millrace_command;
use harness::cluster::broker;
use serde_json::{Value, json};

use super::fixture::{RegistryCluster, RegistryConnection, record_schema};

fn start() -> (RegistryCluster, RegistryConnection) {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let connection = registry.connect(broker(1)).unwrap();
    (registry, connection)
}

fn prune(registry: &RegistryCluster, text: &str) -> anyhow::Result<String> {
    let file = registry.cluster.dir().join("cluster.yaml");
    fs::write(&file, text)?;
    registry.millrace(&format!("apply --prune -f {}", file.display()))
}

fn declare(subjects: &Value) -> String {
    json!({ "subjects": subjects }).to_string()
}

/// Returns the file and the warnings.
fn export(registry: &RegistryCluster) -> (String, String) {
    let mut command = millrace_command(&registry.cluster.bootstrap(), "export").unwrap();
    let output = command.output().unwrap();
    let warnings = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{warnings}");
    (String::from_utf8(output.stdout).unwrap(), warnings)
}

fn add(connection: &mut RegistryConnection, subject: &str, body: &Value) {
    let line = format!("POST /subjects/{subject}/versions");
    connection.call(&line, body).unwrap();
}

fn configure(connection: &mut RegistryConnection, subject: &str, config: &Value) {
    connection
        .call(&format!("PUT /config/{subject}"), config)
        .unwrap();
}

/// Returns a record with a field of the type `target`, which that version of the subject has.
fn referrer(name: &str, (target, subject, version): (&str, &str, i32)) -> Value {
    let schema = json!({ "type": "record", "name": name, "fields": [{ "name": "to", "type": target }] });
    let references = json!([{ "name": target, "subject": subject, "version": version }]);
    json!({ "schema": schema.to_string(), "references": references })
}

#[test]
fn pruning_follows_the_references_of_all_versions_even_in_a_circle() {
    let (registry, mut connection) = start();
    configure(&mut connection, "", &json!({ "compatibility": "NONE" }));
    connection.register("zone", "Zone").unwrap();
    add(&mut connection, "orders", &referrer("Order", ("Zone", "zone", 1)));
    connection.register("orders", "Order").unwrap();
    connection.register("address", "Address").unwrap();
    add(
        &mut connection,
        "user",
        &referrer("User", ("Address", "address", 1)),
    );
    connection.register("user", "User").unwrap();
    connection.register(":.eu:a", "A").unwrap();
    add(&mut connection, ":.eu:b", &referrer("B", ("A", "a", 1)));
    add(&mut connection, ":.eu:a", &referrer("C", ("B", "b", 1)));

    let output = prune(&registry, "subjects: []").unwrap();

    assert!(output.ends_with("6 changes made\n"), "{output}");
    assert_eq!(connection.get("/subjects").unwrap(), json!([]));
}

#[test]
fn pruning_keeps_what_a_declared_subject_needs() {
    let (registry, mut connection) = start();
    configure(&mut connection, "", &json!({ "compatibility": "NONE" }));
    connection.register("zone", "Zone").unwrap();
    add(&mut connection, "orders", &referrer("Order", ("Zone", "zone", 1)));
    connection.register("orders", "Order").unwrap();
    connection.register("new", "Renamed").unwrap();
    configure(&mut connection, "old", &json!({ "alias": "new" }));
    let file = json!([
        { "name": ":.:orders", "schema": record_schema("Order") },
        { "name": "old", "schema": record_schema("Renamed") },
    ]);

    assert_eq!(
        prune(&registry, &declare(&file)).unwrap(),
        "! subject new is not pruned, because old is an alias of it\n\
         ! subject zone is not pruned, because orders references it\nno changes\n"
    );
}

#[test]
fn a_declared_alias_cannot_replace_the_schema_of_its_declared_target() {
    let (registry, mut connection) = start();
    configure(&mut connection, "", &json!({ "compatibility": "NONE" }));
    connection.register("new", "A").unwrap();
    configure(&mut connection, "old", &json!({ "alias": "new" }));
    let file = json!([
        { "name": "new", "schema": record_schema("A") },
        { "name": "old", "schema": record_schema("B") },
    ]);

    let error = prune(&registry, &declare(&file)).unwrap_err().to_string();

    assert!(error.contains("an alias of new"), "{error}");
    assert_eq!(connection.get("/subjects/new/versions").unwrap(), json!([1]));
}

#[test]
fn pruning_removes_only_the_settings_that_it_names() {
    let (registry, mut connection) = start();
    connection.register("kept", "A").unwrap();
    connection.register("pruned", "A").unwrap();
    let config = json!({ "compatibility": "FULL", "normalize": true });
    configure(&mut connection, "kept", &config);
    configure(&mut connection, "pruned", &json!({ "alias": "kept" }));
    let mode = json!({ "mode": "READWRITE" });
    connection.call("PUT /mode/pruned", &mode).unwrap();
    let file = declare(&json!([{ "name": "kept", "schema": record_schema("A") }]));

    assert_eq!(
        prune(&registry, &file).unwrap(),
        "- subject kept: compatibility\n- subject pruned, with alias=kept, mode=READWRITE\n2 changes made\n"
    );
    assert_eq!(
        connection.get("/config/kept").unwrap(),
        json!({ "normalize": true })
    );
    assert_eq!(connection.get("/subjects").unwrap(), json!(["kept"]));
}

#[test]
fn an_export_recreates_rules_metadata_and_exact_numbers() {
    let (source, mut at_source) = start();
    let (target, mut at_target) = start();
    let rule = json!({ "name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "disabled": true });
    let body = json!({
        "schema": r#"{"type":"record","name":"A","fields":[{"name":"id","type":"long","default":9007199254740993}]}"#,
        "metadata": { "properties": { "owner": "null", "since": "007" }, "tags": { "A.id": ["PII"] } },
        "ruleSet": { "domainRules": [rule] },
    });
    add(&mut at_source, ":.eu:a", &body);

    let (file, warnings) = export(&source);
    prune(&target, &file).unwrap();

    assert_eq!(warnings, "");
    let latest = "/subjects/:.eu:a/versions/latest";
    assert_eq!(at_target.get(latest).unwrap(), at_source.get(latest).unwrap());
    assert_eq!(prune(&target, &file).unwrap(), "no changes\n");
    assert_eq!(prune(&source, &file).unwrap(), "no changes\n");
    let in_yaml = json!([{ "name": ":.eu:a", "schema": body["schema"], "metadata": body["metadata"], "ruleSet": body["ruleSet"] }]);
    assert_eq!(prune(&target, &declare(&in_yaml)).unwrap(), "no changes\n");
}

#[test]
fn an_export_has_the_earlier_versions_that_references_name() {
    let (source, mut at_source) = start();
    let (target, mut at_target) = start();
    configure(&mut at_source, "", &json!({ "compatibility": "NONE" }));
    at_source.register("zone", "Unused").unwrap();
    at_source.register("zone", "Zone").unwrap();
    at_source.register("place", "Unused").unwrap();
    add(&mut at_source, "place", &referrer("Place", ("Zone", "zone", 2)));
    add(
        &mut at_source,
        ":.eu:orders",
        &referrer("Order", ("Place", ":.:place", 2)),
    );
    at_source.register("place", "Incompatible").unwrap();

    let (file, _) = export(&source);
    prune(&target, &file).unwrap();

    let order = at_target.get("/subjects/:.eu:orders/versions/1").unwrap();
    assert_eq!(order["references"][0]["version"], 1);
    let place = at_target.get("/subjects/place/versions/1").unwrap();
    assert_eq!(place["references"][0]["version"], 1);
    let latest = at_target.get("/subjects/place/versions/latest").unwrap();
    assert_eq!(latest["schema"], record_schema("Incompatible"));
    assert_eq!(at_target.send("GET /config/place", &Value::Null).unwrap().0, 404);
    assert_eq!(prune(&target, &file).unwrap(), "no changes\n");
    assert_eq!(prune(&source, &file).unwrap(), "no changes\n");
}

#[test]
fn an_export_warns_about_the_settings_that_it_leaves_out() {
    let (registry, mut connection) = start();
    connection.register("old", "Old").unwrap();
    connection.register("new", "New").unwrap();
    configure(&mut connection, "old", &json!({ "alias": "new" }));
    configure(&mut connection, "other", &json!({ "alias": "new" }));
    configure(&mut connection, ":.eu:", &json!({ "normalize": true }));
    configure(&mut connection, "", &json!({ "compatibility": "FULL" }));

    let (file, warnings) = export(&registry);

    assert!(file.contains(&record_schema("Old")), "{file}");
    assert_eq!(
        warnings,
        "warning: the file leaves out settings of the registry: compatibility=FULL; `millrace schema export` has them\n\
         warning: the file leaves out settings of context :.eu:: normalize=true; `millrace schema export` has them\n\
         warning: the file leaves out settings of subject old: alias=new; `millrace schema export` has them\n\
         warning: the file leaves out settings of subject other: alias=new; `millrace schema export` has them\n"
    );
    assert_eq!(prune(&registry, &file).unwrap(), "no changes\n");
}

#[test]
fn an_export_has_the_latest_of_more_versions_than_one_page_lists() {
    let (registry, mut connection) = start();
    let record = |version: i32| {
        let key = json!({ "keytype": "SCHEMA", "subject": "a", "version": version, "magic": 1 });
        json!({ "key": key, "value": { "id": version, "schema": record_schema(&format!("R{version}")) } })
    };
    let records = Value::from_iter((1..=1999).map(record));
    connection.call("POST /millrace/records", &records).unwrap();

    let (file, _) = export(&registry);

    assert!(file.contains(&record_schema("R1999")), "{file}");
}

#[test]
fn a_subject_with_earlier_versions_gets_the_overriding_rules_and_its_own_version_numbers() {
    let (registry, mut connection) = start();
    let rules = json!({ "domainRules": [{ "name": "hide", "type": "ENCRYPT" }] });
    configure(&mut connection, "", &json!({ "overrideRuleSet": rules }));
    let file = declare(&json!([{
        "name": "place",
        "schema": record_schema("Later"),
        "metadata": { "properties": { "confluent:version": "9" } },
        "earlier-versions": [{ "version": 3, "schema": record_schema("Earlier") }],
    }]));

    prune(&registry, &file).unwrap();

    assert_eq!(
        connection.get("/subjects/place/versions/latest").unwrap()["ruleSet"],
        rules
    );
    assert_eq!(prune(&registry, &file).unwrap(), "no changes\n");
}

#[test]
fn an_earlier_version_without_the_rules_of_the_latest_is_no_change() {
    let (registry, mut connection) = start();
    connection.register("place", "Place").unwrap();
    add(
        &mut connection,
        "orders",
        &referrer("Order", ("Place", "place", 1)),
    );
    let rules = json!({ "domainRules": [{ "name": "hide", "type": "ENCRYPT" }] });
    add(&mut connection, "place", &json!({ "ruleSet": rules }));

    let (file, _) = export(&registry);

    assert_eq!(prune(&registry, &file).unwrap(), "no changes\n");
}
