//! A source with SASL over TLS and ACLs, its secrets, and the permission to create a mirror.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::client_config::SaslCredentials;
use harness::cluster::{Cluster, broker, controller};
use harness::session::run;

use super::comparison::assert_same;
use super::fixture::{PASSWORD, builder, catch_up, commit, committed, secured, start_source};

/// Writes a client.properties file for the user `mirror`, and returns the address and the path.
fn client_file(cluster: &Cluster, password: &str) -> (String, String) {
    let [_, config] = cluster.sasl_configs(&SaslCredentials::Password {
        mechanism: "PLAIN",
        user: "mirror".to_owned(),
        password: password.to_owned(),
    });
    let path = cluster.dir().join("client.properties");
    std::fs::write(&path, config.properties()).unwrap();
    (config.bootstrap, path.display().to_string())
}

#[test]
fn a_mirror_needs_only_read_and_describe_copies_acls_and_keeps_its_secrets() {
    let (source, mut standby) = (
        start_source(secured(builder(1))),
        secured(builder(1)).start().unwrap(),
    );
    let create = |password| {
        let (address, file) = client_file(&source, password);
        format!("mirror create m --topic orders --acls --source {address} --source-config {file}")
    };
    for acl in [
        "User:mirror --topic orders --to read,describe-configs",
        "User:mirror --group * --to describe",
        "User:mirror --cluster --to describe",
        "User:alice --topic orders --to write",
        "User:bob --topic other --to write",
    ] {
        run(&source, &format!("acl add --allow {acl}")).success();
    }
    commit(&source, "billing", 6);
    let (address, file) = client_file(&standby, PASSWORD);
    let as_user = format!(
        "{} --bootstrap {address} --command-config {file}",
        create(PASSWORD)
    );
    run(&standby, &as_user).expect_exit(1, "Alter");
    run(&standby, &create("wrong")).expect_exit(1, "uthentication");

    run(&standby, &create(PASSWORD)).success();
    standby.restart(broker(1)).unwrap();
    standby.wait_until_serving().unwrap();
    catch_up(&standby);

    assert_same(&source, &standby, "orders", 10);
    assert_eq!(committed(&standby, "billing").0, 6);
    let acls = run(&standby, "acl list").success();
    assert!(
        acls.contains("User:alice") && !acls.contains("User:bob") && !acls.contains("kafka-cluster"),
        "{acls}"
    );
    run(&source, "acl remove --allow User:alice --topic orders --to write").success();
    catch_up(&standby);
    assert!(!run(&standby, "acl list").success().contains("User:alice"));

    let commands = ["mirror status --json", "metadata log --json", "metadata show"];
    let node = standby
        .tls_config()
        .with_keystore(&standby.dir().join("keystore.pem"));
    std::fs::write(&file, node.properties()).unwrap();
    let as_node = format!("--bootstrap {} --command-config {file}", node.bootstrap);
    let outputs = commands.map(|line| run(&standby, &format!("{line} {as_node}")).success());
    let logs = [broker(1), controller(1)].map(|id| standby.log(id).unwrap());
    assert!(
        outputs
            .iter()
            .all(|output| output.contains("bootstrap") || output.contains("source")),
        "{outputs:?}"
    );
    assert!(
        outputs
            .iter()
            .chain(&logs)
            .all(|output| !output.contains(PASSWORD))
    );
}
