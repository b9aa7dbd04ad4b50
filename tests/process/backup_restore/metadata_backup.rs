//! `millrace metadata backup` and `restore` against controller processes.
#![cfg(feature = "ci")]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use grpc::backup::Backup;
use grpc::v1;
use grpc::v1::admin_client::AdminClient;
use grpc::v1::restore_client::RestoreClient;
use harness::binaries;
use harness::controllers::{Controllers, Session, eventually, registration};
use metadata::image::Image;
use metadata::record::{ConfigResource, Record};
use serde_json::Value;

/// The brokers in these backups are registrations without a process.
const WITHOUT_BROKERS: &str = "--without-missing-brokers";

/// Runs `millrace metadata` with the address of the first running controller.
fn metadata_with_input(controllers: &Controllers, args: &[&str], input: impl Into<Stdio>) -> Output {
    let address = format!("127.0.0.1:{}", controllers.ports[controllers.running()[0]]);
    let mut command = Command::new(binaries::binary("millrace").unwrap());
    command
        .arg("metadata")
        .args(args)
        .args(["--controllers", &address]);
    command.stdin(input).output().unwrap()
}

fn succeeds(controllers: &Controllers, args: &[&str]) -> Vec<u8> {
    let output = metadata_with_input(controllers, args, Stdio::null());
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}

fn fails(controllers: &Controllers, args: &[&str]) -> String {
    let output = metadata_with_input(controllers, args, Stdio::null());
    let message = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{message}");
    message
}

fn current(controllers: &Controllers) -> Backup {
    Backup::decode(&succeeds(controllers, &["backup", "-", "--timeout=60"]).into()).unwrap()
}

fn read(file: &Path) -> Backup {
    Backup::decode(&fs::read(file).unwrap().into()).unwrap()
}

fn restore(controllers: &Controllers, file: &Path) -> Value {
    let args = [
        "restore",
        file.to_str().unwrap(),
        "--execute",
        "--json",
        WITHOUT_BROKERS,
    ];
    serde_json::from_slice(&succeeds(controllers, &args)).unwrap()
}

/// Checks that the controllers have the backup's cluster and contents. Leaders change when brokers are fenced.
fn assert_restored(controllers: &Controllers, backup: &Backup) {
    let contents = |image: Image| (image.topic_names, image.configs, image.security, image.features);
    let now = current(controllers);
    assert_eq!(now.cluster_id, backup.cluster_id);
    assert_ne!(now.founding_id, backup.founding_id);
    assert!(backup.position.next_offset <= now.position.next_offset);
    assert!(contents(now.image().unwrap()) == contents(backup.image().unwrap()));
}

async fn empty_controllers(count: usize) -> Controllers {
    let mut controllers = Controllers::configured(count);
    controllers.set(&["initial.scram.credentials=SCRAM-SHA-256=[name=admin,password=new]"]);
    (0..count).for_each(|index| controllers.run(index));
    controllers.active().await;
    controllers
}

/// Returns a cluster with a broker, a topic and its configuration, an ACL, two users and a feature level that is not the
/// default, and its backup.
async fn cluster_in_use(count: usize) -> (Controllers, PathBuf) {
    let mut controllers = Controllers::configured(count);
    controllers.set(&[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "initial.scram.credentials=SCRAM-SHA-256=[name=admin,password=old];SCRAM-SHA-512=[name=shop,password=x]",
        "broker.session.timeout.ms=600000",
    ]);
    (0..count).for_each(|index| controllers.run(index));
    let file = controllers.dir.path().join("metadata.backup");
    eventually("the changes are committed", async || {
        make_changes(&controllers, controllers.active().await).await
    })
    .await;
    succeeds(&controllers, &["backup", file.to_str().unwrap(), "--timeout=60"]);
    let image = read(&file).image().unwrap();
    let orders = ConfigResource::Topic("orders".into());
    assert_eq!(image.config(&orders, "retention.ms"), Some("12345"));
    assert_eq!(
        (image.security.acls.len(), image.security.scram.iter().count()),
        (1, 2)
    );
    assert_eq!(image.feature_level("transaction.version"), 1);
    (controllers, file)
}

