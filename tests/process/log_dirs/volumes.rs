//! Volumes as file systems, operators and power cuts leave them: BC-046, BC-047, BC-084, BC-085.
#![cfg(feature = "ci")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use harness::binaries::binary;
use harness::cluster::{Cluster, NodeId, broker};
use harness::raw::{Batch, Connection, NewTopic};
use harness::tools::kcat;
use harness::{TIMEOUT, needs, queries, wait};

/// Byte positions of a batch's length and magic.
const LENGTH_AT: usize = 8;
const MAGIC_AT: usize = 16;

/// BC-047: a volume of another node or cluster fails startup and is left untouched.
#[test]
fn volume_of_another_node_or_cluster_is_rejected_and_left_untouched() {
    let mut cluster = Cluster::builder().brokers(2).start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 2)).unwrap();
    for id in cluster.brokers() {
        cluster.terminate(id).unwrap();
    }
    let (first, second) = (
        cluster.data_dir(broker(1)).unwrap(),
        cluster.data_dir(broker(2)).unwrap(),
    );
    let aside = cluster.dir().join("aside");
    fs::rename(&first, &aside).unwrap();
    fs::rename(&second, &first).unwrap();
    fs::rename(&aside, &second).unwrap();
    for id in cluster.brokers() {
        let before = files(&cluster.data_dir(id).unwrap());
        assert_start_fails(&run_broker(&cluster, id), "belongs to node");
        assert_eq!(files(&cluster.data_dir(id).unwrap()), before, "broker {id}");
    }

    let identity = second.join("meta.properties");
    let text = fs::read_to_string(&identity).unwrap();
    let strange = text.lines().map(|line| match line.split_once('=') {
        Some(("cluster.id", _)) => "cluster.id=c29tZWJvZHktZWxzZS1pZA".to_owned(),
        Some(("node.id", _)) => "node.id=2".to_owned(),
        _ => line.to_owned(),
    });
    let strange: Vec<String> = strange.collect();
    fs::write(&identity, strange.join("\n")).unwrap();
    let before = files(&second);
    assert_start_fails(&run_broker(&cluster, broker(2)), "cluster");
    assert_eq!(
        without_shutdown_marker(files(&second)),
        without_shutdown_marker(before)
    );
}

/// Runs a broker and waits for it to exit.
fn run_broker(cluster: &Cluster, id: NodeId) -> Output {
    let mut command = Command::new("timeout");
    command.arg("20").arg(binary("millrace-broker").unwrap());
    let file = cluster.dir().join(format!("node-{id}.properties"));
    command
        .arg("--config")
        .arg(file)
        .env("NO_COLOR", "1")
        .output()
        .unwrap()
}

fn assert_start_fails(output: &Output, reason: &str) {
    let text = String::from_utf8_lossy(&output.stderr);
    let code = output.status.code();
    // Exit code 124 means that the broker kept running until the timeout.
    assert!(![Some(0), Some(124), None].contains(&code), "{code:?}: {text}");
    assert!(text.contains(reason), "{text}");
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    found
}

/// Drops the clean shutdown marker, which the broker removes before it contacts the cluster, and the file with its checksum.
fn without_shutdown_marker(files: BTreeMap<PathBuf, Vec<u8>>) -> BTreeMap<PathBuf, Vec<u8>> {
    let is_marker =
        |path: &Path| path.ends_with(".kafka_cleanshutdown") || path.ends_with("checkpoint-checksums");
    files.into_iter().filter(|(path, _)| !is_marker(path)).collect()
}

/// A corruption: its name, its position in a batch, and the bytes written there.
type Damage = (&'static str, usize, &'static [u8]);

/// BC-084, BC-085: a tail torn by a power failure is truncated, and no more. If other replicas have it, it is fetched
/// again.
#[test]
fn torn_tail_is_truncated_and_refetched_from_other_replicas() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    for (topic, replicas) in [("copied", &[1, 2, 3][..]), ("alone", &[3]), ("whole", &[3])] {
        queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 1).assigned(&[(0, replicas)])).unwrap();
    }
    let batch = Batch::new(&[b"one record"]).bytes();
    for topic in ["copied", "alone", "whole"] {
        let mut leader = queries::leader(&bootstrap, topic, 0).unwrap();
        for _ in 0..12 {
            assert_eq!(leader.produce(topic, 0, -1, &batch).unwrap().error, 0);
        }
    }
    let data = cluster.data_dir(broker(3)).unwrap();
    let segment = |topic: &str| data.join(format!("{topic}-0/00000000000000000000.log"));
    let whole = fs::read(segment("copied")).unwrap();
    assert_eq!(whole.len(), 12 * batch.len());
    let damages: [Damage; 4] = [
        ("a huge length", LENGTH_AT, &[0x7f, 0xff, 0xff, 0xff]),
        ("no length", LENGTH_AT, &[0, 0, 0, 0]),
        ("a negative length", LENGTH_AT, &[0xff, 0xff, 0xff, 0xfb]),
        ("an unknown format", MAGIC_AT, &[9]),
    ];
    let mut left: i64 = 12;
    for (what, at, bytes) in damages {
        cluster.kill(broker(3)).unwrap();
        for (topic, count) in [("copied", 12), ("alone", left)] {
            let mut log = fs::read(segment(topic)).unwrap();
            let begins = usize::try_from(count - 3).unwrap() * batch.len() + at;
            log[begins..begins + bytes.len()].copy_from_slice(bytes);
            fs::write(segment(topic), log).unwrap();
        }
        left -= 3;
        cluster.start(broker(3)).unwrap();
        cluster.wait_until_serving().unwrap();
        queries::wait_for_full_isr(&bootstrap, "copied", TIMEOUT).unwrap();
        wait::until_equal("the tail is back", TIMEOUT, true, || {
            Ok(fs::read(segment("copied"))? == whole)
        })
        .unwrap();
        let end_of = |topic: &str| {
            let mut leader: Connection = queries::leader(&bootstrap, topic, 0).unwrap();
            leader.list_offset(topic, 0, -1).unwrap().2
        };
        assert_eq!(end_of("alone"), left, "{what}");
        assert_eq!(end_of("whole"), 12, "{what}");
    }
    let log = cluster.log(broker(3)).unwrap();
    assert!(log.contains("truncated a corrupt log tail"), "{log}");
}

/// BC-046: files that a file system or an operator leaves in the root of a volume are ignored.
#[test]
fn foreign_files_in_a_log_dir_are_ignored() {
    needs!(Kcat);
    let mut cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"one\n").unwrap();
    cluster.terminate(broker(1)).unwrap();
    let data = cluster.data_dir(broker(1)).unwrap();
    // Regression: the last name was parsed as `orders-0`, which then existed twice in one directory.
    for name in ["lost+found", "foo", ".snapshot", "orders-000"] {
        fs::create_dir(data.join(name)).unwrap();
    }
    fs::write(data.join("a stray file"), b"left here").unwrap();
    let mode = |mode| fs::set_permissions(data.join("lost+found"), fs::Permissions::from_mode(mode)).unwrap();
    mode(0o000);

    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();

    let read = kcat::consume(&bootstrap, "orders", 0, 1).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), "one\n");
    for name in ["lost+found", "foo", ".snapshot", "orders-000", "a stray file"] {
        assert!(data.join(name).exists(), "{name} is gone");
    }
    mode(0o700);
}
