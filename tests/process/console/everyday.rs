//! The pages that answer a developer's questions: traffic, hot keys, rebalances and schemas.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::console::Console;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::run_with_input;
use harness::tools::browser::Browser;
use harness::{needs, queries};

use super::changes::confirm_in_browser;
use super::fixture::{commit, small_cluster, unreplicated};
use crate::schema_registry::fixture::RegistryCluster;

#[test]
fn a_topic_leads_to_its_clients_its_hot_key_and_that_key_s_records() {
    needs!(Chromium);
    let cluster = small_cluster();
    let input = "hot=1\nhotter=2\nhot=3\n";
    run_with_input(&cluster, "produce orders --partition 1 --key-separator =", input).success();
    let mut shop = Connection::open(&cluster.bootstrap())
        .unwrap()
        .with_client_id("<b>shop");
    shop.produce("orders", 0, 1, &Batch::new(&[b""]).bytes()).unwrap();
    commit(&cluster, "billing", 0);
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();
    browser.visit("/topic?name=orders").unwrap();
    browser.wait_for("#groups", "billing").unwrap();

    browser.follow("5 min").unwrap();
    browser.wait_for(".ranges [aria-current]", "5 min").unwrap();
    browser.follow("Traffic").unwrap();
    browser
        .wait_for("#producers", "<b>shop User:ANONYMOUS 127.0.0.1")
        .unwrap();
    browser.wait_for("#partitions", "Partition 1 has").unwrap();
    browser.follow("Most frequent keys").unwrap();
    browser
        .wait_for("#keys tbody", "hot 1 2 50.0 % hotter 1 1")
        .unwrap();
    browser.follow("hot").unwrap();
    browser.wait_for("#records h2", "2 records").unwrap();
    browser.submit(&[("until", "2")], "Show").unwrap();
    browser.wait_for("#records h2", "1 record").unwrap();

    browser.use_narrow_screen().unwrap();
    for (path, column) in [
        ("/topics", "Size"),
        ("/topics", "Largest lag"),
        ("/groups", "Lag"),
        ("/topic/traffic?name=orders", "Errors"),
    ] {
        browser.visit(path).unwrap();
        browser.wait_for("main", column).unwrap();
        let heading =
            format!("[...document.querySelectorAll('th')].find(it => it.textContent == '{column}')");
        let right = browser
            .evaluate(&format!("{heading}.getBoundingClientRect().right / innerWidth"))
            .unwrap();
        assert!(
            right.as_f64().is_some_and(|right| 0.0 < right && right <= 1.0),
            "{path}: {column} ends at {right}"
        );
    }
    assert_eq!(browser.script_errors().unwrap(), Vec::<String>::new());
}

#[test]
fn the_overview_leads_to_the_events_of_a_group_with_a_problem() {
    needs!(Chromium);
    // The first member sends no further heartbeat. After its session, the second would count as its successor.
    let builder = unreplicated(Cluster::builder().brokers(1))
        .set("group.consumer.session.timeout.ms", 3_600_000)
        .set("group.consumer.max.session.timeout.ms", 3_600_000);
    let cluster = builder.start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 1)).unwrap();
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "twins")
        .unwrap()
        .with_client_id("worker");
    for id in ["first", "second"] {
        let mut member = ConsumerMember::new("twins", id, &["orders"]).with_instance_id("pod-0");
        member.try_heartbeat(&mut coordinator).unwrap();
    }
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    browser.wait_for("#verdict", "Some groups have problems").unwrap();
    browser.follow("Groups").unwrap();
    browser.wait_for("#groups", "duplicate instance ID").unwrap();
    browser.follow("twins").unwrap();
    browser
        .wait_for("#why", "two clients with the group.instance.id pod-0")
        .unwrap();
    browser.follow("Joins and rebalances").unwrap();
    let events = browser
        .wait_for("#events", "duplicate instance pod-0 at 127.0.0.1")
        .unwrap();
    assert!(events.contains("joined pod-0 at 127.0.0.1"), "{events}");
}

#[test]
fn a_schema_is_checked_field_by_field_and_then_registered() {
    needs!(Chromium);
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let schema = |kind: &str| {
        let fields = format!(r#"{{"name":"id","type":"{kind}"}},{{"name":"total","type":"{kind}"}}"#);
        format!(r#"{{"type":"record","name":"Order","fields":[{fields}]}}"#)
    };
    registry
        .millrace(&format!(
            "schema register orders-value --schema {}",
            schema("int")
        ))
        .unwrap();
    let console = Console::start(&registry.cluster.bootstrap(), &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();
    browser.visit("/subject?name=orders-value").unwrap();
    browser.follow("Check or register a schema").unwrap();

    browser
        .submit(&[("schema", &schema("string"))], "Show the dry run")
        .unwrap();
    let reasons = browser.wait_for(".notice", "not compatible").unwrap();
    assert!(
        reasons.contains("at /id,") && reasons.contains("at /total,"),
        "{reasons}"
    );
    browser
        .submit(&[("schema", &schema("long"))], "Show the dry run")
        .unwrap();
    browser
        .wait_for("#dry-run", "would register version 2 of orders-value")
        .unwrap();
    assert!(
        !registry
            .millrace("schema describe orders-value")
            .unwrap()
            .contains("long")
    );
    confirm_in_browser(&browser, "Open the subject");
    browser.wait_for("#schema", "long").unwrap();
}
