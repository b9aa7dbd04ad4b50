//! Producing records with the schema of a subject, and searching them by their numbers.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::console::{Console, HttpSession, hidden_field};
use harness::session::run;
use harness::{queries, wait};
use serde_json::json;

use crate::schema_registry::fixture::{RegistryCluster, TIMEOUT};

/// A console whose topic `orders` has the Avro schema with the ID 1, a record with the field `id`.
struct Orders {
    session: HttpSession,
    _console: Console,
    registry: RegistryCluster,
}

impl Orders {
    fn start() -> Self {
        let registry = RegistryCluster::with_brokers(1).unwrap();
        registry
            .connect(broker(1))
            .unwrap()
            .register("orders-value", "Order")
            .unwrap();
        registry.millrace("topic create orders --partitions 1").unwrap();
        let console = Console::start(&registry.cluster.bootstrap(), &[]).unwrap();
        let session = console.session().unwrap();
        session.wait_for("/topics", "orders").unwrap();
        Self {
            session,
            _console: console,
            registry,
        }
    }

    fn register(&self, subject: &str, schema_type: &str, schema: &str) {
        let body = json!({"schemaType": schema_type, "schema": schema});
        let mut connection = self.registry.connect(broker(1)).unwrap();
        connection
            .call(&format!("POST /subjects/{subject}/versions"), &body)
            .unwrap();
    }

    fn dry_run(&self, form: &str) -> String {
        self.session
            .post("/change/record", &format!("topic=orders&{form}"))
            .unwrap()
            .into_body()
    }

    fn confirm(&self, dry_run: &str) {
        let preview = hidden_field(dry_run, "preview").expect(dry_run);
        let result = self
            .session
            .post("/confirm", &format!("preview={preview}"))
            .unwrap();
        assert!(result.body().contains("wrote 1"), "{result:?}");
    }

    fn written(&self) -> String {
        run(
            &self.registry.cluster,
            "consume orders --until end --format %k=%v;",
        )
        .success()
    }
}

