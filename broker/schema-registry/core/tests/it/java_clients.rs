//! The requests of Confluent's Java serializers and Connect converters, as version 8.1 builds them. Their artifacts are not on
//! Maven Central, so they do not run here.

use serde_json::{Value, json};

use super::{Fixture, with};

const TOPIC_SUBJECT: &str = "orders-value";

/// Makes the calls of a serializer that registers, of one that only looks up, of one that uses the latest version, and of a
/// deserializer with an ID and with a GUID. Returns the text that they get.
fn round_trip(it: &mut Fixture, subject: &str, request: &Value) -> String {
    let registered = it.send(
        &format!("POST /subjects/{subject}/versions?normalize=false"),
        request,
    );
    assert!(registered["id"].is_i64(), "{registered}");
    let found = it.send(
        &format!("POST /subjects/{subject}?normalize=false&deleted=false"),
        request,
    );
    let latest = it.call(&format!("GET /subjects/{subject}/versions/latest"));
    assert_eq!([&found["id"], &latest["id"]], [&registered["id"]; 2]);
    let by_id = it.call(&format!(
        "GET /schemas/ids/{}?fetchMaxId=false&subject={subject}",
        found["id"]
    ));
    let by_guid = it.call(&format!(
        "GET /schemas/guids/{}",
        registered["guid"].as_str().unwrap()
    ));
    assert_eq!(by_id, by_guid);
    for reference in by_id["references"].as_array().into_iter().flatten() {
        let subject = reference["subject"].as_str().unwrap().replace('/', "%2F");
        let imported = it.call(&format!(
            "GET /subjects/{subject}/versions/{}?deleted=true",
            reference["version"]
        ));
        assert!(imported["schema"].is_string(), "{imported}");
    }
    by_id["schema"].as_str().unwrap().to_owned()
}

fn typed(schema_type: &str, text: &impl ToString) -> Value {
    json!({ "schemaType": schema_type, "schema": text.to_string() })
}

fn reference(name: &str, subject: &str) -> Value {
    json!({ "references": [{ "name": name, "subject": subject, "version": 1 }] })
}

#[test]
fn a_generated_avro_class_finds_the_version_that_a_pipeline_registered_with_references() {
    let mut it = Fixture::default();
    let address = json!({ "type": "record", "name": "Address", "namespace": "shop", "fields": [{ "name": "city", "type": "string" }] });
    let order = |address: &Value| {
        let fields = json!([{ "name": "to", "type": address }, { "name": "from", "type": "shop.Address" }]);
        typed(
            "AVRO",
            &json!({ "type": "record", "name": "Order", "namespace": "shop", "fields": fields }),
        )
    };
    it.register("address", &typed("AVRO", &address));
    it.register(
        TOPIC_SUBJECT,
        &with(order(&json!("Address")), reference("shop.Address", "address")),
    );

    round_trip(&mut it, TOPIC_SUBJECT, &order(&address));

    assert_eq!(it.call("GET /subjects/orders-value/versions"), json!([1]));
    let other = with(address, json!({ "fields": [] }));
    assert_eq!(
        it.send("POST /subjects/orders-value", &order(&other))["error_code"],
        40403
    );
}

#[test]
fn the_avro_converter_gets_its_properties_and_defaults_back() {
    let price = json!({
        "type": "bytes", "scale": 2, "precision": 64, "connect.version": 1, "connect.parameters": { "scale": "2" },
        "connect.default": "\u{0}", "connect.name": "org.apache.kafka.connect.data.Decimal", "logicalType": "decimal",
    });
    let schema = json!({
        "type": "record", "name": "Value", "namespace": "db.shop.orders", "connect.name": "db.shop.orders.Value",
        "fields": [
            { "name": "price", "type": price, "default": "\u{0}" },
            { "name": "quantity", "type": ["null", { "type": "int", "connect.type": "int16" }], "default": null },
            { "name": "state", "type": [{ "type": "string", "connect.default": "new" }, "null"], "default": "new" },
        ],
    });

    let served = round_trip(&mut Fixture::default(), TOPIC_SUBJECT, &typed("AVRO", &schema));

    assert_eq!(serde_json::from_str::<Value>(&served).unwrap(), schema);
}

