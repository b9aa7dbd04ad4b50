//! A node is ready only when the next one can safely be lost with its disk. Also covers recovery from a lost majority.
#![cfg(feature = "ci")]

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::NewTopic;
use harness::tools::kcat;
#[cfg(feature = "librdkafka")]
use harness::tools::load::{Load, LoadConfig, read_all};
use harness::{clients, http_probe, needs, queries, quorum, wait};
use oracle::{History, Reader, check};

const TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until the node reports that it is ready.
pub fn wait_until_ready(cluster: &Cluster, id: NodeId) {
    let metrics_address = cluster.metrics_address(id).unwrap();
    wait::until(&format!("{id} is ready"), TIMEOUT, || {
        http_probe::ready(&metrics_address)
    })
    .unwrap();
}

#[test]
fn controller_is_not_ready_without_a_quorum() {
    let mut cluster = Cluster::builder().controllers(3).start().unwrap();
    let (all, active) = (cluster.controllers(), quorum::active(&cluster).unwrap());
    let follower = *all.iter().find(|id| **id != active).unwrap();
    wait_until_ready(&cluster, follower);
    cluster.kill_all(&all).unwrap();
    cluster.start(follower).unwrap();
    wait::until("its log is open", TIMEOUT, || {
        let response = http_probe::get(&cluster.metrics_address(follower)?, "/readyz")?;
        assert_eq!(response.status, 503);
        ensure!(!response.body.starts_with("starting"));
        Ok(())
    })
    .unwrap();
}

fn replace_disk(cluster: &mut Cluster, id: NodeId) {
    cluster.terminate(id).unwrap();
    cluster.wipe(id).unwrap();
    cluster.start(id).unwrap();
}

#[test]
fn a_broker_on_an_empty_disk_serves_but_is_not_ready_before_it_is_in_sync() {
    needs!(Kcat);
    let mut cluster = Cluster::builder().brokers(3).partitionable().start().unwrap();
    let others = [broker(1), broker(2)];
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 3)).unwrap();
    kcat::produce(&cluster.bootstrap(), "orders", "none", b"one\n").unwrap();
    cluster.isolate(broker(3), &others);
    replace_disk(&mut cluster, broker(3));
    cluster.wait_until_serving().unwrap();

    let metrics_address = cluster.metrics_address(broker(3)).unwrap();
    let reason = "not in the ISR of orders-0, orders-1\n".to_owned();
    let probed =
        |path| http_probe::get(&metrics_address, path).map(|response| (response.status, response.body));
    wait::until_equal("its answer", TIMEOUT, (503, reason.clone()), || probed("/readyz")).unwrap();
    assert_eq!(probed("/servingz").unwrap().0, 200);
    let asked = || {
        let output = Command::new(binary("millrace").unwrap())
            .args(["ready", &metrics_address])
            .output()
            .unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8(output.stdout).unwrap(),
        )
    };
    assert_eq!(asked(), (3, reason));
    let gauges = || {
        let scrape = http_probe::scrape(&metrics_address).unwrap().body;
        ["millrace_ready", "millrace_replicas_out_of_sync"]
            .map(|name| http_probe::value(&scrape, name).unwrap())
    };
    assert_eq!(gauges(), [0.0, 2.0]);
    others.iter().for_each(|id| wait_until_ready(&cluster, *id));

    cluster.heal(broker(3), &others);
    wait_until_ready(&cluster, broker(3));
    assert_eq!(gauges(), [1.0, 0.0]);
    assert_eq!(asked(), (0, "ready\n".to_owned()));
}

#[test]
#[cfg(feature = "librdkafka")]
fn every_disk_can_be_replaced_in_turn_when_gated_on_readiness() {
    let three = Cluster::builder().controllers(3).brokers(3);
    let mut cluster = three.set("min.insync.replicas", 2).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 6, 3)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 6)).unwrap();
    load.wait_for_more(1_000, TIMEOUT).unwrap();
    let all = [cluster.controllers(), cluster.brokers()].concat();
    all.iter().for_each(|id| wait_until_ready(&cluster, *id));
    for id in all {
        replace_disk(&mut cluster, id);
        wait_until_ready(&cluster, id);
    }
    load.wait_for_more(1_000, TIMEOUT).unwrap();

    let logs = cluster
        .controllers()
        .into_iter()
        .map(|id| cluster.log(id).unwrap());
    let logs: String = logs.collect();
    for id in cluster.controllers() {
        let votes = logs
            .matches(&format!("has its vote again controller={id}"))
            .count();
        assert!(votes <= 1, "{id} lost its vote once more: {logs}");
    }
    let record = load.finish().unwrap();
    assert_eq!(record.errors, [""; 0]);
    let verdict = check(&History {
        sends: record.sends,
        reads: read_all(&bootstrap, "orders", 6, Reader(1), TIMEOUT).unwrap(),
        complete: [Reader(1)].into(),
        ..History::default()
    });
    assert!(verdict.is_valid(), "{verdict}");
}