#[test]
fn a_confirmation_writes_the_bytes_of_its_dry_run_whatever_the_subject_has_by_then() {
    let orders = Orders::start();

    let dry_run = orders.dry_run(r#"value={"id":42}"#);
    orders.registry.millrace("schema delete orders-value").unwrap();
    orders
        .registry
        .millrace("schema delete orders-value --permanent")
        .unwrap();
    orders.register("orders-value", "JSON", "{}");
    orders.confirm(&dry_run);

    assert_eq!(orders.written(), "=\0\0\0\0\x01\x54;");
    assert!(
        dry_run.contains("version 1 of the subject orders-value, which is the AVRO schema with the ID 1")
            && dry_run.contains("--encode --subject orders-value --schema-version 1"),
        "{dry_run}"
    );
}

#[test]
fn a_record_that_does_not_fit_its_schema_cannot_be_confirmed() {
    let orders = Orders::start();
    orders.register("small", "JSON", r#"{"maximum":9007199254740992}"#);
    orders.register(":.a:orders-key", "JSON", "{}");
    orders.register(":.b:orders-key", "JSON", "{}");

    for (form, reason) in [
        ("value=text", "does not match schema 1"),
        (r#"value={"id":"x"}"#, "does not match schema 1"),
        ("value=9007199254740993&subject=small", "but got 9007199254740993"),
        ("value=1&subject=<b>", "not found"),
        ("value=1&subject=small&format=text", "has no subject"),
        (r#"value={"id":1}&message=Order"#, "only a Protobuf schema"),
        (r#"value={"id":1}&key=1"#, ":.a:orders-key, :.b:orders-key"),
    ] {
        let html = orders.dry_run(form);
        assert!(
            html.contains(reason) && !html.contains("/confirm") && !html.contains("<b>"),
            "{form}: {html}"
        );
    }
}

#[test]
fn another_subject_a_message_or_plain_text_can_be_chosen() {
    let orders = Orders::start();
    orders.register(
        "events",
        "PROTOBUF",
        "syntax = 'proto3'; message A {} message B { int32 n = 1; }",
    );

    orders.confirm(&orders.dry_run(r#"value={"n":7}&subject=events&message=B"#));
    let plain = orders.dry_run("value=text&format=text");
    orders.confirm(&plain);

    assert_eq!(orders.written(), "=\0\0\0\0\x02\x02\x02\x08\x07;=text;");
    assert!(
        plain.contains("the topic has a schema in the subject orders-value"),
        "{plain}"
    );
}

#[test]
fn a_tombstone_has_an_encoded_key_unless_it_is_for_a_record_with_a_plain_one() {
    let orders = Orders::start();
    orders.register("orders-key", "AVRO", "\"long\"");
    orders
        .registry
        .millrace("produce orders --key 42 --value old")
        .unwrap();
    let page = orders
        .session
        .wait_for("/records?topic=orders", "Write a tombstone")
        .unwrap();
    let link = page
        .split_once("/change/record?topic=orders&#38;partition")
        .unwrap()
        .1;
    let linked_form = format!(
        "partition{}",
        link.split_once('"').unwrap().0.replace("&#38;", "&")
    );

    let dry_run = orders.dry_run("kind=tombstone&key=42");
    assert!(
        dry_run.contains("only the records whose key has this schema ID"),
        "{dry_run}"
    );
    orders.confirm(&dry_run);
    orders.confirm(&orders.dry_run(&linked_form));

    assert_eq!(orders.written(), "42=old;\0\0\0\0\x02\x54=;42=;");
    let lines = orders
        .registry
        .millrace("consume orders --until end --json")
        .unwrap();
    assert_eq!(
        lines.matches(r#""topic":"orders","value":null"#).count(),
        2,
        "{lines}"
    );
}

#[test]
fn plain_text_must_be_chosen_while_the_registry_cannot_be_read() {
    let mut registry = RegistryCluster::with_brokers(2).unwrap();
    registry
        .millrace("topic create _schemas --partitions 1 --replication-factor 1")
        .unwrap();
    registry
        .millrace("topic create notes --partitions 2 --replication-factor 1")
        .unwrap();
    let leader = wait::until("_schemas has a leader", TIMEOUT, || registry.leader()).unwrap();
    registry
        .connect(leader)
        .unwrap()
        .register("orders-value", "Order")
        .unwrap();
    let other = if leader == broker(1) { broker(2) } else { broker(1) };
    let survivor = registry.cluster.address(other).unwrap();
    let is_available =
        |partition: &i32| queries::leader_address(&survivor, "notes", *partition).unwrap() == survivor;
    let partition = (0..2).find(is_available).unwrap();
    registry.cluster.kill(leader).unwrap();
    let console = Console::start(&survivor, &[]).unwrap();
    let session = console.session().unwrap();
    let post = |form: &str| {
        let form = format!("topic=notes&partition={partition}&{form}");
        session.post("/change/record", &form).unwrap().into_body()
    };

    let unchosen = post("value=text");
    let chosen = post("value=text&format=text");

    assert!(
        unchosen.contains("choose plain text") && !unchosen.contains("/confirm"),
        "{unchosen}"
    );
    assert!(
        chosen.contains("does not say whether") && chosen.contains("/confirm"),
        "{chosen}"
    );
}

#[test]
fn a_number_is_shown_found_copied_and_exported_with_all_its_digits() {
    let orders = Orders::start();
    orders.register("any", "JSON", "{}");
    let value = r#"{"n":1234567890.123456789012}"#;
    orders.confirm(&orders.dry_run(&format!("subject=any&value={value}")));
    orders.confirm(&orders.dry_run(r#"subject=any&value={"n":1234567890.123456789013}"#));
    let search = "topic=orders&field=n%3D1234567890.123456789012";
    let export = |options| {
        orders
            .session
            .get(&format!("/records/export?{search}&{options}"))
            .unwrap()
            .into_body()
    };

    let page = orders
        .session
        .wait_for(&format!("/records?{search}"), "record-0-0")
        .unwrap();

    assert!(
        page.contains(": 1234567890.123456789012\n") && !page.contains("record-0-1"),
        "{page}"
    );
    assert_eq!(export("format=text&partition=0&offset=0"), value);
    assert!(export("format=csv").contains(":1234567890.123456789012}"));
    assert!(export("format=json").contains(":1234567890.123456789012}"));
}
