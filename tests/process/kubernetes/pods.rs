//! Pods simulated with processes: new addresses, and DNS records that come late. BC-048, BC-049, BC-055.
#![cfg(feature = "ci")]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::hosts_file::{HostsFile, hostname, with_hosts_file};
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, needs, queries, quorum, wait};

use crate::quorum::faults::wait_for_convergence;

/// BC-048: a broker and a controller restart with the same host names but new addresses.
pub fn new_addresses(cluster: &mut Cluster, timeout: Duration) -> Result<String> {
    let name = "bc-048";
    let other_address = cluster.address(broker(1))?;
    queries::create_topic(
        &other_address,
        NewTopic::new(name, 3, 3).with("min.insync.replicas", "2"),
    )?;
    cluster.kill(broker(2))?;
    cluster.kill(controller(2))?;
    cluster.move_to(broker(2), "127.0.0.12")?;
    cluster.move_to(controller(2), "127.0.0.112")?;
    let started = Instant::now();
    cluster.start(broker(2))?;
    cluster.start(controller(2))?;
    queries::wait_for_full_isr(&other_address, name, timeout)?;
    wait_for_convergence(cluster, timeout)?;
    let elapsed = started.elapsed();
    for id in [cluster.brokers(), cluster.controllers()].concat() {
        ensure!(cluster.is_running(id), "node {id} ended");
    }
    Ok(format!(
        "in sync and caught up {} ms after the move",
        elapsed.as_millis()
    ))
}

/// BC-049: nodes start while no controller name resolves. The cluster must be prepared but not started.
pub fn delayed_dns(cluster: &mut Cluster, late: Duration, timeout: Duration) -> Result<String> {
    let (brokers, controllers) = (cluster.brokers(), cluster.controllers());
    controllers.iter().try_for_each(|id| cluster.unresolve(*id))?;
    for id in brokers.iter().chain(&controllers) {
        cluster.start(*id)?;
    }
    let started = Instant::now();
    while started.elapsed() < late {
        for id in brokers.iter().chain(&controllers) {
            ensure!(
                cluster.is_running(*id),
                "node {id} ended while names were missing"
            );
        }
        wait::sleep(Duration::from_millis(100));
    }
    controllers.iter().try_for_each(|id| cluster.resolve(*id))?;
    let started = Instant::now();
    wait::until("a quorum", timeout, || quorum::active(cluster))?;
    let quorum = started.elapsed();
    cluster.wait_until_serving()?;
    let serving = started.elapsed();
    Ok(format!(
        "quorum {} ms and brokers {} ms after the names",
        quorum.as_millis(),
        serving.as_millis()
    ))
}

/// BC-048.
#[test]
fn nodes_are_found_at_their_new_addresses() {
    needs!(Unshare);
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .use_hostnames()
        .start()
        .unwrap();
    new_addresses(&mut cluster, TIMEOUT).unwrap();
}

/// BC-049.
#[test]
fn nodes_wait_for_delayed_dns() {
    needs!(Unshare);
    let mut cluster = Cluster::builder()
        .controllers(3)
        .use_hostnames()
        .prepare()
        .unwrap();
    delayed_dns(&mut cluster, Duration::from_secs(3), TIMEOUT).unwrap();
}

#[test]
fn names_resolve_only_inside_the_namespace() {
    needs!(Unshare);
    let dir = tempfile::tempdir().unwrap();
    let hosts = HostsFile::create_in(dir.path()).unwrap();
    hosts.resolve(&hostname(NodeId(7)), "127.0.0.7").unwrap();
    let mut ask = Command::new("getent");
    ask.args(["hosts", &hostname(NodeId(7))]);
    let inside = with_hosts_file(hosts.file(), &ask).output().unwrap();
    assert!(
        String::from_utf8_lossy(&inside.stdout).starts_with("127.0.0.7"),
        "{inside:?}"
    );
    assert!(ask.output().unwrap().stdout.is_empty());
}

/// BC-055.
#[test]
fn client_sent_to_the_wrong_broker_gets_not_leader() {
    let mut cluster = Cluster::builder().brokers(2).start().unwrap();
    let first = cluster.address(broker(1)).unwrap();
    queries::create_topic(&first, NewTopic::new("orders", 1, 1).assigned(&[(0, &[2])])).unwrap();
    cluster.terminate(broker(2)).unwrap();
    let same = format!("MILLRACE_CONF_ADVERTISED_LISTENERS=PLAINTEXT://{first}");
    cluster.set_launcher(broker(2), &["env", &same]).unwrap();
    cluster.start(broker(2)).unwrap();
    wait::until_equal("the leader's address", TIMEOUT, first.clone(), || {
        queries::leader_address(&first, "orders", 0)
    })
    .unwrap();

    let produced = Connection::open(&first)
        .unwrap()
        .produce("orders", 0, -1, &Batch::new(&[b"one"]).bytes());
    assert_eq!(produced.unwrap().error, code::NOT_LEADER_OR_FOLLOWER);
}
