//! Bugs that other schema registries have had. Those that need a cluster are in `tests/process/schema_registry`: an ID given out before the
//! topic has loaded, schemas lost with the topic's data, and forwarding and elections that fail.

use serde_json::json;

use super::{Fixture, record};

#[test]
fn an_id_is_not_given_out_again_after_deletion_and_compaction() {
    let mut it = Fixture::default();
    it.register("kept", &record("a"));
    assert_eq!(it.register("removed", &record("b")), 2);
    it.call("DELETE /subjects/removed");
    it.call("DELETE /subjects/removed?permanent=true");

    assert_eq!(it.compacted().register("new", &record("c")), 3);
}

#[test]
fn an_id_in_a_damaged_or_contradicting_record_is_reported_and_not_used() {
    let mut it = Fixture::default();
    it.append_version("a", &json!({ "id": 5, "schema": "\"int\"" }));
    it.append_version("b", &json!({ "id": 5, "schema": "\"long\"" }));
    it.append_version("c", &json!({ "id": 9, "schema": "x", "schemaType": "XML" }));

    assert_eq!(
        Vec::from_iter(it.registry.damage().iter().map(|damage| damage.offset)),
        [1, 2]
    );
    assert_eq!(it.call("GET /schemas/ids/5/schema?subject=b"), "long");
    assert_eq!(it.register("d", &json!({ "schema": "\"long\"" })), 10);
}

#[test]
fn a_deleted_schema_does_not_return_although_its_key_had_other_bytes() {
    let mut it = Fixture::default();
    let key = r#"{"keytype":"SCHEMA","seq":0,"node":1,"subject":"s","version":1,"magic":1}"#;
    it.append_foreign(
        key,
        &json!({ "subject": "s", "version": 1, "id": 1, "schema": "\"int\"", "deleted": false }),
    );
    it.call("DELETE /subjects/s");
    it.call("DELETE /subjects/s?permanent=true");

    assert_eq!(it.compacted().call("GET /subjects?deleted=true"), json!([]));
}

#[test]
fn a_deleted_schema_does_not_block_a_registration() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    it.call("DELETE /subjects/s");

    assert_eq!(it.register("s", &record("b")), 2);
    it.call("DELETE /subjects/s");
    assert_eq!(it.register("s", &record("a")), 1);
    assert_eq!(it.compacted().call("GET /subjects/s/versions"), json!([3]));
}

#[test]
fn equivalent_avro_is_recognised_also_in_an_imported_text() {
    let mut it = Fixture::default();
    let imported =
        r#"{ "name": "shop.R", "fields": [ {"type": {"type": "int"}, "name": "a"} ], "type": "record" }"#;
    it.append_version("s", &json!({ "id": 7, "schema": imported }));
    let equivalent = json!({ "schema": r#"{"type":"record","name":"R","namespace":"shop","fields":[{"name":"a","type":"int"}]}"# });

    assert_eq!(it.register("s", &equivalent), 7);
    assert_eq!(it.send("POST /subjects/s", &equivalent)["schema"], imported);
}

#[test]
fn equivalent_protobuf_is_recognised_as_text_and_as_a_descriptor() {
    let mut it = Fixture::default();
    let protobuf = |text: &str| json!({ "schemaType": "PROTOBUF", "schema": text });
    it.register(
        "s",
        &protobuf("syntax='proto3';package p;message M{map<string,M> all=1; // comment\n}"),
    );
    let descriptor = it.call("GET /schemas/ids/1?format=serialized")["schema"].take();

    assert_eq!(it.register("s", &protobuf(descriptor.as_str().unwrap())), 1);
    assert_eq!(
        it.register(
            "t",
            &protobuf("syntax = \"proto3\"; package p; message M { map<string, .p.M> all = 1; }")
        ),
        1
    );
}

#[test]
fn a_descriptor_is_served_for_a_schema_with_built_in_imports_and_references() {
    let mut it = Fixture::default();
    let price = "syntax='proto3';import 'google/type/money.proto';message Price{google.type.Money net=1;}";
    it.register(
        "price.proto",
        &json!({ "schemaType": "PROTOBUF", "schema": price }),
    );
    let order = "syntax='proto3';import 'price.proto';import 'google/protobuf/timestamp.proto';message Order{Price p=1;google.protobuf.Timestamp at=2;}";
    let mut body = json!({ "schemaType": "PROTOBUF", "schema": order, "references": [{ "name": "price.proto", "subject": "price.proto", "version": 1 }] });
    assert_eq!(it.register("s", &body), 2);

    body["schema"] = it.call("GET /subjects/s/versions/1?format=serialized")["schema"].take();

    assert!(!body["schema"].as_str().unwrap().contains(';'));
    assert_eq!(it.send("POST /subjects/s", &body)["id"], 2);
}

#[test]
fn a_subject_may_contain_slashes() {
    let mut it = Fixture::default();
    assert_eq!(it.register("shop%2Fversions%2F1+x", &record("a")), 1);
    assert_eq!(it.compacted().call("GET /subjects"), json!(["shop/versions/1+x"]));
    assert_eq!(it.call("DELETE /subjects/shop%2fversions%2f1%2Bx/versions/1"), 1);
}

#[test]
fn the_rejection_of_an_optional_json_property_says_what_to_do() {
    let mut it = Fixture::default();
    let object = |properties| json!({ "schemaType": "JSON", "schema": json!({ "type": "object", "properties": properties }).to_string() });
    it.register("s", &object(json!({})));
    let with_note = object(json!({ "note": { "type": "string" } }));

    let message = it.send("POST /subjects/s/versions", &with_note)["message"].to_string();

    assert!(
        ["at /note", "object is open", "additionalProperties", "LENIENT"]
            .iter()
            .all(|part| message.contains(part)),
        "{message}"
    );
    it.send("PUT /config/s", &json!({ "compatibilityPolicy": "LENIENT" }));
    assert_eq!(it.register("s", &with_note), 2);
}
