//! The paths of the API.

use serde_json::json;

use super::{Fixture, record, referrer};

#[test]
fn equal_schemas_share_an_id_and_versions_count_per_subject() {
    let mut it = Fixture::default();
    assert_eq!(it.register("a", &record("x")), 1);
    assert_eq!(it.register("a", &record("x y?")), 2);
    assert_eq!(it.register("b", &record("x y?")), 2);
    assert_eq!(it.register("a", &record("x")), 1);

    assert_eq!(it.log.len(), 3);
    assert_eq!(it.call("GET /subjects?offset=1"), json!(["b"]));
    assert_eq!(it.call("GET /subjects/a/versions"), json!([1, 2]));
    assert_eq!(
        it.call("GET /schemas/ids/2/versions"),
        json!([{"subject": "a", "version": 2}, {"subject": "b", "version": 1}])
    );
    assert_eq!(it.call("GET /schemas/ids/2/subjects?limit=1"), json!(["a"]));
    assert_eq!(
        it.call("GET /schemas?latestOnly=true&subjectPrefix=a")[0]["id"],
        2
    );
    assert_eq!(
        it.call("GET /subjects/a/versions/1/schema"),
        it.call("GET /schemas/ids/1/schema")
    );
    let latest = it.call("GET /subjects/a/versions/latest");
    assert_eq!(it.send("POST /subjects/a", &record("x y?")), latest);
    assert_eq!(
        it.call(&format!(
            "GET /schemas/guids/{}",
            latest["guid"].as_str().unwrap()
        ))["schema"],
        latest["schema"]
    );
}

#[test]
fn what_does_not_exist_has_its_own_error_code() {
    let mut it = Fixture::default();
    it.register("a", &record("x"));
    for (line, code) in [
        ("GET /subjects/b/versions", 40401),
        ("GET /subjects/a/versions/2", 40402),
        ("GET /subjects/a/versions/0", 42202),
        ("GET /schemas/ids/2", 40403),
        ("GET /config/a", 40408),
        ("GET /mode/a", 40409),
        (
            "GET /associations/resources/-/a?resourceType=topic&associationType=value",
            404,
        ),
        ("POST /subjects/a/versions", 400),
    ] {
        assert_eq!(it.error(line), code, "{line}");
    }
    assert_eq!(it.send("POST /subjects/a", &record("y"))["error_code"], 40403);
    assert_eq!(it.register("a", &json!({ "schema": "{" })), 42201);
    assert_eq!(it.register("%0A", &record("x")), 42208);
}

#[test]
fn each_level_checks_its_directions_and_versions() {
    // The versions are {a} and {a?, b?}. The candidates need a new field, drop a, need b, and add an optional field.
    for (level, expected) in [
        ("NONE", [true, true, true, true]),
        ("BACKWARD", [false, true, true, true]),
        ("BACKWARD_TRANSITIVE", [false, true, false, true]),
        ("FORWARD", [true, true, true, true]),
        ("FORWARD_TRANSITIVE", [true, false, true, true]),
        ("FULL", [false, true, true, true]),
        ("FULL_TRANSITIVE", [false, false, false, true]),
    ] {
        let mut it = Fixture::default();
        it.register("s", &record("a"));
        it.register("s", &record("a? b?"));
        assert_eq!(
            it.send("PUT /config/s", &json!({ "compatibility": level })),
            json!({ "compatibility": level })
        );
        let verdicts = ["a c", "b?", "a b", "a c?"].map(|fields| {
            it.send("POST /compatibility/subjects/s/versions", &record(fields))["is_compatible"] == true
        });
        assert_eq!(verdicts, expected, "{level}");
    }
}

#[test]
fn an_incompatible_schema_is_rejected_with_its_path_and_reason() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    it.send("PUT /config", &json!({ "compatibility": "forward" }));
    let response = it.send("POST /subjects/s/versions", &record(""));
    assert_eq!(response["error_code"], 40901);
    let reason = "FORWARD: version 1 (reader) cannot read data of the new schema (writer): at /a, the writer lacks this field";
    assert!(
        response["message"].as_str().unwrap().contains(reason),
        "{response}"
    );
    assert_eq!(
        it.call("DELETE /config"),
        json!({ "compatibilityLevel": "FORWARD" })
    );
    assert_eq!(it.register("s", &record("")), 2);
}

#[test]
fn a_deletion_is_soft_before_it_is_permanent() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    it.register("s", &record("a b?"));
    assert_eq!(it.error("DELETE /subjects/s/versions/2?permanent=true"), 40407);
    assert_eq!(it.call("DELETE /subjects/s/versions/latest"), 2);
    assert_eq!(it.error("DELETE /subjects/s/versions/2"), 40406);
    assert_eq!(it.call("GET /subjects/s/versions/latest")["version"], 1);
    assert_eq!(it.error("DELETE /subjects/s?permanent=true"), 40405);
    assert_eq!(it.call("DELETE /subjects/s"), json!([1]));
    assert_eq!(it.error("DELETE /subjects/s"), 40404);
    assert_eq!(
        [it.call("GET /subjects"), it.call("GET /subjects?deleted=True")],
        [json!([]), json!(["s"])]
    );
    assert!(it.call("GET /schemas/ids/2")["schema"].is_string());
    assert_eq!(it.call("DELETE /subjects/s?permanent=true"), json!([1, 2]));
    assert_eq!(it.error("GET /schemas/ids/2"), 40403);
}

