//! Topics that Confluent's registry or an earlier release has written.

use md5::{Digest as _, Md5};
use schema_formats::framing::Guid;
use serde_json::{Value, json};

use super::{Fixture, record, with};

fn guid_of(bytes: &str) -> String {
    Guid(u128::from_be_bytes(Md5::digest(bytes).into())).to_string()
}

fn long_with(members: Value) -> Value {
    with(json!({ "id": 7, "schema": "\"long\"" }), members)
}

#[test]
fn a_guid_covers_the_metadata_and_the_rules_as_in_confluents_registry() {
    let rule = json!({ "name": "n", "type": "CEL", "tags": ["y", "x"], "params": { "k": "v" }, "expr": "e", "disabled": true });
    let metadata = json!({ "sensitive": ["s"], "properties": { "\u{ff21}": "1", "\u{1f600}": "2" }, "tags": { "f": ["b", "a"] } });
    for (members, hashed) in [
        (json!({ "metadata": {} }), "\u{1}"),
        (json!({ "ruleSet": { "enableAt": "CLIENT" } }), "\u{1}CLIENT"),
        (json!({ "metadata": metadata }), "\u{1}fab\u{1f600}2\u{ff21}1s"),
        (
            json!({ "ruleSet": { "domainRules": [rule], "migrationRules": [{ "name": "m", "mode": "UPGRADE" }] } }),
            "\u{1}mTRANSFORMUPGRADEnTRANSFORMWRITEREADCELxykve\u{1}",
        ),
    ] {
        let mut it = Fixture::default();
        it.append_version("s", &long_with(members));
        let guid = guid_of(&format!("\"long\"{hashed}"));

        assert_eq!(it.call("GET /schemas/ids/7")["guid"], guid, "{hashed}");
        assert_eq!(
            it.call(&format!("GET /schemas/guids/{guid}/ids")),
            json!([{ "context": ".", "id": 7 }])
        );
    }
}

#[test]
fn a_stored_digest_is_the_guid() {
    let mut it = Fixture::default();
    it.append_version("s", &long_with(json!({ "md5": "AAECAwQFBgcICQoLDA0ODw==" })));

    assert_eq!(
        it.call("GET /schemas/ids/7")["guid"],
        "00010203-0405-0607-0809-0a0b0c0d0e0f"
    );
}

