//! The metadata and the rules of versions.

use serde_json::{Value, json};

use super::{Fixture, record, with};

fn rules(names: &[&str]) -> Value {
    let rule = |name| json!({ "name": name, "kind": "CONDITION", "mode": "WRITE", "type": "CEL" });
    json!({ "domainRules": Vec::from_iter(names.iter().map(rule)) })
}

fn properties(properties: &Value) -> Value {
    json!({ "metadata": { "properties": properties } })
}

#[test]
fn an_empty_rule_set_removes_the_rules_although_an_older_version_has_the_schema() {
    for empty in [json!({}), json!({ "domainRules": [] })] {
        let mut it = Fixture::default();
        it.register("s", &record("a"));
        it.register(
            "s",
            &with(record("a"), json!({ "ruleSet": rules(&["positive"]) })),
        );
        let removal = with(record("a"), json!({ "ruleSet": empty }));

        assert_eq!([it.register("s", &removal), it.register("s", &removal)], [3, 3]);
        assert_eq!(it.register("s", &record("a b?")), 4);
        assert_eq!(it.call("GET /subjects/s/versions/4")["ruleSet"], json!({}));
    }
}

#[test]
fn empty_metadata_removes_the_inherited_one_and_otherwise_changes_nothing() {
    let mut it = Fixture::default();
    it.register("plain", &record("a"));
    it.register("s", &with(record("a"), properties(&json!({ "owner": "ann" }))));
    let empty = with(record("a"), json!({ "metadata": {}, "ruleSet": {} }));

    assert_eq!(
        [it.register("plain", &empty), it.register("other", &empty)],
        [1, 1]
    );
    assert_eq!(it.register("s", &empty), 3);
    assert_eq!(it.call("GET /subjects/s/versions/2")["metadata"], json!({}));
}

#[test]
fn a_request_without_a_schema_changes_the_rules_of_the_latest_version() {
    let mut it = Fixture::default();
    let only_rules = json!({ "ruleSet": rules(&["positive"]) });
    assert_eq!(it.register("s", &only_rules), 42201);
    it.register("s", &json!({ "schemaType": "JSON", "schema": "{}" }));

    assert_eq!(
        [it.register("s", &only_rules), it.register("s", &only_rules)],
        [2, 2]
    );
    let latest = it.call("GET /subjects/s/versions/2");
    assert_eq!([&latest["schemaType"], &latest["schema"]], ["JSON", "{}"]);
    assert_eq!(latest["ruleSet"], rules(&["positive"]));
}

#[test]
fn the_version_minus_one_makes_an_older_schema_the_latest() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    it.register("s", &record("a b?"));
    let again = with(record("a"), json!({ "version": -1 }));

    assert_eq!([it.register("s", &again), it.register("s", &again)], [3, 3]);
    assert_eq!(it.register("s", &record("a c?")), 4);
    let number = |version: Value| version["metadata"]["properties"]["confluent:version"].clone();
    assert_eq!(number(it.call("GET /subjects/s/versions/3")), "3");
    assert_eq!(number(it.call("GET /subjects/s/versions/4")), "4");
    let first = with(record("a"), properties(&json!({ "confluent:version": "1" })));
    assert_eq!(it.send("POST /subjects/s", &first)["version"], 1);
}

#[test]
fn a_config_adds_default_and_overriding_rules_and_metadata() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    let config = json!({
        "defaultMetadata": { "properties": { "owner": "nobody", "tier": "low" } },
        "overrideMetadata": { "properties": { "region": "eu" } },
        "defaultRuleSet": rules(&["first", "own"]),
        "overrideRuleSet": rules(&["last"]),
    });
    it.send("PUT /config", &config);
    let own = with(
        record("a"),
        properties(&json!({ "owner": "ann", "region": "us" })),
    );
    let own = with(own, json!({ "ruleSet": rules(&["own", "more"]) }));

    assert_eq!([it.register("t", &own), it.register("t", &own)], [2, 2]);
    let stored = it.send("POST /subjects/t", &own);
    assert_eq!(
        stored["metadata"]["properties"],
        json!({ "owner": "ann", "region": "eu", "tier": "low" })
    );
    assert_eq!(stored["ruleSet"], rules(&["first", "own", "more", "last"]));

    // A producer that registers its old schema must get the new rules.
    assert_eq!(
        [it.register("s", &record("a")), it.register("s", &record("a"))],
        [3, 3]
    );
}

