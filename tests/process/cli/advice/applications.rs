//! Applications that fail, through their own fault or the cluster's.
#![cfg(feature = "ci")]

use anyhow::{Context as _, Result, ensure};
use harness::clients::millrace_command;
use harness::cluster::broker;
use harness::findings::Views;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::raw::{Batch, Connection};
use harness::session::{brokers, run};
use harness::{TIMEOUT, queries, wait};
use serde_json::json;

use super::fixture::{check_ledger, wait_for_metric, write_ledger};
use crate::authentication::fixture as sasl;

const PRODUCE: i16 = 0;

#[test]
fn a_rejected_application_is_named_while_another_succeeds() -> Result<()> {
    let cluster = brokers(1).start()?;
    write_ledger(&cluster, &[1]);
    run(&cluster, "topic create orders --config max.message.bytes=100").success();
    let views = Views::open(&cluster)?;
    let mut shop =
        Connection::open(&cluster.bootstrap())?.with_client_id("shop `millrace topic delete ledger`");
    let mut billing = Connection::open(&cluster.bootstrap())?.with_client_id("billing");

    let finding = views.agree_while("application-failing", || {
        shop.produce("orders", 0, 1, &Batch::new(&[&[0; 200]]).bytes())?;
        billing
            .produce("orders", 0, 1, &Batch::new(&[b"small"]).bytes())
            .map(drop)
    })?;

    let subject = &finding.0["subject"];
    assert_eq!(subject["topics"], json!({ "orders": [] }));
    assert_eq!(subject["application"]["principal"], "User:ANONYMOUS");
    assert!(
        subject["application"]["error"]
            .as_str()
            .is_some_and(|error| error.contains("MESSAGE_TOO_LARGE"))
    );
    assert!(
        finding.summary().contains("shop") && !finding.summary().contains('`'),
        "{finding:?}"
    );
    assert!(finding.0["since"].is_string());
    run(&cluster, "status --check").success();
    wait_for_metric(&cluster, broker(1), "application-failing", "application")?;
    views.cleared(&["application-failing"])?;
    check_ledger(&cluster)
}

#[test]
fn a_denied_topic_is_named_only_to_those_who_may_describe_it() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    run(&cluster, "topic create salaries").success();
    run(&cluster, "acl create --allow User:bob --to describe --cluster").success();
    let bob = cluster.dir().join("bob.properties");
    std::fs::write(&bob, sasl::properties("bob", sasl::PASSWORD))?;
    let address = &sasl::addresses(&cluster)[0];
    let mut ann = sasl::connect(&cluster, "ann").with_client_id("payroll");
    let mut status_of = |bootstrap: &str, line: &str| {
        wait::until("the application", TIMEOUT, || {
            ann.produce("salaries", 0, 1, &Batch::new(&[b"x"]).bytes())?;
            let text = String::from_utf8(millrace_command(bootstrap, line)?.output()?.stdout)?;
            ensure!(text.contains("payroll") && text.contains("User:ann"), "{text}");
            Ok(text)
        })
    };

    let text = status_of(&cluster.bootstrap(), "status")?;
    assert!(text.contains("for the topic salaries"), "{text}");
    let (_, advice) = text.split_once("next: `millrace ").context("a command")?;
    let explain = format!(
        "{} -b {}",
        advice.split('`').next().unwrap_or_default(),
        cluster.bootstrap()
    );
    let explained = String::from_utf8(millrace_command(&cluster.bootstrap(), &explain)?.output()?.stdout)?;
    let remedy = format!(
        "millrace acl create --allow User:ann --to write --topic salaries --bootstrap {}",
        cluster.bootstrap()
    );
    assert!(explained.contains(&remedy), "{explained}");
    assert!(!status_of(address, &format!("status --json -F {}", bob.display()))?.contains("salaries"));
    Ok(())
}

#[test]
fn a_wrong_password_is_named_with_its_user() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    let address = &sasl::addresses(&cluster)[0];
    wait::until("the application", TIMEOUT, || {
        ensure!(sasl::authenticate(address, &sasl::properties("ann", "wrong")).is_err());
        sasl::connect(&cluster, "bob").metadata(Some(&[]))?;
        ensure!(
            run(&cluster, "status --check")
                .success()
                .contains("(User:ann) keeps failing to authenticate")
        );
        Ok(())
    })
}

