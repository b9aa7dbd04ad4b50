//! Controller startup failures: one clear line, exit code 2, and no change on disk.
#![cfg(feature = "ci")]

use std::process::Command;

use harness::cluster::{launch, node_log};
use harness::controllers::{Controllers, TEST_TIMEOUT, eventually, truncate};
use harness::process::Process;

/// Runs a controller that must fail to start, and returns its stderr.
fn startup_failure(command: &mut Command) -> String {
    let output_text = launch::startup_failure(command.env("RUST_LOG", "off")).unwrap();
    output_text.trim_end().to_owned()
}

#[test]
fn invalid_config_prints_one_line_and_creates_nothing() {
    let controllers = Controllers::configured(1);
    let cases = [
        ("no.such.key=1", "no.such.key: "),
        ("num.partitions=0", "num.partitions=0: "),
        (
            "broker.session.timeout.ms=soon",
            "broker.session.timeout.ms=soon: ",
        ),
        ("process.roles=broker", "process.roles=broker: "),
    ];
    for (set, begins) in cases {
        let output_text = startup_failure(controllers.command(0).args(["--set", set]));

        assert!(output_text.starts_with(begins), "{set}: {output_text}");
        assert_eq!(output_text.lines().count(), 1, "{output_text}");
        assert!(!controllers.data_dir(0).exists());
    }
}

#[test]
fn exposed_plaintext_listener_is_rejected_with_the_next_step() {
    let controllers = Controllers::configured(1);
    for host in ["0.0.0.0", "[::]", ""] {
        let listener = format!("listeners=CONTROLLER://{host}:0");
        let output_text = startup_failure(controllers.command(0).args(["--set", &listener]));

        assert!(
            output_text.starts_with(&format!(
                "{listener}: this plaintext listener is reachable from other machines"
            )),
            "{output_text}"
        );
        for key in [
            "ssl.keystore.location",
            "super.users",
            "controller.listener.trusted.network=true",
        ] {
            assert!(output_text.contains(key), "{key}: {output_text}");
        }
        assert_eq!(output_text.lines().count(), 1, "{output_text}");
    }
    assert!(!controllers.data_dir(0).exists());
}

/// A password sent in plaintext gives no protection against an eavesdropper.
#[test]
fn exposed_sasl_plaintext_listener_is_rejected() {
    let controllers = Controllers::configured(1);
    let set = [
        "listeners=CONTROLLER://0.0.0.0:0",
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.controller.protocol=PLAIN",
        "listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         username=\"node\" password=\"geheim\" user_node=\"geheim\";",
    ];
    let output_text = startup_failure(
        controllers
            .command(0)
            .args(set.iter().flat_map(|pair| ["--set", pair])),
    );
    assert!(
        output_text.contains("is reachable from other machines"),
        "{output_text}"
    );
    assert!(!output_text.contains("geheim"), "{output_text}");
}

#[tokio::test]
async fn exposed_plaintext_listener_is_allowed_on_a_trusted_network() {
    let mut controllers = Controllers::configured(1);
    let listener = format!("listeners=CONTROLLER://0.0.0.0:{}", controllers.ports[0]);
    controllers.set(&[&listener, "controller.listener.trusted.network=true"]);
    controllers.run(0);
    controllers.active().await;
}

#[test]
fn missing_keystore_is_reported_in_one_line() {
    let controllers = Controllers::configured(1);
    let nowhere = controllers.dir.path().join("nowhere.pem");
    let set = [
        "listener.security.protocol.map=CONTROLLER:SSL".to_owned(),
        "ssl.keystore.type=PEM".to_owned(),
        format!("ssl.keystore.location={}", nowhere.display()),
    ];
    let set = set.iter().flat_map(|pair| ["--set", pair]);
    let output_text = startup_failure(controllers.command(0).args(set));

    assert!(
        output_text.contains("ssl.keystore.location") && output_text.contains("nowhere.pem"),
        "{output_text}"
    );
    assert_eq!(output_text.lines().count(), 1, "{output_text}");
    assert!(!controllers.data_dir(0).exists());
}

#[test]
fn port_in_use_is_reported_with_its_config_key() {
    let controllers = Controllers::configured(1);
    let _taken = std::net::TcpListener::bind(("127.0.0.1", controllers.ports[0])).unwrap();
    let output_text = startup_failure(&mut controllers.command(0));

    assert!(
        output_text.starts_with(&format!(
            "listeners=CONTROLLER://127.0.0.1:{}: ",
            controllers.ports[0]
        )),
        "{output_text}"
    );
    assert!(
        output_text.contains("another process listens there: stop it"),
        "{output_text}"
    );
    assert!(!controllers.data_dir(0).exists());
}