#[test]
fn a_reference_keeps_its_target_from_being_deleted() {
    let mut it = Fixture::default();
    assert_eq!(it.register("union", &referrer("r")), 42201);
    it.register("r", &record("a"));
    assert_eq!(it.register("union", &referrer("r")), 2);
    assert_eq!(it.call("GET /schemas/ids/2")["references"][0]["version"], 1);
    assert_eq!(it.call("GET /subjects/r/versions/1/referencedby"), json!([2]));
    assert_eq!(it.error("DELETE /subjects/r"), 42206);
    it.call("DELETE /subjects/union");
    assert_eq!(it.call("DELETE /subjects/r"), json!([1]));
    assert_eq!(it.error("DELETE /subjects/r?permanent=true"), 42206);
}

#[test]
fn the_longest_chain_of_references_is_accepted() {
    let mut it = Fixture::default();
    let file = |index: usize| {
        let import = if index == 0 {
            String::new()
        } else {
            format!("import public 'f{}';", index - 1)
        };
        let references = (index > 0).then(|| json!([{ "name": format!("f{}", index - 1), "subject": format!("f{}", index - 1), "version": 1 }]));
        json!({ "id": index + 1, "schemaType": "PROTOBUF", "schema": format!("{import} message M{index} {{}}"), "references": references })
    };
    for index in 0..502 {
        it.append_foreign(
            &format!(r#"{{"keytype":"SCHEMA","subject":"f{index}","version":1,"magic":1}}"#),
            &file(index),
        );
    }
    assert!(it.call("GET /schemas/ids/501?format=serialized")["schema"].is_string());
    assert_eq!(it.error("GET /schemas/ids/502?format=serialized"), 42209);
}

#[test]
fn modes_decide_who_chooses_the_id() {
    let mut it = Fixture::default();
    let imported = json!({ "schema": "{ \"type\" : \"int\" }", "id": 70, "version": 7 });
    it.register("s", &record("a"));
    assert_eq!(it.register("old", &imported), 42205);
    assert_eq!(
        it.send("PUT /mode", &json!({ "mode": "IMPORT" }))["error_code"],
        42205
    );
    it.send("PUT /mode/old", &json!({ "mode": "IMPORT" }));
    assert_eq!(it.register("old", &record("b")), 42205);
    assert_eq!(
        it.register("old", &json!({ "schema": "\"long\"", "id": 1 })),
        42205
    );
    assert_eq!(it.register("old", &imported), 70);
    assert_eq!(
        it.register("old", &json!({ "schema": "\"long\"", "id": 71, "version": 7 })),
        42207
    );
    assert_eq!(
        it.call("GET /subjects/old/versions/7")["schema"],
        imported["schema"]
    );
    assert_eq!(it.register("s", &record("a b?")), 71);

    it.send("PUT /mode", &json!({ "mode": "READONLY" }));
    assert_eq!(
        [
            it.register("s", &record("a")),
            it.register("s", &record("")),
            it.error("DELETE /subjects/s")
        ],
        [1, 42205, 42205]
    );
    assert_eq!(it.call("GET /mode/old?defaultToGlobal=true")["mode"], "IMPORT");
    it.send("PUT /mode", &json!({ "mode": "READONLY_OVERRIDE" }));
    assert_eq!(it.error("DELETE /subjects/old"), 42205);
}

#[test]
fn a_context_has_its_own_ids_and_settings() {
    let mut it = Fixture::default();
    it.register("s", &record("a"));
    assert_eq!(it.register(":.eu:s", &record("b")), 1);
    assert_eq!(
        it.send("POST /contexts/.eu/subjects/union/versions", &referrer("s"))["id"],
        2
    );
    it.send("PUT /config/:.eu:", &json!({ "compatibility": "NONE" }));
    assert_eq!(
        [
            it.register(":.eu:s", &record("c")),
            it.register("s", &record("c"))
        ],
        [3, 40901]
    );

    assert_eq!(it.call("GET /contexts"), json!([".", ".eu"]));
    assert_eq!(it.call("GET /subjects"), json!(["s", ":.eu:s", ":.eu:union"]));
    assert_eq!(
        it.call("GET /contexts/eu/subjects"),
        json!([":.eu:s", ":.eu:union"])
    );
    assert_eq!(
        it.call("GET /schemas/ids/1?subject=:.eu:"),
        it.call("GET /contexts/.eu/schemas/ids/1")
    );
    assert_ne!(
        it.call("GET /schemas/ids/1?subject=s"),
        it.call("GET /contexts/.eu/schemas/ids/1")
    );
    assert_eq!(it.error("GET /schemas/ids/2"), 40403);
    assert_eq!(
        it.call("GET /schemas/ids/2/schema?subject=union"),
        json!(["null", "R"])
    );
}

#[test]
fn the_settings_normalize_and_alias_take_effect() {
    let mut it = Fixture::default();
    let schema = |text: &str| json!({ "schemaType": "JSON", "schema": text });
    let [one, other] = [
        r#"{"title":"t","type":"string"}"#,
        r#"{"type":"string","title":"t"}"#,
    ]
    .map(schema);
    assert_eq!([it.register("a", &other), it.register("a", &one)], [1, 2]);
    it.send("PUT /config/b", &json!({ "normalize": true }));
    assert_eq!([it.register("b", &other), it.register("b", &one)], [2, 2]);
    it.send("PUT /config/c", &json!({ "alias": "a" }));
    assert_eq!(it.call("GET /subjects/c/versions"), json!([1, 2]));
    assert_eq!(
        it.send("PUT /config", &json!({ "validateFields": true }))["error_code"],
        42203
    );
}

#[test]
fn deletion_does_not_follow_an_alias() {
    let mut it = Fixture::default();
    it.register("payments", &record("a"));
    it.register("trial", &record("b"));
    for alias in ["trial", "empty"] {
        it.send(&format!("PUT /config/{alias}"), &json!({ "alias": "payments" }));
    }

    assert_eq!(it.error("DELETE /subjects/empty"), 42205);
    assert_eq!(it.error("DELETE /subjects/empty/versions/1"), 42205);
    assert_eq!(it.call("DELETE /subjects/trial"), json!([1]));
    assert_eq!(it.call("GET /subjects"), json!(["payments"]));
}

#[test]
fn rules_are_part_of_the_identity_and_are_never_dropped() {
    let mut it = Fixture::default();
    let rules = json!({ "domainRules": [{ "name": "encrypt" }] });
    let mut encrypted = record("a");
    encrypted["ruleSet"] = rules.clone();
    encrypted["metadata"] = json!({ "properties": { "owner": "ann" } });
    assert_eq!(
        [it.register("s", &record("a")), it.register("s", &encrypted)],
        [1, 2]
    );
    assert_eq!(
        it.send("POST /subjects/s/versions", &record("a b?"))["ruleSet"],
        rules
    );
    assert_eq!(
        it.call("GET /subjects/s/metadata?key=owner&value=ann")["version"],
        3
    );
}

#[test]
fn one_text_of_two_types_has_two_ids_and_guids() {
    let mut it = Fixture::default();
    let [avro, json] = ["AVRO", "JSON"].map(|kind| {
        it.send(
            &format!("POST /subjects/{kind}/versions"),
            &json!({ "schemaType": kind, "schema": r#"{"type":"string","x":1}"# }),
        )
    });
    assert!(
        avro["id"] != json["id"] && avro["guid"] != json["guid"],
        "{avro} {json}"
    );
}

#[test]
fn records_have_confluents_format() {
    let mut it = Fixture::default();
    it.register("s", &json!({ "schema": "\"int\"" }));
    it.send("PUT /config", &json!({ "compatibility": "FULL" }));
    it.call("DELETE /subjects/s");
    let lines = it.log.iter().map(|record| {
        [&record.key, record.value.as_ref().unwrap()]
            .map(|bytes| String::from_utf8_lossy(bytes))
            .join(" ")
    });
    assert_eq!(
        Vec::from_iter(lines),
        [
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32","schema":"\"int\"","deleted":false}"#,
            r#"{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}"#,
            r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}"#,
        ]
    );
}

#[test]
fn an_import_restores_an_export_and_overwrites_nothing() {
    let mut source = Fixture::default();
    for (subject, body) in [
        ("z", record("a")),
        ("b", referrer("z")),
        ("gone", record("g")),
        ("soft", record("a")),
    ] {
        source.register(subject, &body);
    }
    for line in [
        "DELETE /subjects/gone",
        "DELETE /subjects/gone?permanent=true",
        "DELETE /subjects/soft",
    ] {
        source.call(line);
    }
    let records = source.export();
    let mut copy = Fixture::default();
    assert_eq!(
        [(); 2].map(|()| copy.send("POST /millrace/records", &records)["schemas"].take()),
        [3, 0]
    );
    assert_eq!(copy.export(), records);
    assert_eq!(copy.register("new", &record("n")), 4);

    let mut other = Fixture::default();
    other.register("other", &record("o"));
    assert_eq!(
        other.send("POST /millrace/records", &records)["error_code"],
        42205
    );
    assert_eq!(other.log.len(), 1);
}
