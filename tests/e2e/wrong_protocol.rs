//! Commands whose `security.protocol` does not match the listener fail, and name the cause.

use tests::fixtures::session::{RunningCommand, brokers, run};
use tests::fixtures::users;

#[test]
fn missing_sasl_is_not_taken_for_an_empty_cluster() {
    let cluster = users::builder(1).start().unwrap();
    let address = &users::addresses(&cluster)[0];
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
        (&tls, users::properties("ann", users::PASSWORD), "SASL_SSL"),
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
