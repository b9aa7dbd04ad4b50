//! Kafka's protocol on controller listeners (KIP-919). No broker runs in these tests.
#![cfg(feature = "ci")]

use harness::certificates::CertificateAuthority;
use harness::cluster::{Cluster, ClusterBuilder, controller};
use harness::raw::Connection;
use harness::raw::admin::ConfigOp;
use harness::tools::kafka;
use harness::{TIMEOUT, binaries, clients, needs, quorum, wait};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

fn start(builder: ClusterBuilder) -> Cluster {
    let mut cluster = builder.brokers(0).prepare().unwrap();
    for id in cluster.controllers() {
        cluster.start(id).unwrap();
    }
    cluster
}

/// Runs `millrace` or one of Kafka's tools against `address`. Returns its output, as an error if it fails.
fn run(address: &str, properties: &str, line: &str) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), properties).unwrap();
    let connection = [
        "--bootstrap-controller",
        address,
        "--command-config",
        file.path().to_str().unwrap(),
    ];
    let (program, arguments) = line.split_once(' ').unwrap();
    let output = match program {
        "millrace" => std::process::Command::new(binaries::binary(program).unwrap())
            .args(arguments.split(' '))
            .args(connection)
            .output(),
        _ => kafka::tool(program)
            .unwrap()
            .args(connection)
            .args(arguments.split(' '))
            .output(),
    }
    .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() {
        Ok(text)
    } else {
        Err(text)
    }
}

/// Waits until the first controller serves `admin`, and returns its address.
fn wait_until_active(cluster: &Cluster, admin: &str) -> String {
    let address = cluster.address(controller(1)).unwrap();
    wait::until("an active controller", TIMEOUT, || {
        run(&address, admin, "millrace features upgrade --dry-run")
            .map(Some)
            .map_err(anyhow::Error::msg)
    })
    .unwrap();
    address
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{text}");
}

fn with_sasl() -> ClusterBuilder {
    Cluster::builder()
        .controllers(1)
        .set("listener.security.protocol.map", "CONTROLLER:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.controller.protocol", "PLAIN")
        .set("super.users", "User:admin")
        .set(
            "listener.name.controller.plain.sasl.jaas.config",
            format!("{PLAIN} username=admin password=oak user_admin=oak user_shop=elm;"),
        )
}

fn sasl_user(name: &str, password: &str) -> String {
    format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} username={name} password={password};"
    )
}

/// Checks that `client` can change nothing until an ACL for `principal` allows it, and never counts as a node.
fn assert_acls_apply(cluster: &Cluster, admin: &str, client: &str, principal: &str) {
    let address = wait_until_active(cluster, admin);
    let downgrade = "millrace features downgrade --feature transaction.version=1";
    assert_contains(
        &run(&address, client, downgrade).unwrap_err(),
        "requires Alter permission",
    );
    run(
        &address,
        admin,
        &format!("kafka-acls --add --allow-principal {principal} --operation Alter --cluster"),
    )
    .unwrap();
    assert_contains(&run(&address, client, downgrade).unwrap(), "went from 2 to 1");
    let alter =
        "kafka-configs --entity-type brokers --entity-default --alter --add-config log.retention.ms=1";
    assert_contains(
        &run(&address, client, alter).unwrap_err(),
        "ClusterAuthorizationException",
    );
    let rejection = run(&address, client, "millrace metadata show /topics").unwrap_err();
    assert_contains(&rejection, "is not authorized as a node");
    assert!(!rejection.contains("restore"), "{rejection}");
}

#[test]
fn tools_find_the_active_controller_through_a_standby() {
    needs!(Java);
    const BROKER_RESOURCE: i8 = 4;
    const NOT_CONTROLLER: i16 = 41;
    let cluster = start(Cluster::builder().controllers(3));
    let active = quorum::active(&cluster).unwrap();
    let standby = cluster
        .controllers()
        .into_iter()
        .find(|id| *id != active)
        .unwrap();
    let address = cluster.address(standby).unwrap();

    let change = [("log.retention.ms", ConfigOp::Set("1"))];
    assert_eq!(
        Connection::open(&address)
            .unwrap()
            .alter_config(BROKER_RESOURCE, "", &change)
            .unwrap(),
        NOT_CONTROLLER
    );
    run(
        &address,
        "",
        "kafka-features downgrade --feature transaction.version=1",
    )
    .unwrap();
    assert_contains(
        &run(&address, "", "millrace features upgrade").unwrap(),
        "transaction.version went from 1 to 2",
    );
    let replicas = run(&address, "", "kafka-metadata-quorum describe --replication").unwrap();
    assert_eq!(replicas.matches("Follower").count(), 2, "{replicas}");
    let mistaken = clients::millrace(&address, "topic list").unwrap_err();
    assert_contains(&format!("{mistaken:#}"), "is a controller");
}

#[test]
fn acls_apply_to_sasl_users() {
    needs!(Java);
    let cluster = start(with_sasl().authorizer());
    assert_acls_apply(
        &cluster,
        &sasl_user("admin", "oak"),
        &sasl_user("shop", "elm"),
        "User:shop",
    );
}

#[test]
fn acls_apply_to_client_certificates() {
    needs!(Java);
    let ca = CertificateAuthority::new("CA").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let store = |kind: &str, name: &str, pem: &str| {
        let file = dir.path().join(name);
        std::fs::write(&file, pem).unwrap();
        format!("ssl.{kind}.type=PEM\nssl.{kind}.location={}\n", file.display())
    };
    let trust = store("truststore", "ca", &ca.certificate);
    let [node, shop] = ["node", "shop"]
        .map(|name| store("keystore", name, &ca.issue(name, &["127.0.0.1"]).unwrap()) + &trust);
    let builder = Cluster::builder()
        .controllers(1)
        .set("listener.security.protocol.map", "CONTROLLER:SSL")
        .authorizer()
        .set("super.users", "User:CN=node");
    let settings = node.lines().filter_map(|line| line.split_once('='));
    let cluster = start(settings.fold(builder, |builder, (key, value)| builder.set(key, value)));
    let [node, shop] = [node, shop].map(|stores| stores + "security.protocol=SSL");
    assert_acls_apply(&cluster, &node, &shop, "User:CN=shop");
}

#[test]
fn without_an_authorizer_only_super_users_are_admitted() {
    needs!(Java);
    let cluster = start(with_sasl());
    let address = wait_until_active(&cluster, &sasl_user("admin", "oak"));
    let describe = |properties: &str| run(&address, properties, "millrace features describe").unwrap_err();
    assert_contains(
        &describe(&sasl_user("shop", "elm")),
        "User:shop is not in super.users",
    );
    assert_contains(&describe(&sasl_user("admin", "elm")), "authentication with");
    assert_contains(&describe(""), "did not respond to DescribeCluster");
}

#[test]
fn oversized_and_idle_connections_are_closed() {
    needs!(Java);
    use std::io::{Read as _, Write as _};
    let cluster = start(
        Cluster::builder()
            .controllers(1)
            .set("connections.max.idle.ms", 2_000),
    );
    let address = wait_until_active(&cluster, "");
    for frame_start in [[0, 255, 255, 255, 0], [0, 0, 0, 20, 0]] {
        let mut stream = std::net::TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(&frame_start).unwrap();
        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    }
    cluster.wait_for_log(controller(1), "exceeds the limit").unwrap();
}