/// Returns `None` if the controller stopped being the active one.
async fn make_changes(controllers: &Controllers, active: usize) -> Option<()> {
    let mut session = Session::open(controllers.channel(active)).await?;
    session.send(registration(1)).await;
    let v1::controller_says::Says::Registered(registered) = session.receive().await? else {
        return None;
    };
    let heartbeat = v1::Heartbeat {
        broker: 1,
        epoch: registered.epoch,
        applied_end: controllers.committed_end(active).await,
        ..Default::default()
    };
    session.send(v1::broker_says::Says::Heartbeat(heartbeat)).await;
    matches!(session.receive().await?, v1::controller_says::Says::Heartbeat(reply) if !reply.is_fenced)
        .then_some(())?;
    let topic = v1::NewTopic {
        name: "orders".into(),
        configs: vec![v1::ConfigEntry {
            key: "retention.ms".into(),
            value: Some("12345".into()),
        }],
        ..Default::default()
    };
    let topics = v1::CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 60_000,
        ..Default::default()
    };
    // Allows User:shop to read the topic.
    let acl = v1::Acl {
        resource_type: 2,
        pattern_type: 3,
        name: "orders".into(),
        principal: "User:shop".into(),
        host: "*".into(),
        operation: 3,
        permission: 3,
    };
    let acls = v1::CreateAclsRequest {
        acls: vec![acl],
        caller: None,
    };
    let downgrade = v1::FeatureUpdate {
        name: "transaction.version".into(),
        level: 1,
        upgrade_type: 2,
    };
    let features = v1::UpdateFeaturesRequest {
        updates: vec![downgrade],
        ..Default::default()
    };
    let mut admin = AdminClient::new(controllers.channel(active));
    let refusals = [
        admin.create_topics(topics).await.ok()?.into_inner().refusal,
        admin.create_acls(acls).await.ok()?.into_inner().refusal,
        admin.update_features(features).await.ok()?.into_inner().refusal,
    ];
    refusals.iter().all(Option::is_none).then_some(())
}

async fn inspect(controllers: &Controllers, index: usize) -> v1::InspectReply {
    eventually("it responds", async || {
        let mut client = RestoreClient::new(controllers.channel(index));
        Some(client.inspect(v1::InspectRequest {}).await.ok()?.into_inner())
    })
    .await
}