#[test]
fn the_json_schema_converter_and_serializer_get_their_texts_back() {
    let mut it = Fixture::default();
    let converted = r#"{"type":"object","title":"db.shop.orders.Value","properties":{"price":{"connect.index":0,"oneOf":[{"type":"null"},{"type":"number","title":"org.apache.kafka.connect.data.Decimal","default":12345678901234567890.123456789,"connect.version":1,"connect.type":"bytes","connect.parameters":{"scale":"9"}}]},"id":{"type":"integer","connect.index":1,"connect.type":"int64"}}}"#;
    let derived = r##"{"$schema":"http://json-schema.org/draft-07/schema#","title":"Order","type":"object","additionalProperties":false,"properties":{"row":{"oneOf":[{"type":"null","title":"Not included"},{"$ref":"row.json"}]}}}"##;

    assert_eq!(round_trip(&mut it, "row", &typed("JSON", &converted)), converted);
    let request = with(typed("JSON", &derived), reference("row.json", "row"));
    assert_eq!(round_trip(&mut it, TOPIC_SUBJECT, &request), derived);
}

#[test]
fn the_protobuf_converter_needs_no_import_for_its_options() {
    let schema = r#"syntax = "proto3";
package db.shop.orders;

import "confluent/type/decimal.proto";
import "google/protobuf/timestamp.proto";

message Value {
  confluent.type.Decimal price = 1 [(confluent.field_meta) = {
    params: [
      {
        value: "10",
        key: "precision"
      },
      {
        value: "2",
        key: "scale"
      }
    ]
  }];
  google.protobuf.Timestamp at = 2;
}
"#;

    let served = round_trip(
        &mut Fixture::default(),
        TOPIC_SUBJECT,
        &typed("PROTOBUF", &schema),
    );

    let parts = [
        "(confluent.field_meta)",
        "\"precision\"",
        "\"10\"",
        "\"scale\"",
        "\"2\"",
    ];
    assert!(parts.iter().all(|part| served.contains(part)), "{served}");
}

#[test]
fn the_protobuf_serializer_registers_its_imports_and_keeps_its_message_indexes() {
    let mut it = Fixture::default();
    let price = "syntax = \"proto3\";\npackage shop;\n\nmessage Price {\n  int64 cents = 1;\n}\n";
    let event = r#"syntax = "proto3";
package shop;

import "shop/price.proto";

option java_multiple_files = true;

message Event {
  repeated .shop.Event.LabelsEntry labels = 1;

  message LabelsEntry {
    option map_entry = true;

    string key = 1;
    string value = 2;
  }
  message Paid {
    .shop.Price price = 1;
  }
}
"#;
    round_trip(&mut it, "shop%2Fprice.proto", &typed("PROTOBUF", &price));
    let request = with(
        typed("PROTOBUF", &event),
        reference("shop/price.proto", "shop/price.proto"),
    );

    let served = round_trip(&mut it, TOPIC_SUBJECT, &request);

    let declarations = served
        .lines()
        .filter_map(|line| line.trim().strip_prefix("message "));
    assert_eq!(
        Vec::from_iter(declarations),
        ["Event {", "LabelsEntry {", "Paid {"]
    );
}

const DECLARED_ENTRY: &str = "syntax = 'proto3'; message Event { repeated .Event.LabelsEntry labels = 1;
    message LabelsEntry { option map_entry = true; string key = 1; string value = 2; } message Paid {} }";

#[test]
fn the_protobuf_serializer_gets_the_text_if_its_subject_normalizes_the_map_entries_away() {
    let mut it = Fixture::default();
    it.send("PUT /config", &json!({ "normalize": true }));

    let response = it.send(
        "POST /subjects/s/versions?normalize=false",
        &typed("PROTOBUF", &DECLARED_ENTRY),
    );

    assert_eq!(response["schema"], it.call("GET /schemas/ids/1")["schema"]);
}

