//! `produce` and `consume` keep a record's numbers, and use the schema of its own context.
#![cfg(feature = "ci")]

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::cluster::broker;
use harness::console::Console;
use harness::session::{CommandOutput, RunningCommand, run, run_with_input};
use harness::wait;
use serde_json::{Value, json};

use super::fixture::{RegistryCluster, TIMEOUT};
use crate::authentication;

/// A record with the schema ID 1, whose only field is the Avro number 42.
const RECORD: &[u8] = b"\0\0\0\0\x01\x54";

fn call(registry: &RegistryCluster, line: &str, body: &Value) -> Value {
    registry.connect(broker(1)).unwrap().call(line, body).unwrap()
}

/// Registers an Avro record with one field.
fn register(registry: &RegistryCluster, subject: &str, field: &str) {
    let schema = json!({"type": "record", "name": "Amount", "fields": [{"name": field, "type": "long", "default": 0}]});
    let line = format!("POST /subjects/{subject}/versions");
    call(registry, &line, &json!({ "schema": schema.to_string() }));
}

/// Registers a schema that wraps the first version of the subject `amount`, and returns its GUID.
fn register_wrapper(registry: &RegistryCluster, subject: &str) -> u128 {
    let schema =
        json!({"type": "record", "name": "Wrapper", "fields": [{"name": "amount", "type": "Amount"}]});
    let references = json!([{"name": "Amount", "subject": "amount", "version": 1}]);
    let body = json!({ "schema": schema.to_string(), "references": references });
    call(registry, &format!("POST /subjects/{subject}/versions"), &body);
    let version = call(
        registry,
        &format!("GET /subjects/{subject}/versions/1"),
        &Value::Null,
    );
    u128::from_str_radix(&version["guid"].as_str().unwrap().replace('-', ""), 16).unwrap()
}

fn create_topic(registry: &RegistryCluster, topic: &str) {
    run(&registry.cluster, &format!("topic create {topic} --partitions 1")).success();
}

/// Creates a topic with one record, which has these bytes as its value.
fn topic_with(registry: &RegistryCluster, topic: &str, value: &[u8]) {
    create_topic(registry, topic);
    append(registry, topic, value);
}

fn append(registry: &RegistryCluster, topic: &str, value: &[u8]) {
    let line = json!({ "value_base64": STANDARD.encode(value) }).to_string();
    run_with_input(&registry.cluster, &format!("produce {topic} --from-json"), line).success();
}

fn decode(registry: &RegistryCluster, arguments: &str) -> CommandOutput {
    run(
        &registry.cluster,
        &format!("consume {arguments} --until end --decode"),
    )
}

/// Starts a registry where the ID 1 has the field `age` in the default context, and `cents` in `.shop`.
fn two_contexts(shop_subject: &str) -> RegistryCluster {
    let registry = RegistryCluster::start(authentication::fixture::builder(1), "PLAINTEXT").unwrap();
    register(&registry, "people-value", "age");
    register(&registry, &format!(":.shop:{shop_subject}"), "cents");
    registry
}

