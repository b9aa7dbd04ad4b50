//! Contexts, and the parameters and paths that serializers rarely use.

use metadata::schema_registry::SubjectNameStrategy;
use schema_formats::framing::{RecordPart, SchemaId};
use schema_registry::IdCheck;
use schema_registry::api::{Request, look_up_quickly};
use serde_json::{Value, json};

use super::{Fixture, record, referrer, with};

fn accepts(it: &Fixture, topic: &str, id: i32) -> bool {
    IdCheck::new(
        &it.registry,
        topic,
        RecordPart::Value,
        SubjectNameStrategy::TopicName,
    )
    .accepts(SchemaId::Id(id))
}

#[test]
fn the_settings_of_the_global_context_apply_where_no_narrower_scope_has_any() {
    let mut it = Fixture::default();
    it.register(":.eu:s", &record("a"));
    it.send("PUT /config", &json!({ "compatibility": "FULL" }));
    it.send("PUT /config/:.__GLOBAL:", &json!({ "compatibility": "NONE" }));
    let level = |subject| {
        it.call(&format!("GET /config/{subject}?defaultToGlobal=true"))["compatibilityLevel"].take()
    };
    assert_eq!(["s", ":.eu:s"].map(level), ["FULL", "NONE"]);
    assert_eq!(it.register(":.__GLOBAL:s", &record("a")), 42208);
    assert_eq!(
        it.send("PUT /mode/:.__GLOBAL:", &json!({ "mode": "IMPORT" }))["error_code"],
        42205
    );

    it.send("PUT /mode/:.__GLOBAL:", &json!({ "mode": "READONLY" }));

    assert_eq!(
        [
            it.register("s", &record("b")),
            it.register(":.eu:s", &record("b"))
        ],
        [42205, 42205]
    );
}

#[test]
fn a_subject_and_its_id_are_found_in_another_context() {
    let mut it = Fixture::default();
    it.register("people-value", &record("age"));
    it.register(":.east:orders-value", &record("cents"));
    let version = it.call("GET /subjects/:.east:orders-value/versions/1");

    assert_eq!(it.send("POST /subjects/orders-value", &record("cents")), version);
    assert_eq!(it.call("GET /subjects/orders-value/versions/latest"), version);
    assert_eq!(
        it.call("GET /schemas/ids/1?subject=orders-value")["schema"],
        version["schema"]
    );
    assert_eq!(
        it.send("POST /subjects/orders-value", &record("age"))["error_code"],
        40403
    );
    assert_eq!(it.error("GET /subjects/:.west:orders-value/versions/1"), 40401);
    assert!(accepts(&it, "orders", 1));
}

#[test]
fn an_old_state_does_not_answer_for_a_subject_that_may_have_the_id_elsewhere() {
    let mut it = Fixture::default();
    it.register("people-value", &record("age"));
    let is_answered = |target: &str| {
        let request = Request {
            method: "GET".to_owned(),
            target: format!("/schemas/ids/1{target}"),
            body: Vec::new().into(),
        };
        look_up_quickly(&it.registry, &it.acls, &request).is_some()
    };

    assert_eq!(
        ["", "?subject=people-value", "?subject=orders-value"].map(is_answered),
        [true, true, false]
    );
}

#[test]
fn validation_accepts_the_ids_of_an_alias_target() {
    let mut it = Fixture::default();
    it.register("other-value", &record("o"));
    it.register("orders-value", &record("a"));
    it.register(":.eu:orders-value", &record("e"));
    it.send("PUT /config/retries-value", &json!({ "alias": "orders-value" }));

    assert_eq!(
        [accepts(&it, "retries", 1), accepts(&it, "retries", 2)],
        [false, true]
    );
}

#[test]
fn a_deleted_context_keeps_its_ids() {
    let mut it = Fixture::default();
    it.register(":.eu:s", &record("a"));
    it.call("DELETE /subjects/:.eu:s");
    assert_eq!(it.error("DELETE /contexts/.eu"), 42211);
    it.call("DELETE /subjects/:.eu:s?permanent=true");
    assert_eq!(it.call("GET /contexts"), json!([".", ".eu"]));

    assert_eq!(it.call("DELETE /contexts/:.eu:"), "");

    let mut it = it.compacted();
    assert_eq!(it.call("GET /contexts"), json!(["."]));
    assert_eq!(it.register(":.eu:s", &record("b")), 2);
}