#[test]
fn a_version_with_a_map_is_found_by_its_descriptor_but_not_by_a_text_with_other_indexes() {
    let mut it = Fixture::default();
    let with_map = "syntax = 'proto3'; message Event { map<string, string> labels = 1; message Paid {} }";
    it.register("s", &typed("PROTOBUF", &with_map));
    let descriptor = it.call("GET /schemas/ids/1?format=serialized");

    assert_eq!(it.send("POST /subjects/s", &descriptor)["id"], 1);
    assert_eq!(
        it.send("POST /subjects/s", &typed("PROTOBUF", &DECLARED_ENTRY))["error_code"],
        40403
    );
}

#[test]
fn a_serializer_that_normalizes_gets_no_version_whose_text_counts_the_map_entries() {
    let mut it = Fixture::default();
    it.register("s", &typed("PROTOBUF", &DECLARED_ENTRY));
    let served = it.call("GET /schemas/ids/1");

    for request in [typed("PROTOBUF", &DECLARED_ENTRY), served] {
        assert_eq!(
            it.send("POST /subjects/s?normalize=true", &request)["error_code"],
            40403
        );
    }
    let added = it.send(
        "POST /subjects/s/versions?normalize=true",
        &typed("PROTOBUF", &DECLARED_ENTRY),
    );
    assert_eq!(added["id"], 2);
}

#[test]
fn the_protobuf_deserializer_finds_a_served_text_that_it_prints_in_its_own_order() {
    for (registered, reprinted) in [
        (
            "message M { oneof k { string a = 1; } string b = 2; }",
            "message M { string b = 2; oneof k { string a = 1; } }",
        ),
        (
            "message M { message N {} map<string, N> t = 1; }",
            "message M { map<string, N> t = 1; message N {} }",
        ),
        (
            "import public 'google/protobuf/any.proto'; import 'google/protobuf/empty.proto'; message M {}",
            "import 'google/protobuf/empty.proto'; import public 'google/protobuf/any.proto'; message M {}",
        ),
    ] {
        let mut it = Fixture::default();
        let request = |text| typed("PROTOBUF", &format!("syntax = 'proto3'; {text}"));
        it.register("s", &request(registered));

        let found = it.send(
            "POST /subjects/s?normalize=false&deleted=true",
            &request(reprinted),
        );

        assert_eq!(found["version"], 1, "{registered}");
    }
}

#[test]
fn a_lookup_finds_no_text_whose_messages_or_defaults_are_in_another_order() {
    for (registered, other) in [
        ("message A {} message B {}", "message B {} message A {}"),
        (
            "message M { message A {} message B {} }",
            "message M { message B {} message A {} }",
        ),
        ("enum E { A = 0; B = 1; }", "enum E { B = 1; A = 0; }"),
        (
            "message A { optional int32 x = 1; } message B {}",
            "message A {} message B { optional int32 x = 1; }",
        ),
    ] {
        let mut it = Fixture::default();
        it.register("s", &typed("PROTOBUF", &registered));

        assert_eq!(
            it.send("POST /subjects/s", &typed("PROTOBUF", &other))["error_code"],
            40403,
            "{other}"
        );
    }
}

#[test]
fn the_avro_deserializer_finds_a_default_that_it_prints_as_a_double() {
    let mut it = Fixture::default();
    let schema = |default| {
        let field = format!(r#"{{"name":"x","type":"double","default":{default}}}"#);
        typed(
            "AVRO",
            &format!(r#"{{"type":"record","name":"R","fields":[{field}]}}"#),
        )
    };
    it.register("s", &schema("3.14159265358979323846"));

    assert_eq!(
        it.send("POST /subjects/s", &schema("3.141592653589793"))["version"],
        1
    );
    assert_eq!(it.send("POST /subjects/s", &schema("3.14"))["error_code"], 40403);
}

#[test]
fn a_reference_to_the_latest_version_resolves_to_a_live_one() {
    let mut it = Fixture::default();
    it.register("s", &typed("AVRO", &"\"int\""));
    it.register("s", &typed("AVRO", &"\"long\""));
    it.call("DELETE /subjects/s/versions/2");

    assert_eq!(it.call("GET /subjects/s/versions/-1?deleted=true")["version"], 1);
}