/// Sends a seed to some controllers only, as an interrupted restore does, and waits until they have installed it.
async fn seed_only(controllers: &Controllers, indexes: &[usize], file: &Path, term: u64) {
    let founding = ids::Uuid::from_random_bits(u128::from(term) << 90).to_string();
    let mut header = v1::SeedHeader {
        founding,
        term,
        index: term,
        ..Default::default()
    };
    for (index, port) in controllers.ports.iter().enumerate() {
        let v1::InspectReply { id, directory, .. } = inspect(controllers, index).await;
        header.voters.push(v1::SeedVoter {
            id,
            address: format!("127.0.0.1:{port}"),
            directory,
        });
    }
    for index in indexes {
        let bytes = fs::read(file).unwrap().into();
        let chunk = v1::SeedChunk {
            header: Some(header.clone()),
            validate_only: false,
            bytes,
        };
        let mut client = RestoreClient::new(controllers.channel(*index));
        // The controller may restart before it has replied.
        if let Ok(reply) = client.seed(tokio_stream::iter([chunk])).await {
            assert_eq!(reply.into_inner().rejection, None);
        }
        eventually("it has installed the seed", async || {
            (inspect(controllers, *index).await.founding == header.founding).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn a_backup_of_one_controller_restores_three_which_survive_restarts_and_the_loss_of_a_disk() {
    let (_source, file) = cluster_in_use(1).await;
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let mut controllers = empty_controllers(3).await;
    let empty = current(&controllers);

    let plan = String::from_utf8(succeeds(&controllers, &["restore", file.to_str().unwrap()])).unwrap();
    assert!(
        plan.contains("1 broker, 1 topic, 1 partition, 1 ACL, 0 quotas, 2 users"),
        "{plan}"
    );
    assert_eq!(current(&controllers).founding_id, empty.founding_id);
    let report = restore(&controllers, &file);

    assert_eq!(report["voters"], serde_json::json!([101, 102, 103]));
    assert_restored(&controllers, &read(&file));
    assert!(controllers.data_dir(0).join("replaced-1").exists());
    (0..3).for_each(|index| controllers.kill(index));
    fs::remove_dir_all(controllers.data_dir(2)).unwrap();
    (0..3).for_each(|index| controllers.run(index));
    controllers.active().await;
    eventually("the new disk has the restored metadata", async || {
        (read(&file).position.next_offset.0 <= controllers.status(2).await?.committed_end).then_some(())
    })
    .await;
    assert_restored(&controllers, &read(&file));
    // Controller 103 got the metadata by replication, which must not prevent another restore.
    succeeds(&controllers, &["restore", file.to_str().unwrap()]);
}

#[tokio::test]
async fn a_backup_of_three_controllers_restores_one_from_standard_input_even_above_the_message_size() {
    let (_source, file) = cluster_in_use(3).await;
    let mut backup = read(&file);
    backup.records.extend((0..400).map(|number| {
        let resource = ConfigResource::Group(format!("group-{number}"));
        Record::ConfigChanged {
            resource,
            key: "padding".into(),
            value: Some("x".repeat(30_000)),
        }
        .encode()
    }));
    fs::write(&file, backup.encode()).unwrap();
    let mut controllers = empty_controllers(1).await;

    let args = ["restore", "-", "--execute", WITHOUT_BROKERS];
    let output = metadata_with_input(&controllers, &args, fs::File::open(&file).unwrap());

    assert!(output.status.success(), "{output:?}");
    assert_restored(&controllers, &backup);
    controllers.terminate(0);
    controllers.run(0);
    controllers.active().await;
    assert_restored(&controllers, &backup);
}

#[tokio::test]
async fn an_interrupted_restore_can_be_repeated_until_a_broker_registers() {
    let (_source, file) = cluster_in_use(1).await;
    let controllers = empty_controllers(3).await;
    seed_only(&controllers, &[0], &file, 500_000).await;
    seed_only(&controllers, &[1], &file, 600_000).await;

    restore(&controllers, &file);
    assert_restored(&controllers, &read(&file));
    restore(&controllers, &file);
    assert_restored(&controllers, &read(&file));

    controllers.register(2).await;
    let message = fails(&controllers, &["restore", file.to_str().unwrap(), "--execute"]);
    assert!(message.contains("broker 2 has registered since"), "{message}");
}

#[tokio::test]
async fn a_restore_is_rejected_by_a_cluster_in_use_another_cluster_id_and_a_missing_voter() {
    let (source, file) = cluster_in_use(1).await;
    let args = ["restore", file.to_str().unwrap(), "--execute"];

    let message = fails(&source, &args);
    assert!(message.contains("not empty (topics: 1, ACLs: 1)"), "{message}");
    assert_eq!(current(&source).founding_id, read(&file).founding_id);

    let mut controllers = Controllers::configured(3);
    (0..2).for_each(|index| controllers.run(index));
    for index in 0..2 {
        inspect(&controllers, index).await;
    }
    let message = fails(&controllers, &[&args[..], &["--timeout=1"]].concat());
    assert!(message.contains("controller 103 does not respond"), "{message}");

    controllers.kill(0);
    controllers.set(&["cluster.id=AAAAAAAAAAAAAAAAAAAAAw"]);
    [0, 2].into_iter().for_each(|index| controllers.run(index));
    controllers.active().await;
    let message = fails(&controllers, &args);
    assert!(message.contains("cluster.id=AAAAAAAAAAAAAAAAAAAAAw"), "{message}");
    assert!(!controllers.data_dir(1).join("replaced-1").exists());
}

#[tokio::test]
async fn a_leader_without_a_majority_gives_no_backup_and_the_earlier_one_remains() {
    let (mut controllers, file) = cluster_in_use(3).await;
    let (earlier, active) = (fs::read(&file).unwrap(), controllers.active().await);
    (0..3)
        .filter(|index| *index != active)
        .for_each(|index| controllers.kill(index));

    let message = fails(&controllers, &["backup", file.to_str().unwrap(), "--timeout=1"]);

    assert!(message.contains("no backup was taken"), "{message}");
    assert_eq!(fs::read(&file).unwrap(), earlier);
}

#[tokio::test]
async fn with_sasl_only_a_super_user_can_back_up_and_restore() {
    const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let (source, file) = cluster_in_use(1).await;
    let client_config = |user: &str| {
        let path = source.dir.path().join(user).display().to_string();
        let jaas = format!("sasl.jaas.config={MODULE} username=\"{user}\" password=\"secret\";");
        fs::write(
            &path,
            format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{jaas}\n"),
        )
        .unwrap();
        format!("--command-config={path}")
    };
    let (operator, shop) = (client_config("operator"), client_config("shop"));
    let mut controllers = Controllers::configured(1);
    controllers.set(&[
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.controller.protocol=PLAIN",
        "super.users=User:node;User:operator",
        &format!(
            "listener.name.controller.plain.sasl.jaas.config={MODULE} username=\"node\" password=\"secret\" \
             user_node=\"secret\" user_operator=\"secret\" user_shop=\"secret\";"
        ),
    ]);
    controllers.run(0);
    eventually("it serves the operator", async || {
        let output = metadata_with_input(&controllers, &["backup", "-", &operator], Stdio::null());
        output.status.success().then_some(())
    })
    .await;
    let file = file.to_str().unwrap();

    for args in [
        &["backup", "-", &shop][..],
        &["restore", file, "--execute", &shop],
    ] {
        let message = fails(&controllers, &[args, &["--timeout=1"]].concat());
        assert!(message.contains("User:shop"), "{message}");
    }
    succeeds(
        &controllers,
        &["restore", file, "--execute", WITHOUT_BROKERS, &operator],
    );
    // SASL settings that are meant for the brokers do not lock the operator out of controllers without SASL.
    succeeds(&source, &["backup", file, &operator]);
}
