//! `status` and `explain` name the failures that belong to a listener, and blame the cluster only for its own.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::{Batch, Connection};
use harness::session::{self, brokers};
use harness::{TIMEOUT, wait};
use wire::messages::ApiVersionsRequest;

use super::fixture;
use crate::authentication;
use crate::monitoring::cluster_metrics;
use crate::restarts::roll_under_load::expect_output;

/// Repeats an attempt, as a client does, until `status --check` exits with `code` and prints `text`.
fn fail_until(
    cluster: &Cluster,
    code: i32,
    text: &str,
    mut attempt: impl FnMut() -> Result<()>,
) -> Result<()> {
    wait::until(text, TIMEOUT, || {
        // The attempt is meant to fail.
        let _ = attempt();
        expect_output(cluster, "status --check", code, text)
    })
}

#[test]
fn topics_that_cannot_be_created_are_named_until_a_broker_joins() -> Result<()> {
    let mut cluster = brokers(2)
        .set("offsets.topic.replication.factor", 2)
        .set("default.replication.factor", 2)
        .set("auto.create.topics.enable", true)
        .prepare()?;
    for id in cluster.controllers().into_iter().chain([broker(1)]) {
        cluster.start(id)?;
    }
    let address = cluster.address(broker(1))?;
    let mut client = wait::until("the broker", TIMEOUT, || Connection::open(&address))?;
    let mut attempt = || {
        client.auto_create_topic("orders")?;
        client.find_coordinator("billing").map(drop)
    };

    fail_until(&cluster, 1, "offsets.topic.replication.factor", &mut attempt)?;
    fail_until(&cluster, 1, "default.replication.factor", &mut attempt)?;
    wait::until("the explanation", TIMEOUT, || {
        let _ = attempt();
        expect_output(&cluster, "explain", 0, "__consumer_offsets cannot be created")
    })?;
    let scraped = cluster_metrics::scrape_all(&cluster, &[broker(1)])?;
    assert!(cluster_metrics::sum(&scraped, "millrace_broker_outages") >= 1.0);

    cluster.start(broker(2))?;
    fail_until(&cluster, 0, "brokers: 2", &mut attempt)
}

#[test]
fn a_full_listener_is_named_until_its_limit_is_raised() -> Result<()> {
    let cluster = authentication::fixture::builder(1).start()?;
    let set_limit = |limit: u32| {
        let line = format!("config set broker:1 listener.name.sasl_plaintext.max.connections={limit}");
        millrace(&cluster.bootstrap(), &line)
    };
    let _leaked = authentication::fixture::connect(&cluster, "ann");
    set_limit(1)?;
    let address = &authentication::fixture::addresses(&cluster)[0];

    fail_until(&cluster, 1, "sasl_plaintext.max.connections is 1", || {
        let mut client = authentication::fixture::authenticate(
            address,
            &authentication::fixture::properties("ann", authentication::fixture::PASSWORD),
        )?;
        client.find_coordinator("billing").map(drop)
    })?;

    set_limit(10)?;
    fixture::wait_for(&cluster, "status --check", 0, &[]);
    Ok(())
}

#[test]
fn a_full_broker_still_serves_the_operator() -> Result<()> {
    let cluster = brokers(1).start()?;
    let address = cluster.bootstrap();
    let _leaked = [Connection::open(&address)?, Connection::open(&address)?];
    millrace(&address, "config set broker:1 max.connections=2")?;
    let attempt = || Connection::open(&address)?.auto_create_topic("t").map(drop);

    fail_until(&cluster, 1, "max.connections is 2", attempt)?;

    millrace(&address, "config set broker:1 max.connections=100")?;
    fail_until(&cluster, 0, "brokers: 1", attempt)
}

#[test]
fn a_client_id_hides_neither_an_application_nor_its_failures() -> Result<()> {
    let cluster = session::cluster_with_records(&[0]);
    millrace(&cluster.bootstrap(), "config set topic:t max.message.bytes=100")?;
    let mut client = Connection::open(&cluster.bootstrap())?.with_client_id("millrace-replica");
    client.call(0, &ApiVersionsRequest::default())?;
    let large = Batch::new(&[&[0; 200]]).bytes();

    fail_until(&cluster, 0, "MESSAGE_TOO_LARGE", || {
        client.produce("t", 0, 1, &large).map(drop)
    })?;
    expect_output(&cluster, "clients", 0, "millrace-replica")
}

#[test]
fn a_producer_that_asks_for_no_response_is_named_too() -> Result<()> {
    let cluster = session::cluster_with_records(&[0]);
    millrace(&cluster.bootstrap(), "config set topic:t max.message.bytes=100")?;
    let large = Batch::new(&[&[0; 200]]).bytes();

    fail_until(&cluster, 0, "MESSAGE_TOO_LARGE", || {
        let mut client = Connection::open(&cluster.bootstrap())?;
        client.produce("t", 0, 0, &large).map(drop)
    })
}

#[test]
fn a_client_that_always_fails_is_named_but_leaves_the_cluster_healthy() -> Result<()> {
    let cluster = session::cluster_with_records(&[0]);
    millrace(&cluster.bootstrap(), "config set topic:t max.message.bytes=100")?;
    let mut client = Connection::open(&cluster.bootstrap())?;
    let large = Batch::new(&[&[0; 200]]).bytes();

    fail_until(&cluster, 0, "MESSAGE_TOO_LARGE", || {
        client.produce("t", 0, 1, &large)?;
        // The writes that succeed must not hide it.
        client
            .produce("t", 0, 1, &Batch::new(&[b"small"]).bytes())
            .map(drop)
    })?;
    fixture::wait_for(
        &cluster,
        "explain topic t",
        0,
        &["all in sync\n", "max.message.bytes"],
    );

    wait::until("the end of the report", TIMEOUT, || {
        let status = millrace(&cluster.bootstrap(), "status")?;
        ensure!(!status.contains("MESSAGE_TOO_LARGE"), "{status}");
        Ok(())
    })
}
