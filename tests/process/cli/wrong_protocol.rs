//! Commands whose `security.protocol` does not match the listener fail, and name the cause.
#![cfg(feature = "ci")]

use harness::session::{RunningCommand, brokers, run};

use crate::authentication;

#[test]
fn missing_sasl_is_not_taken_for_an_empty_cluster() {
    let cluster = authentication::fixture::builder(1).start().unwrap();
    let address = &authentication::fixture::addresses(&cluster)[0];
    for line in [
        "topic list",
        "topic describe",
        "group list",
        "transaction list",
        "export",
    ] {
        RunningCommand::spawn(address, line)
            .finish()
            .expect_exit(1, "SASL");
    }
    run(
        &cluster,
        &format!("mirror create m --source {address} --topic orders"),
    )
    .expect_exit(1, "may require SASL");
}

#[test]
fn missing_or_needless_tls_is_named() {
    let cluster = brokers(1).tls().start().unwrap();
    let tls = cluster.listener_addresses("SSL");
    let file = cluster.dir().join("client.properties");
    let line = format!("topic list --command-config {}", file.display());
    for (address, properties, hint) in [
        (
            &tls,
            "security.protocol=PLAINTEXT".to_owned(),
            "security.protocol=SSL",
        ),
        (
            &tls,
            authentication::fixture::properties("ann", authentication::fixture::PASSWORD),
            "SASL_SSL",
        ),
        (
            &cluster.bootstrap(),
            cluster.tls_config().properties(),
            "security.protocol=PLAINTEXT",
        ),
    ] {
        std::fs::write(&file, properties).unwrap();
        RunningCommand::spawn(address, &line)
            .finish()
            .expect_exit(1, hint);
    }
}
