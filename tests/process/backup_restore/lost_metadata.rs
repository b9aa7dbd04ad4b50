//! Recovery from lost or rolled-back metadata, with brokers that hold records.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker, controller};
use harness::load::transactional::{TxnProducer, TxnVersion, stable_offset};
use harness::raw::NewTopic;
use harness::raw::transactions::TxnResult;
use harness::tools::kcat;
#[cfg(feature = "librdkafka")]
use harness::tools::load::{Load, LoadConfig, read_all};
use harness::{clients, http_probe, needs, orders, queries, wait};
use oracle::{History, Reader, check};

const TIMEOUT: Duration = Duration::from_secs(90);
const ROLLBACK_ERROR: &str = "has seen metadata that these controllers do not have";

/// Runs `millrace` with the addresses of all controllers.
fn with_controllers(cluster: &Cluster, line: &str) -> Result<String> {
    let addresses: Result<Vec<_>> = cluster
        .controllers()
        .into_iter()
        .map(|id| cluster.address(id))
        .collect();
    clients::millrace(
        &cluster.bootstrap(),
        &format!("{line} --controllers {}", addresses?.join(",")),
    )
}

/// Returns the committed records of a topic with one partition.
fn records(cluster: &Cluster, topic: &str) -> Vec<String> {
    let mut kcat = Command::new("kcat");
    kcat.args([
        "-C",
        "-e",
        "-q",
        "-X",
        "isolation.level=read_committed",
        "-t",
        topic,
        "-b",
        &cluster.bootstrap(),
    ]);
    let output = String::from_utf8(clients::run(kcat, &[]).unwrap()).unwrap();
    output.lines().map(str::to_owned).collect()
}

/// Writes one record with a new idempotent producer.
fn write(cluster: &Cluster, topic: &str, value: &str) {
    let command = clients::millrace_command(&cluster.bootstrap(), &format!("produce {topic} --timeout 60"));
    clients::run(command.unwrap(), format!("{value}\n").as_bytes()).unwrap();
}

fn leader_epoch(cluster: &Cluster, topic: &str) -> i64 {
    let path = format!("/topics/{topic}/partitions/0/leader-epoch");
    let shown = with_controllers(cluster, &format!("metadata show {path}")).unwrap();
    shown.split_whitespace().last().unwrap().parse().unwrap()
}

fn copy_dir(from: &Path, to: &Path) {
    let mut copy = Command::new("cp");
    copy.arg("-aT").args([from, to]);
    clients::run(copy, &[]).unwrap();
}