fn recover(cluster: &Cluster, options: &[&str]) -> Result<String> {
    let mut command = Command::new(binary("millrace")?);
    command.args(["controller", "recover"]).args(options);
    for id in cluster.controllers() {
        command.args(["--controllers", &cluster.address(id)?]);
    }
    Ok(String::from_utf8(clients::run(command, &[])?)?)
}

/// Waits until controller `n` has applied as much as any other.
fn wait_until_caught_up(cluster: &Cluster, n: u32) {
    let end = |n| anyhow::Ok(quorum::status(&cluster.address(controller(n))?)?.applied_end);
    wait::until("it has everything", TIMEOUT, || {
        ensure!(end(1)?.max(end(2)?).max(end(3)?) <= end(n)?);
        Ok(())
    })
    .unwrap();
}

fn wait_until_rejected(cluster: &Cluster, reason: &str) {
    wait::until(reason, TIMEOUT, || {
        let rejected = recover(cluster, &["--execute"]).unwrap_err().to_string();
        ensure!(rejected.contains(reason), "{rejected}");
        Ok(())
    })
    .unwrap();
}

#[test]
fn controller_recover_restores_a_quorum_from_one_surviving_disk() {
    needs!(Kcat);
    // Without idle no-op records, the survivor has everything that the broker has seen.
    let quiet = Cluster::builder().set("metadata.max.idle.interval.ms", 0);
    let mut cluster = quiet.controllers(3).start().unwrap();
    let (bootstrap, lost) = (cluster.bootstrap(), [controller(1), controller(3)]);
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"one\n").unwrap();
    wait_until_rejected(&cluster, "a majority of the voters still has its data");
    wait_until_caught_up(&cluster, 2);

    cluster.kill_all(&lost).unwrap();
    for id in lost {
        wait_until_rejected(&cluster, &format!("controller {id} does not respond"));
        cluster.wipe(id).unwrap();
        cluster.start(id).unwrap();
    }
    let output = wait::until("all answer", TIMEOUT, || recover(&cluster, &["--json"])).unwrap();
    assert_eq!(
        output.parse::<serde_json::Value>().unwrap(),
        serde_json::json!({ "survivor": 102, "lost": [101, 103], "executed": false })
    );
    wait::until("all answer", TIMEOUT, || recover(&cluster, &["--execute"])).unwrap();

    cluster
        .controllers()
        .iter()
        .for_each(|id| wait_until_ready(&cluster, *id));
    let check = format!(
        "status --check --controllers {}",
        cluster.address(controller(2)).unwrap()
    );
    wait::until("the broker has rejoined", TIMEOUT, || {
        clients::millrace(&bootstrap, &check)
    })
    .unwrap();
    cluster.kill(controller(2)).unwrap();
    queries::create_topic(&bootstrap, NewTopic::new("after", 1, 1)).unwrap();
    assert_eq!(kcat::consume(&bootstrap, "orders", 0, 1).unwrap(), b"one\n");
}

/// Earlier releases told operators to remove the file, so that procedure must keep working.
#[test]
fn broker_ahead_of_the_recovered_quorum_is_not_ready_until_its_lineage_is_removed() {
    needs!(Kcat);
    let mut cluster = Cluster::builder().controllers(3).start().unwrap();
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    let (bootstrap, lost) = (cluster.bootstrap(), [controller(1), controller(3)]);
    let write = |line: &[u8]| kcat::produce(&bootstrap, "orders", "none", line).unwrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    wait_until_caught_up(&cluster, 2);
    cluster.terminate(controller(2)).unwrap();
    queries::create_topic(&bootstrap, NewTopic::new("forgotten", 1, 1)).unwrap();
    write(b"one\n");
    cluster.kill_all(&lost).unwrap();
    lost.iter().for_each(|id| cluster.wipe(*id).unwrap());
    cluster.start_all().unwrap();
    wait::until("all answer", TIMEOUT, || recover(&cluster, &["--execute"])).unwrap();

    wait::until("it says what to do", TIMEOUT, || {
        let output = http_probe::get(&cluster.metrics_address(broker(1))?, "/readyz")?.body;
        ensure!(output.contains("millrace metadata restore"), "{output}");
        Ok(())
    })
    .unwrap();
    cluster.terminate(broker(1)).unwrap();
    std::fs::remove_file(cluster.data_dir(broker(1)).unwrap().join("metadata.lineage")).unwrap();
    // On the second restart the broker has a lineage again, and the controllers were not restarted.
    for _ in 0..2 {
        cluster.restart(broker(1)).unwrap();
        wait_until_ready(&cluster, broker(1));
    }
    write(b"two\n");
    assert_eq!(kcat::consume(&bootstrap, "orders", 0, 2).unwrap(), b"one\ntwo\n");
}