#[test]
fn the_guid_of_an_earlier_release_keeps_its_schema_and_its_id() {
    let owned = json!({ "metadata": { "properties": { "owner": "shop" } } });
    let earlier = guid_of(r#""long"{"properties":{"owner":"shop"}}"#);
    // That release stored the GUID of what it registered, and derived that of a migrated record.
    for stored in [json!({ "guid": earlier }), json!({})] {
        let mut migrated = Fixture::default();
        migrated.append_version("s", &with(long_with(owned.clone()), stored));
        let mut it = Fixture::default();
        it.send("POST /millrace/records", &migrated.export());

        for guid in [&earlier, &guid_of("\"long\"\u{1}ownershop")] {
            assert_eq!(
                it.call(&format!("GET /schemas/guids/{guid}"))["schema"],
                "\"long\""
            );
        }
        assert_eq!(
            it.register("t", &with(json!({ "schema": "\"long\"" }), owned.clone())),
            7
        );
    }
}

#[test]
fn an_id_keeps_its_first_schema_through_deletion_compaction_and_export() {
    let mut it = Fixture::default();
    it.append_version("z", &json!({ "id": 7, "schema": "\"long\"" }));
    it.append_version("a", &json!({ "id": 7, "schema": "\"string\"" }));
    assert_eq!(it.call("GET /schemas/ids/7/schema"), "long");

    it.call("DELETE /subjects/z/versions/1");
    assert_eq!(it.compacted().call("GET /schemas/ids/7/schema"), "long");

    let mut imported = Fixture::default();
    imported.send("POST /millrace/records", &it.export());
    assert_eq!(imported.call("GET /schemas/ids/7/schema"), "long");
    assert_eq!(imported.registry.damage().len(), 1);

    imported.call("DELETE /subjects/z?permanent=true");
    assert_eq!(imported.registry.damage().len(), 0);
}

#[test]
fn a_second_record_of_a_version_does_not_change_the_schema_of_its_id() {
    let mut it = Fixture::default();
    it.append_version("s", &json!({ "id": 7, "schema": "\"long\"" }));
    it.append_version("s", &json!({ "id": 7, "schema": "\"string\"" }));

    assert_eq!(it.call("GET /schemas/ids/7/schema"), "long");
    assert_eq!(it.registry.damage().len(), 1);
}

#[test]
fn an_invalid_default_is_rejected_only_in_a_new_schema_that_is_normalized() {
    let mut it = Fixture::default();
    let invalid = |name: &str| {
        let field = json!({ "name": "a", "type": "int", "default": "null" });
        json!({ "schema": json!({ "type": "record", "name": "R", "doc": name, "fields": [field] }).to_string() })
    };
    it.append_version("old", &with(invalid("old"), json!({ "id": 1 })));

    for query in ["", "?normalize=true"] {
        let line = format!("POST /compatibility/subjects/old/versions/latest{query}");
        assert_eq!(it.send(&line, &invalid("old"))["is_compatible"], true);
    }
    assert_eq!(it.register("old", &invalid("new")), 2);
    assert_eq!(it.register("old", &record("a b?")), 3);
    let normalized = it.send("POST /subjects/new/versions?normalize=true", &invalid("new"));
    assert_eq!(normalized["error_code"], 42201);
}

#[test]
fn the_mode_forward_is_no_damage_and_takes_only_given_ids() {
    let mut it = Fixture::default();
    it.append_foreign(
        r#"{"keytype":"MODE","subject":null,"magic":0}"#,
        &json!({ "mode": "FORWARD" }),
    );

    assert_eq!(it.registry.damage().len(), 0);
    assert_eq!(it.call("GET /mode")["mode"], "FORWARD");
    assert_eq!(
        [
            it.register("s", &record("a")),
            it.register("s", &long_with(json!({})))
        ],
        [42205, 7]
    );
}

#[test]
fn an_import_respects_a_read_only_mode_but_not_its_own() {
    let mut source = Fixture::default();
    source.register("s", &record("a"));
    source.send("PUT /mode", &json!({ "mode": "READONLY" }));
    let mut it = Fixture::default();
    it.send("PUT /mode/s", &json!({ "mode": "READONLY" }));

    assert_eq!(
        it.send("POST /millrace/records", &source.export())["error_code"],
        42205
    );
    it.call("DELETE /mode/s");
    assert_eq!(it.send("POST /millrace/records", &source.export())["schemas"], 1);
    assert_eq!(it.send("POST /millrace/records", &source.export())["schemas"], 0);
}

#[test]
fn what_cannot_be_used_is_named() {
    let mut it = Fixture::default();
    it.register("fine", &record("a"));
    it.send("PUT /config", &json!({ "compatibility": "FULL" }));
    assert_eq!(schema_registry::api::unusable(&it.registry), [""; 0]);

    let edition = json!({ "id": 2, "schemaType": "PROTOBUF", "schema": "edition = \"2023\";" });
    it.append_version("edition", &edition);
    it.append_version(
        "secret",
        &long_with(json!({ "metadata": { "properties": { "__enc__": "true" } } })),
    );
    it.append_version("xml", &json!({ "id": 9, "schemaType": "XML", "schema": "<a/>" }));
    it.append_foreign(r#"{"keytype":"ASSOCIATION"}"#, &json!({}));
    it.append_foreign(
        r#"{"keytype":"CONFIG","subject":"fine","magic":0}"#,
        &json!({ "validateFields": true }),
    );

    let findings = schema_registry::api::unusable(&it.registry);
    let expected = [
        "validateFields",
        "ASSOCIATION",
        "offset 4",
        "'edition'",
        "encrypted",
        "inherits compatibilityLevel",
    ];
    assert_eq!(findings.len(), expected.len(), "{findings:#?}");
    for (finding, part) in findings.iter().zip(expected) {
        assert!(finding.contains(part), "{finding}");
    }
    it.call("DELETE /config");
    assert!(schema_registry::api::unusable(&it.registry)[0].contains("schema.compatibility.level"));
}

#[test]
fn a_default_mode_that_the_named_contexts_would_inherit_is_named() {
    let mut it = Fixture::default();
    it.send("PUT /config/:.__GLOBAL:", &json!({ "compatibility": "FULL" }));
    it.register(":.eu:s", &record("a"));
    it.send("PUT /mode", &json!({ "mode": "READONLY" }));
    let findings = schema_registry::api::unusable(&it.registry);
    assert!(findings[0].contains("':.eu:' inherits the mode"), "{findings:?}");

    it.send("PUT /mode", &json!({ "mode": null }));

    assert_eq!(schema_registry::api::unusable(&it.registry), [""; 0]);
}