fn commit(producer: &mut TxnProducer, topic: &str, value: &str, offset: i64) {
    producer.write((topic, 0), &[value]).unwrap();
    producer.commit_offset("billing", (topic, 0), offset).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn every_acknowledged_record_survives_the_loss_of_all_controller_disks() {
    needs!(Kcat);
    let mut cluster = orders::brokers(3).controllers(3).start().unwrap();
    cluster.expect_in_logs(ROLLBACK_ERROR);
    let (bootstrap, backup) = (cluster.bootstrap(), cluster.dir().join("metadata.backup"));
    let create = |name, partitions| {
        let topic = NewTopic::new(name, partitions, 3).with("min.insync.replicas", "2");
        queries::create_topic(&bootstrap, topic).unwrap();
    };
    create("older", 3);
    with_controllers(&cluster, &format!("metadata backup {}", backup.display())).unwrap();
    create("newer", 3);
    create("ledger", 1);
    let loads = ["older", "newer"].map(|topic| {
        let config = LoadConfig {
            records_per_second: 300,
            ..LoadConfig::new(&bootstrap, topic, 3)
        };
        (topic, Load::start(config).unwrap())
    });
    let mut producer = TxnProducer::start(&bootstrap, "cashier", TxnVersion::Second).unwrap();
    commit(&mut producer, "ledger", "before", 1);
    producer.write(("ledger", 0), &["open throughout"]).unwrap();

    let controllers = cluster.controllers();
    cluster.kill_all(&controllers).unwrap();
    for id in controllers {
        cluster.wipe(id).unwrap();
        cluster.start(id).unwrap();
    }
    let restore = format!("metadata restore {}", backup.display());
    let plan = with_controllers(&cluster, &restore).unwrap();
    assert!(
        plan.lines()
            .any(|line| line.contains("newer") && line.ends_with("adopt")),
        "{plan}"
    );
    let started = Instant::now();
    with_controllers(&cluster, &format!("{restore} --execute")).unwrap();
    let restored = started.elapsed();
    loads
        .iter()
        .for_each(|(_, load)| load.wait_for_more(300, TIMEOUT).unwrap());
    let gap = loads
        .iter()
        .map(|(_, load)| load.acknowledgements().longest_gap(started, Instant::now()))
        .max();
    println!("the restore took {restored:.1?}; the longest gap between acknowledgements was {gap:.1?}");

    commit(&mut producer, "ledger", "after", 3);
    write(&cluster, "ledger", "new producer");
    assert_eq!(
        records(&cluster, "ledger"),
        ["before", "open throughout", "after", "new producer"]
    );
    assert_eq!(stable_offset(&bootstrap, "billing", ("ledger", 0)).unwrap(), 3);
    for (topic, load) in loads {
        assert_nothing_lost(&bootstrap, topic, load);
    }
    wait::until("the cluster is healthy", TIMEOUT, || {
        with_controllers(&cluster, "status --check")
    })
    .unwrap();
}

/// Returns a killed cluster whose controller has lost its disk, and a backup from before the topic `newest`.
fn crash_with_a_topic_newer_than_the_backup() -> (Cluster, PathBuf) {
    let mut cluster = Cluster::builder().start().unwrap();
    cluster.expect_in_logs(ROLLBACK_ERROR);
    let backup = cluster.dir().join("metadata.backup");
    with_controllers(&cluster, &format!("metadata backup {}", backup.display())).unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("newest", 1, 1)).unwrap();
    kcat::produce(&cluster.bootstrap(), "newest", "none", b"acknowledged\n").unwrap();
    cluster.kill_all(&[broker(1), controller(1)]).unwrap();
    cluster.wipe(controller(1)).unwrap();
    (cluster, backup)
}

/// Regression: the broker stored its lineage a second late, so the restore neither listed nor adopted the topic.
#[test]
fn a_topic_created_just_before_every_node_crashes_is_adopted() {
    needs!(Kcat);
    let (mut cluster, backup) = crash_with_a_topic_newer_than_the_backup();
    cluster.start(controller(1)).unwrap();
    cluster.start(broker(1)).unwrap();

    let restore = format!("metadata restore {} --execute", backup.display());
    let output = with_controllers(&cluster, &restore).unwrap();

    assert!(output.contains("Adopted newest."), "{output}");
    // The broker opens its listener just after it is unfenced.
    cluster.wait_until_serving().unwrap();
    assert_eq!(records(&cluster, "newest"), ["acknowledged"]);
}

#[test]
fn a_restore_waits_for_a_log_that_cannot_be_read() {
    needs!(Kcat);
    let (mut cluster, backup) = crash_with_a_topic_newer_than_the_backup();
    let topic_id = cluster
        .data_dir(broker(1))
        .unwrap()
        .join("newest-0/partition.metadata");
    let hidden = cluster.dir().join("partition.metadata");
    std::fs::rename(&topic_id, &hidden).unwrap();
    cluster.start(controller(1)).unwrap();
    cluster.start(broker(1)).unwrap();

    let restore = format!("metadata restore {} --execute", backup.display());
    let error = with_controllers(&cluster, &restore).unwrap_err().to_string();
    assert!(error.contains("cannot read all of their logs: 1"), "{error}");

    cluster.kill(broker(1)).unwrap();
    std::fs::rename(&hidden, &topic_id).unwrap();
    cluster.start(broker(1)).unwrap();
    with_controllers(&cluster, "metadata restore --execute").unwrap();
    // The broker opens its listener just after it is unfenced.
    cluster.wait_until_serving().unwrap();
    assert_eq!(records(&cluster, "newest"), ["acknowledged"]);
}

