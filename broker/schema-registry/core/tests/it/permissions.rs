//! Permissions on subjects follow the ACLs of their topics.

use metadata::security::Operation;
use serde_json::json;

use super::{Acls, Fixture, record, referrer};

fn with_acls(acls: &[(Operation, &'static str)]) -> Fixture {
    let mut it = Fixture::default();
    it.register("common", &record("a"));
    it.register("orders-value", &referrer("common"));
    it.register("secret-value", &record("s"));
    it.acls = Acls(Some(acls.to_vec()));
    it
}

#[test]
fn a_reader_sees_its_topics_subjects_and_what_they_reference() {
    let mut it = with_acls(&[(Operation::Read, "orders")]);
    assert_eq!(it.call("GET /subjects"), json!(["orders-value"]));
    assert_eq!(it.call("GET /schemas").as_array().unwrap().len(), 1);
    for line in [
        "GET /schemas/ids/2",
        "GET /schemas/ids/1",
        "GET /subjects/common/versions/1",
    ] {
        assert!(it.call(line)["schema"].is_string(), "{line}");
    }
    assert_eq!(it.register("common", &record("a")), 1);
    for line in [
        "GET /schemas/ids/3",
        "GET /schemas/ids/3/subjects",
        "GET /subjects/secret-value/versions/1",
        "GET /subjects/missing-value/versions/1",
        "GET /config/secret-value",
        "POST /subjects/secret-value",
        "POST /compatibility/subjects/secret-value/versions/1",
        "GET /millrace/records",
    ] {
        assert_eq!(it.error(line), 40301, "{line}");
    }
    assert!(!it.call("GET /schemas/ids/3").to_string().contains("secret"));
}

#[test]
fn each_change_needs_its_own_operation() {
    let changes = [
        (
            Operation::Write,
            "POST /subjects/orders-key/versions",
            record("k"),
        ),
        (Operation::Delete, "DELETE /subjects/orders-value", json!(null)),
        (
            Operation::AlterConfigs,
            "PUT /config/orders-value",
            json!({ "compatibility": "NONE" }),
        ),
        (
            Operation::AlterConfigs,
            "PUT /mode/orders-value",
            json!({ "mode": "READONLY" }),
        ),
    ];
    for granted in [
        Operation::Read,
        Operation::Write,
        Operation::Delete,
        Operation::AlterConfigs,
    ] {
        for (needed, line, body) in &changes {
            let response = with_acls(&[(granted, "orders")]).send(line, body);
            assert_eq!(
                response["error_code"] != 40301,
                granted == *needed,
                "{granted:?} {line}"
            );
        }
    }
}

#[test]
fn the_owner_of_a_topic_cannot_reach_other_subjects_or_choose_ids() {
    let mut it = with_acls(&[(Operation::Write, "orders"), (Operation::AlterConfigs, "orders")]);
    assert_eq!(it.register("orders-key", &referrer("secret-value")), 40301);
    assert_eq!(
        it.send("PUT /config", &json!({ "compatibility": "NONE" }))["error_code"],
        40301
    );
    let aliased = it.send("PUT /config/orders-value", &json!({ "alias": "secret-value" }));
    assert_eq!(aliased["error_code"], 40301);
    let own_acls = std::mem::replace(&mut it.acls, Acls(None));
    it.send("PUT /config/orders-value", &json!({ "alias": "secret-value" }));
    it.acls = own_acls;
    assert_eq!(it.error("GET /subjects/orders-value/versions/1"), 40301);
    it.send("PUT /mode/orders-key", &json!({ "mode": "IMPORT" }));
    assert_eq!(
        it.register("orders-key", &json!({ "schema": "\"int\"", "id": i32::MAX })),
        40301
    );
    let batch = json!([{ "method": "DELETE", "target": "/subjects/secret-value", "body": "" }]);
    assert_eq!(it.send("POST /millrace/batch", &batch)["error_code"], 40301);
}

#[test]
fn skipping_the_compatibility_check_needs_the_permission_to_set_the_level() {
    let mut it = Fixture::default();
    it.register("orders-value", &record("a"));
    let line = "POST /subjects/orders-value/versions?skipCompatibility=true";

    it.acls = Acls(Some(vec![(Operation::Write, "orders")]));
    assert_eq!(it.send(line, &record("b"))["error_code"], 40301);
    assert_eq!(it.error("POST /millrace/skip-ids"), 40301);
    assert_eq!(it.error("DELETE /contexts/.eu"), 40301);

    it.acls = Acls(Some(vec![
        (Operation::Write, "orders"),
        (Operation::AlterConfigs, "orders"),
    ]));
    assert_eq!(it.send(line, &record("b"))["id"], 2);
}