#[test]
fn a_copy_that_is_encoded_again_has_the_same_numbers() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let schema = json!({"schemaType": "JSON", "schema": r#"{"properties":{"price":{"multipleOf":0.01}}}"#});
    call(&registry, "POST /subjects/any/versions", &schema);
    let encode = "--encode --subject any --encode-key --key-subject any";
    let line =
        r#"123456789012345678901234={"rate": 1234567890.123456789012, "price": 19.99, "id": [-0, 1E+2]}"#;
    create_topic(&registry, "old");
    create_topic(&registry, "new");
    run_with_input(&registry.cluster, &format!("produce old -K = {encode}"), line).success();

    let exported = decode(&registry, "old --json").success();
    run_with_input(
        &registry.cluster,
        &format!("produce new --from-json {encode}"),
        exported,
    )
    .success();

    assert_eq!(decode(&registry, "new --format %k=%v").success(), line);
}

#[test]
fn the_same_id_is_decoded_by_the_subject_of_each_topic_and_part() {
    let registry = two_contexts("payments-value");
    register(&registry, ":.keys:payments-key", "account");
    register(&registry, ":.copy:payments-value", "cents");
    call(&registry, "DELETE /subjects/:.shop:payments-value", &Value::Null);
    call(
        &registry,
        "PUT /config/refunds-value",
        &json!({"alias": ":.shop:payments-value"}),
    );
    topic_with(&registry, "people", RECORD);
    topic_with(&registry, "refunds", RECORD);
    create_topic(&registry, "payments");
    let line = json!({"key_base64": STANDARD.encode(RECORD), "value_base64": STANDARD.encode(RECORD)});
    run_with_input(
        &registry.cluster,
        "produce payments --from-json",
        line.to_string(),
    )
    .success();

    let printed = decode(&registry, r"payments people refunds --format %t:%k%v\n").success();

    let mut lines = Vec::from_iter(printed.lines());
    lines.sort_unstable();
    assert_eq!(
        lines,
        [
            r#"payments:{"account":42}{"cents":42}"#,
            r#"people:{"age":42}"#,
            r#"refunds:{"cents":42}"#
        ]
    );
}

#[test]
fn an_id_of_several_contexts_is_not_decoded_until_one_is_named() {
    let registry = two_contexts("shop.Amount");
    topic_with(&registry, "payments", RECORD);

    let unclear = decode(&registry, "payments --format %v");

    assert!(
        unclear
            .err
            .contains(r#"".", ".shop"; name the context with --schema-context"#),
        "{}",
        unclear.err
    );
    assert_eq!(unclear.success().as_bytes(), RECORD);
    assert_eq!(
        decode(&registry, "payments --schema-context shop").success(),
        "{\"cents\":42}\n"
    );
    assert_eq!(
        decode(&registry, "payments --schema-context .").success(),
        "{\"age\":42}\n"
    );
}

#[test]
fn the_console_asks_for_the_context_of_an_ambiguous_id_and_keeps_it_in_its_links() {
    let registry = two_contexts("shop.Amount");
    topic_with(&registry, "payments", RECORD);
    let console = Console::start(&registry.cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();

    let unclear = session.wait_for("/records?topic=payments", "record-0-0").unwrap();
    let chosen = session
        .wait_for("/records?topic=payments&context=.shop", "record-0-0")
        .unwrap();

    assert!(
        unclear.contains("name the context in the field") && !unclear.contains("decoded with"),
        "{unclear}"
    );
    let copy = chosen
        .split_once("data-copy=\"")
        .unwrap()
        .1
        .split_once('"')
        .unwrap()
        .0;
    let copied = session
        .get(&copy.replace("&#38;", "&").replace("&amp;", "&"))
        .unwrap();
    assert_eq!(copied.body(), r#"{"cents":42}"#);
}

#[test]
fn without_its_own_subject_an_id_is_taken_from_the_only_context_that_can_be_meant() {
    let registry = two_contexts("payments-shop.Amount");
    register(&registry, ":.shop:shop.Refund", "refunded");
    topic_with(&registry, "payments", RECORD);
    topic_with(&registry, "refunds", b"\0\0\0\0\x02\x54");

    assert_eq!(decode(&registry, "payments").success(), "{\"cents\":42}\n");
    assert_eq!(decode(&registry, "refunds").success(), "{\"refunded\":42}\n");
}

#[test]
fn an_id_that_the_context_of_the_topic_lacks_is_not_taken_from_another() {
    let registry = two_contexts("payments-value");
    register(&registry, "people-value", "height");
    topic_with(&registry, "payments", b"\0\0\0\0\x02\x54");

    let output = decode(&registry, "payments --format %v");

    assert!(output.err.contains("--schema-context"), "{}", output.err);
    assert_eq!(output.success(), "\0\0\0\0\x02\x54");
}

#[test]
fn a_running_consumer_notices_a_new_context() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    register(&registry, "people-value", "age");
    topic_with(&registry, "people", RECORD);
    create_topic(&registry, "payments");
    let line = "consume people payments --from-beginning --decode --max-messages 2";
    let mut consumer = RunningCommand::spawn(&registry.cluster.bootstrap(), line);
    assert_eq!(consumer.lines(1).trim(), r#"{"age":42}"#);

    register(&registry, ":.shop:payments-value", "cents");
    append(&registry, "payments", RECORD);

    assert_eq!(consumer.lines(1).trim(), r#"{"cents":42}"#);
}

#[test]
fn references_are_those_of_the_schemas_context_also_for_a_user_who_may_only_read_the_topic() {
    let registry = two_contexts("amount");
    register(&registry, "amount", "age");
    register_wrapper(&registry, "other-value");
    let guid = register_wrapper(&registry, ":.shop:payments-value");
    topic_with(&registry, "payments", b"\0\0\0\0\x02\x54");
    append(
        &registry,
        "payments",
        &[&[1][..], &guid.to_be_bytes(), b"\x54"].concat(),
    );
    let expected = "{\"amount\":{\"cents\":42}}\n".repeat(2);
    run(
        &registry.cluster,
        "acl add --allow User:ann --to read --topic payments",
    )
    .success();
    wait::until_equal("the ACL applies", TIMEOUT, Some(0), || {
        Ok(authentication::fixture::run_as(&registry.cluster, "ann", "consume payments --until end").code)
    })
    .unwrap();

    let as_ann =
        authentication::fixture::run_as(&registry.cluster, "ann", "consume payments --until end --decode");

    assert_eq!(as_ann.success(), expected);
    assert_eq!(decode(&registry, "payments").success(), expected);
}

#[test]
fn a_value_is_encoded_with_the_subject_of_a_named_context_unless_there_are_several() {
    let registry = two_contexts("amount");
    register(&registry, "amount", "age");
    register_wrapper(&registry, ":.shop:payments-value");
    call(
        &registry,
        "PUT /config/alias",
        &json!({"alias": ":.shop:payments-value"}),
    );
    create_topic(&registry, "payments");
    let produce = r#"produce payments --encode --value {"amount":{"cents":42}}"#;

    run(&registry.cluster, produce).success();
    run(&registry.cluster, &format!("{produce} --subject alias")).success();

    let written = run(&registry.cluster, "consume payments --until end --format %v").success();
    assert_eq!(written, "\0\0\0\0\x02\x54".repeat(2));
    register(&registry, ":.bank:payments-value", "euros");
    run(&registry.cluster, produce)
        .expect_exit(1, ":.bank:payments-value, :.shop:payments-value with --subject");
}

#[test]
fn a_command_never_takes_a_namesake_for_a_missing_version_or_a_deleted_subject() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    create_topic(&registry, "orders");
    register(&registry, "orders-value", "cents");
    register(&registry, ":.eu:orders-value", "age");
    register(&registry, ":.eu:orders-value", "years");

    assert!(registry.millrace("schema describe orders-value 2").is_err());
    registry.millrace("schema delete orders-value").unwrap();
    let produced = run_with_input(&registry.cluster, "produce orders --encode", b"{}\n");
    assert!(produced.err.contains("not found"), "{}", produced.err);
}

#[test]
fn a_protobuf_record_keeps_its_message_when_it_is_encoded_again() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let schema = "syntax = 'proto3'; message Created { string id = 1; } message Deleted { string id = 1; }";
    call(
        &registry,
        "POST /subjects/events-value/versions",
        &json!({ "schemaType": "PROTOBUF", "schema": schema }),
    );
    create_topic(&registry, "events");
    let cluster = &registry.cluster;
    run_with_input(
        cluster,
        "produce events --encode --message Deleted",
        br#"{"id":"7"}"#,
    )
    .success();
    let consume = "consume events --from-beginning --exit-at-end";
    let line = registry.millrace(&format!("{consume} --decode --json")).unwrap();

    run_with_input(cluster, "produce events --from-json --encode", line.as_bytes()).success();
    run_with_input(cluster, "produce events --from-json", line.as_bytes()).success();

    assert_eq!(
        registry.millrace(consume).unwrap(),
        "\0\0\0\0\x01\x02\x02\x0a\x017\n".repeat(3)
    );
}