#[test]
fn rules_come_only_from_the_nearest_config_and_null_removes_them() {
    let mut it = Fixture::default();
    it.send(
        "PUT /config",
        &json!({ "overrideRuleSet": rules(&["r"]), "compatibility": "FULL" }),
    );
    it.send("PUT /config/own", &json!({ "normalize": true }));
    let has_rules = |it: &mut Fixture, subject: &str| {
        it.send(&format!("POST /subjects/{subject}/versions"), &record("a"))["ruleSet"].is_object()
    };
    assert_eq!(
        ["plain", "own", ":.eu:s"].map(|subject| has_rules(&mut it, subject)),
        [true, false, false]
    );

    it.send("PUT /config", &json!({ "overrideRuleSet": null }));

    assert!(!has_rules(&mut it, "later"));
    assert_eq!(it.call("GET /config"), json!({ "compatibilityLevel": "FULL" }));
}

#[test]
fn only_the_versions_of_a_compatibility_group_are_compared() {
    let mut it = Fixture::default();
    it.send("PUT /config/s", &json!({ "compatibilityGroup": "major" }));
    let in_group = |fields, major| with(record(fields), properties(&json!({ "major": major })));
    it.register("s", &in_group("a", "1"));

    assert_eq!(it.register("s", &in_group("b", "1")), 40901);
    assert_eq!(it.register("s", &in_group("b", "2")), 2);
    assert_eq!(it.register("s", &record("c")), 40901, "the group is inherited");
    assert_eq!(it.register("s", &in_group("a c?", "1")), 3);
}

#[test]
fn a_rule_is_found_whether_or_not_its_defaults_are_spelled_out() {
    let mut it = Fixture::default();
    let with_rule = |rule| with(record("a"), json!({ "ruleSet": { "domainRules": [rule] } }));
    let short = with_rule(json!({ "name": "r", "type": "ENCRYPT", "tags": ["b", "a"] }));
    let long = with_rule(json!({
        "name": "r", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "tags": ["a", "b"], "params": {}, "disabled": false,
    }));

    assert_eq!(
        [
            it.register("s", &short),
            it.register("s", &long),
            it.register("t", &long)
        ],
        [1, 1, 1]
    );
}

#[test]
fn a_number_in_the_metadata_becomes_a_string_with_all_its_digits() {
    let mut it = Fixture::default();
    let body = r#"{"schema":"\"int\"","metadata":{"properties":{"max":123456789012345678901234}}}"#;
    it.send_text("POST /subjects/s/versions", body);

    assert_eq!(
        it.call("GET /schemas/ids/1")["metadata"]["properties"]["max"],
        "123456789012345678901234"
    );
}

#[test]
fn a_serializer_without_rules_gets_the_version_without_them_but_a_cluster_file_the_latest() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    it.register("s", &json!({ "ruleSet": rules(&["encrypt"]) }));

    assert_eq!(it.send("POST /subjects/s", &record("a"))["version"], 1);
    assert_eq!(it.register("s", &record("a")), 1);
    let batch =
        json!([{ "method": "POST", "target": "/subjects/s/versions", "body": record("a").to_string() }]);
    let body = it.send("POST /millrace/batch", &batch)[0]["body"].take();
    assert_eq!(
        serde_json::from_str::<Value>(body.as_str().unwrap()).unwrap()["version"],
        2
    );
}

#[test]
fn metadata_and_rules_that_clients_cannot_read_are_rejected() {
    let mut it = Fixture::default();
    for (name, part) in [
        (
            "ruleSet",
            json!({ "domainRules": [{ "name": "r", "kind": "transform" }] }),
        ),
        (
            "ruleSet",
            json!({ "domainRules": [{ "name": "r", "mode": "SOMETIMES" }] }),
        ),
        (
            "ruleSet",
            json!({ "domainRules": [{ "name": "r", "tags": "PII" }] }),
        ),
        ("ruleSet", json!({ "domainRules": "r" })),
        ("metadata", json!({ "properties": { "a": null } })),
        ("metadata", json!({ "tags": { "a": "PII" } })),
    ] {
        assert_eq!(
            it.register("s", &with(record("a"), json!({ name: part }))),
            400,
            "{part}"
        );
        assert_eq!(
            it.send("PUT /config", &json!({ "defaultRuleSet": part }))["error_code"],
            42203,
            "{part}"
        );
    }
}

#[test]
fn comparing_large_metadata_with_many_versions_is_limited() {
    let mut it = Fixture::default();
    for index in 0..100 {
        it.register("s", &with(record("a"), properties(&json!({ "index": index }))));
    }
    let large = properties(&json!({ "text": "x".repeat(500_000) }));

    assert_eq!(
        it.send("POST /subjects/s", &with(record("b"), large.clone()))["error_code"],
        40403
    );
    assert_eq!(
        it.send("POST /subjects/s", &with(record("a"), large))["error_code"],
        42209
    );
}