#[test]
fn references_are_inlined_or_qualified_on_request() {
    let mut it = Fixture::default();
    it.register(":.eu:r", &record("a"));
    it.register(":.eu:union", &referrer("r"));
    let path = "GET /subjects/:.eu:union/versions/1";

    assert_eq!(
        it.call(&format!("{path}/schema?format=resolved"))[1]["fields"][0]["name"],
        "a"
    );
    assert_eq!(
        it.call(&format!("{path}?referenceFormat=qualified"))["references"][0]["subject"],
        ":.eu:r"
    );
}

#[test]
fn lists_follow_their_filters() {
    let mut it = Fixture::default();
    let rules = json!({ "ruleSet": { "encodingRules": [{ "name": "n", "type": "ENCRYPT_PAYLOAD" }] } });
    it.register("r", &with(record("a"), rules));
    it.register("union", &referrer("r"));
    it.send("PUT /config/old", &json!({ "alias": "union" }));
    let members = |list: Value, name: &str| {
        Value::from_iter(list.as_array().unwrap().iter().map(|each| each[name].clone()))
    };

    assert_eq!(
        members(it.call("GET /schemas?ruleType=ENCRYPT_PAYLOAD"), "subject"),
        json!(["r"])
    );
    assert_eq!(
        members(it.call("GET /schemas?subjectPrefix=old&aliases=true"), "aliases"),
        json!([["old"]])
    );
    it.call("DELETE /subjects/union");
    assert_eq!(it.call("GET /subjects/r/versions/1/referencedby"), json!([]));
    assert_eq!(
        it.call("GET /subjects/r/versions/1/referencedby?deleted=true"),
        json!([2])
    );
}

#[test]
fn what_is_not_supported_is_rejected() {
    let mut it = Fixture::default();
    it.register(
        "p",
        &json!({ "schemaType": "PROTOBUF", "schema": "message M {}" }),
    );
    for query in [
        "findTags=*",
        "format=ignore_extensions",
        "format=xml",
        "referenceFormat=xml",
        "recursive=true",
    ] {
        assert_eq!(it.error(&format!("GET /schemas/ids/1?{query}")), 400, "{query}");
    }
    assert_eq!(
        it.register("s", &with(record("a"), json!({ "schemaTagsToAdd": [{}] }))),
        42205
    );

    let tagged =
        json!({ "schema": r#"{"type":"int","confluent:tags":["PII"]}"#, "propagateSchemaTags": true });
    assert_eq!(it.register("s", &tagged), 2);
    assert_eq!(
        it.register("s", &with(tagged, json!({ "schema": "\"int\"" }))),
        42205
    );
}

#[test]
fn the_server_names_its_cluster_and_version() {
    let mut it = Fixture::default();

    assert_eq!(
        it.call("GET /v1/metadata/id")["scope"]["clusters"]["kafka-cluster"],
        "cluster"
    );
    assert_eq!(
        it.call("GET /v1/metadata/version")["version"],
        env!("CARGO_PKG_VERSION")
    );
}

#[test]
fn a_byte_order_mark_is_ignored_before_the_body_and_before_the_schema() {
    let mut it = Fixture::default();
    it.register("s", &json!({ "schema": "\"int\"" }));
    let body = format!("\u{feff}{}", json!({ "schema": "\u{feff}\"int\"" }));

    assert_eq!(it.send_text("POST /subjects/t/versions", &body)["id"], 1);
}

#[test]
fn a_qualified_reference_to_the_default_context_keeps_its_prefix() {
    let mut it = Fixture::default();
    it.register("r", &record("a"));
    it.register(":.eu:union", &referrer(":.:r"));

    let version = it.call("GET /subjects/:.eu:union/versions/1?referenceFormat=qualified");

    assert_eq!(version["references"][0]["subject"], ":.:r");
}

#[test]
fn another_context_is_not_used_if_readers_would_take_its_id_for_another_schema() {
    let mut it = Fixture::default();
    it.register("orders-value", &record("cents"));
    it.register(":.eu:orders-value", &record("age"));
    assert_eq!(
        it.send("POST /subjects/orders-value", &record("age"))["error_code"],
        40403
    );
    it.call("DELETE /subjects/orders-value");

    assert_eq!(it.error("GET /subjects/orders-value/versions/latest"), 40401);
    assert!(!accepts(&it, "orders", 1));

    it.register(":.eu:orders-value", &record("age b?"));
    assert_eq!(it.call("GET /subjects/orders-value/versions/latest")["id"], 2);
    assert_eq!(
        it.error("GET /subjects/orders-value/versions/latest?otherContexts=false"),
        40401
    );
}