#[test]
fn a_restored_volume_is_noticed_and_its_isr_does_not_elect_the_short_log() {
    needs!(Kcat);
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("broker.session.timeout.ms", 3_000)
        .start()
        .unwrap();
    cluster.expect_in_logs(ROLLBACK_ERROR);
    let bootstrap = cluster.bootstrap();
    let (volume, copy) = (
        cluster.data_dir(controller(1)).unwrap(),
        cluster.dir().join("volume-copy"),
    );
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 2)).unwrap();
    cluster.terminate(controller(1)).unwrap();
    copy_dir(&volume, &copy);
    cluster.start_all().unwrap();
    wait::until("a topic is created", TIMEOUT, || {
        queries::create_topic(&bootstrap, NewTopic::new("later", 1, 2))
    })
    .unwrap();
    write(&cluster, "later", "set aside");
    // After a restart, a broker has a block of producer IDs that the copy does not know.
    cluster.restart(broker(2)).unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    cluster.terminate(broker(1)).unwrap();
    write(&cluster, "orders", "only on broker 2");
    let lost_epoch = leader_epoch(&cluster, "orders");
    cluster.terminate(broker(2)).unwrap();
    cluster.terminate(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    copy_dir(&copy, &volume);

    cluster.start(controller(1)).unwrap();
    cluster.start(broker(1)).unwrap();
    wait_for_readiness(&cluster, |body| body.contains("millrace metadata restore"));
    cluster.terminate(broker(1)).unwrap();
    for id in cluster.brokers() {
        std::fs::remove_file(cluster.data_dir(id).unwrap().join("metadata.lineage")).unwrap();
    }
    cluster.start(broker(1)).unwrap();
    wait::until("the election waits for broker 2", TIMEOUT, || {
        let output = clients::millrace_command(&bootstrap, "explain partition orders-0")?.output()?;
        let text = String::from_utf8(output.stdout)?;
        ensure!(
            text.contains("rolled back") && text.contains("start broker 2"),
            "{text}"
        );
        Ok(())
    })
    .unwrap();
    cluster.start_all().unwrap();

    write(&cluster, "orders", "after");
    assert_eq!(records(&cluster, "orders"), ["only on broker 2", "after"]);
    assert!(lost_epoch < leader_epoch(&cluster, "orders"));
    let plan = with_controllers(&cluster, "metadata restore").unwrap();
    assert!(
        plan.contains("later") && plan.contains("--adopt-set-aside"),
        "{plan}"
    );
    with_controllers(&cluster, "metadata restore --adopt-set-aside later --execute").unwrap();
    write(&cluster, "later", "adopted");
    assert_eq!(records(&cluster, "later"), ["set aside", "adopted"]);
}

fn wait_for_readiness(cluster: &Cluster, is_expected: impl Fn(&str) -> bool) {
    wait::until("the readiness probe names the next step", TIMEOUT, || {
        let body = http_probe::get(&cluster.metrics_address(broker(1))?, "/readyz")?.body;
        ensure!(is_expected(&body), "{body}");
        Ok(())
    })
    .unwrap();
}

#[cfg(feature = "librdkafka")]
fn assert_nothing_lost(bootstrap: &str, topic: &str, load: Load) {
    let written = load.finish().unwrap();
    let verdict = check(&History {
        sends: written.sends,
        reads: read_all(bootstrap, topic, 3, Reader(1), TIMEOUT).unwrap(),
        complete: BTreeSet::from([Reader(1)]),
        ..History::default()
    });
    assert!(
        verdict.anomalies.is_empty() && written.errors.is_empty(),
        "{topic}: {verdict} {:?}",
        written.errors
    );
}