#[tokio::test]
async fn second_process_with_a_running_controllers_id_is_rejected() {
    let controllers = Controllers::start(1);
    controllers.active().await;
    let data = controllers.dir.path().join("second");
    let output_text = startup_failure(controllers.command(0).args([
        "--set",
        "listeners=CONTROLLER://127.0.0.1:0",
        "--set",
        &format!("log.dirs={}", data.display()),
    ]));

    assert!(
        output_text.starts_with("node.id=101: another process is running as controller 101 at "),
        "{output_text}"
    );
    assert_eq!(output_text.lines().count(), 1, "{output_text}");
    assert!(!data.exists());
}

#[tokio::test]
async fn duplicate_that_started_first_exits_when_the_real_controller_starts() {
    let mut controllers = Controllers::configured(1);
    let mut second = controllers.command(0);
    second.args([
        "--set",
        "listeners=CONTROLLER://127.0.0.1:0",
        "--set",
        &format!("log.dirs={}", controllers.dir.path().join("second").display()),
    ]);
    let log = controllers.dir.path().join("second.log");
    let mut second = Process::start(second, &log).unwrap();
    eventually("it has started", async || {
        controllers
            .dir
            .path()
            .join("second/meta.properties")
            .exists()
            .then_some(())
    })
    .await;

    controllers.run(0);

    let status = second.wait_for_exit(TEST_TIMEOUT).unwrap();
    let output_text = node_log::read(&log).unwrap();
    assert_eq!(status.code(), Some(1), "{output_text}");
    assert!(
        output_text.contains("another process is running as controller 101"),
        "{output_text}"
    );
}

#[tokio::test]
async fn directory_of_another_node_is_rejected() {
    let mut controllers = Controllers::start(1);
    controllers.active().await;
    controllers.terminate(0);
    let other = Controllers::configured(2);
    let set = format!("log.dirs={}", controllers.data_dir(0).display());
    let output_text = startup_failure(other.command(1).args(["--set", &set]));

    assert!(
        output_text.ends_with("node.id=101, but this node is configured as node.id=102"),
        "{output_text}"
    );
}

#[tokio::test]
async fn a_sole_controller_never_starts_on_a_damaged_log() {
    let mut controllers = Controllers::start(1);
    controllers.active().await;
    controllers.register(1).await;
    controllers.terminate(0);
    let db = controllers.data_dir(0).join("__cluster_metadata-0/raft/db");
    truncate(&db, 300);
    let before = std::fs::read(&db).unwrap();
    let output_text = startup_failure(&mut controllers.command(0));

    assert!(
        output_text.contains("the metadata log is damaged: "),
        "{output_text}"
    );
    assert!(
        output_text.contains("Start the other controllers first"),
        "{output_text}"
    );
    assert_eq!(output_text.lines().count(), 1, "{output_text}");
    assert!(
        before.len() <= std::fs::read(&db).unwrap().len(),
        "nothing is deleted"
    );
    let checkpoint = controllers.data_dir(0).join("metadata.floor");
    assert!(checkpoint.exists(), "nothing is set aside");
}

#[tokio::test]
async fn missing_sync_checkpoint_counts_as_corruption() {
    let mut controllers = Controllers::start(1);
    controllers.active().await;
    controllers.terminate(0);
    std::fs::remove_file(controllers.data_dir(0).join("metadata.floor")).unwrap();
    std::fs::remove_dir_all(controllers.data_dir(0).join("__cluster_metadata-0")).unwrap();
    let output_text = startup_failure(&mut controllers.command(0));

    assert!(
        output_text.contains("the metadata log is damaged: its floor file is missing"),
        "{output_text}"
    );
}

#[tokio::test]
async fn a_controller_starts_again_on_its_own_data() {
    let mut controllers = Controllers::start(1);
    controllers.active().await;
    let epoch = controllers.register(7).await;
    controllers.kill(0);
    controllers.run(0);
    controllers.active().await;

    let end = eventually("the end is known", async || {
        Some(controllers.status(0).await?.committed_end)
    })
    .await;

    assert!(
        epoch < end,
        "the registration at {epoch} is in the log that ends at {end}"
    );
}