/// The client sees only a closed connection.
#[test]
fn a_client_that_is_too_old_is_named_in_every_view_and_in_the_log() -> Result<()> {
    let cluster = brokers(1).start()?;
    let views = Views::open(&cluster)?;

    let finding = views.agree_while("client-too-old", || {
        Connection::open(&cluster.bootstrap())?
            .with_client_id("old-shipper")
            .request(PRODUCE, 2, &[])
            .map(drop)
    })?;

    assert!(
        finding
            .summary()
            .starts_with("every Produce request of the application old-shipper"),
        "{finding:?}"
    );
    cluster.wait_for_log(broker(1), "old-shipper")?;
    views.cleared(&["client-too-old"])
}

#[test]
fn a_full_listener_takes_connections_again_after_the_advised_command() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    let views = Views::open(&cluster)?;
    let _leaked = sasl::connect(&cluster, "ann");
    run(
        &cluster,
        "config set broker:1 listener.name.sasl_plaintext.max.connections=1",
    )
    .success();
    let address = &sasl::addresses(&cluster)[0];
    let connect = || {
        sasl::authenticate(address, &sasl::properties("ann", sasl::PASSWORD))?
            .metadata(Some(&[]))
            .map(drop)
    };

    let mut step = views.agree_while("listener-failing", connect)?.step(0);

    step.command = step.command.map(|command| command.replace("=N", "=10"));
    views.follow(&step, "")?;
    views.cleared(&["listener-failing"])?;
    connect()
}

#[test]
fn an_open_transaction_is_named_until_its_producer_commits() -> Result<()> {
    let cluster = crate::console::fixture::unreplicated(brokers(1)).start()?;
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;
    let mut client = Connection::open(&cluster.bootstrap())?;
    let identity = wait::until("the producer ID", TIMEOUT, || {
        client.find_transaction_coordinator("billing")?;
        let (code, identity) = client.init_txn_producer(&TxnIdentity::named("billing"), 600_000)?;
        ensure!(!code.is_error(), "{code}");
        Ok(identity)
    })?;
    client.add_partition(&identity, ("ledger", 0))?;
    client.produce_txn(9, &identity, ("ledger", 0), (0, &["undecided"]))?;

    let finding = views.agree_on("transaction-blocking")?;

    run(&cluster, "status --check").success();
    assert!(views.follow(&finding.step(0), "")?.contains("billing"));
    client.end_txn(3, &identity, TxnResult::Commit)?;
    views.cleared(&["transaction-blocking"])
}

/// `explain` once called this partition healthy, and blamed the console's probes on advertised.listeners.
#[test]
fn a_hanging_transaction_is_the_only_finding_and_ends_with_its_command() -> Result<()> {
    let cluster = brokers(3)
        .set("transaction.partition.verification.enable", false)
        .start()?;
    write_ledger(&cluster, &[1]);
    let mut client = Connection::open(&cluster.address(broker(1))?)?;
    wait::until("the transaction state topic", TIMEOUT, || {
        let request = wire::messages::FindCoordinatorRequest {
            key: "billing".to_owned(),
            key_type: 1,
            ..Default::default()
        };
        ensure!(!client.call(2, &request)?.error_code.is_error());
        Ok(())
    })?;
    let (producer_id, epoch) = queries::producer_id(&cluster.address(broker(1))?)?;
    let identity = TxnIdentity {
        transactional_id: "lost".to_owned(),
        producer_id,
        epoch,
    };
    client.produce_txn(8, &identity, ("ledger", 0), (0, &["never committed"]))?;
    let views = Views::open(&cluster)?;

    let finding = views.agree_on("transaction-hanging")?;

    // The probes must fail for longer than an application may before it is named.
    let started = std::time::Instant::now();
    while started.elapsed().as_secs() < 8 {
        let text = run(&cluster, "explain partition ledger-0").success();
        assert!(text.starts_with("ledger-0 has 1 problem"), "{text}");
    }
    let status = run(&cluster, "status").success();
    assert!(!status.contains("application-failing"), "{status}");
    views.follow(&finding.step(0), "")?;
    views.cleared(&["transaction-hanging"])?;
    let read = run(
        &cluster,
        "consume ledger --from-beginning --exit-at-end --isolation-level read_committed",
    )
    .success();
    assert_eq!(read, harness::session::numbers(0..10));
    Ok(())
}
