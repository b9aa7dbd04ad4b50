//! Controllers that do not belong where they run: one of another cluster at a known address, and a second process with a
//! voter's ID.

use std::time::Duration;

use anyhow::ensure;
use interop::kcat;
use tests::cluster::{Cluster, NodeId, broker, controller};
use tests::fixtures::readiness::wait_until_ready;
use tests::fixtures::strangers::{make_stranger, wait_for_warning};
use tests::raw::requests::NewTopic;
use tests::{queries, quorum, wait};

const TIMEOUT: Duration = Duration::from_secs(90);
const CLUSTER_ID: &str = "c3RyYW5nZXJzLXRlc3QtMQ";

/// Broker 1 keeps running, broker 2 restarts with its logs, and broker 3 starts on an empty disk.
fn brokers_pass_over(stranger: NodeId, cluster_id: &str) {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).prepare().unwrap();
    let nodes = [cluster.controllers(), cluster.brokers()].concat();
    nodes
        .iter()
        .for_each(|id| cluster.configure(*id, &[("cluster.id", cluster_id)]).unwrap());
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    cluster.start_all().unwrap();
    nodes.iter().for_each(|id| wait_until_ready(&cluster, *id));
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("before", 3, 3)).unwrap();
    kcat::produce(&cluster.bootstrap(), "before", "none", b"kept\n").unwrap();
    let address = cluster.address(stranger).unwrap();
    let own: Vec<NodeId> = cluster
        .controllers()
        .into_iter()
        .filter(|id| *id != stranger)
        .collect();

    cluster.terminate(broker(2)).unwrap();
    cluster.terminate(broker(3)).unwrap();
    cluster.wipe(broker(3)).unwrap();
    cluster.kill_all(&own).unwrap();
    make_stranger(&mut cluster, stranger);
    for id in [broker(2), broker(3)] {
        cluster.start(id).unwrap();
    }
    for id in [broker(1), broker(2)] {
        wait::until("the broker names the stranger", TIMEOUT, || {
            let names_it =
                |line: &str| line.contains("belongs to another cluster") && line.contains(&address);
            ensure!(cluster.log(id)?.lines().any(names_it), "not yet");
            Ok(())
        })
        .unwrap();
    }
    own.iter().for_each(|id| cluster.start(*id).unwrap());

    for id in cluster.brokers() {
        wait_until_ready(&cluster, id);
        let topic = NewTopic::new(&format!("through-{id}"), 1, 1);
        queries::create_topic(&cluster.address(id).unwrap(), topic).unwrap();
    }
    let captured = quorum::image(&address).unwrap();
    assert!(captured.brokers.is_empty() && captured.topics.is_empty());
    let is_active = |id: &&NodeId| quorum::status(&cluster.address(**id).unwrap()).unwrap().active;
    let leader = wait::until("a leader", TIMEOUT, || {
        anyhow::Context::context(own.iter().find(is_active), "none")
    });
    wait_for_warning(
        &cluster,
        *leader.unwrap(),
        &["belongs to another cluster", &address],
    );
}

#[test]
fn brokers_pass_over_a_first_controller_that_was_bootstrapped_again_with_the_same_cluster_id() {
    brokers_pass_over(controller(1), CLUSTER_ID);
}

#[test]
fn brokers_pass_over_a_last_controller_with_another_cluster_id() {
    brokers_pass_over(controller(3), "");
}
