//! Controllers that do not belong where they run: one of another cluster at a known address, and a second process with a
//! voter's ID.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::NewTopic;
use harness::tools::kcat;
use harness::{needs, queries, quorum, wait};

use crate::restarts::readiness::wait_until_ready;

const TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until a controller's status has a warning with all these parts, and checks that its log has it too.
pub fn wait_for_warning(cluster: &Cluster, id: NodeId, parts: &[&str]) {
    let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
    wait::until(&format!("{id} warns"), TIMEOUT, || {
        let warnings = quorum::status(&cluster.address(id)?)?.warnings;
        ensure!(warnings.iter().any(|warning| has_all(warning)), "{warnings:?}");
        ensure!(cluster.log(id)?.lines().any(has_all), "it is not in the log");
        Ok(())
    })
    .unwrap();
}

/// Restarts a controller on an empty disk as the only voter of a new cluster.
pub fn make_stranger(cluster: &mut Cluster, id: NodeId) {
    let address = cluster.address(id).unwrap();
    cluster.kill(id).unwrap();
    cluster.wipe(id).unwrap();
    cluster
        .configure(id, &[("controller.quorum.voters", &format!("{id}@{address}"))])
        .unwrap();
    cluster.start(id).unwrap();
    wait_until_ready(cluster, id);
}

#[test]
fn controller_on_an_empty_disk_rejoins_its_quorum_beside_a_stranger() {
    let mut cluster = Cluster::builder().controllers(5).brokers(0).start().unwrap();
    cluster
        .controllers()
        .iter()
        .for_each(|id| wait_until_ready(&cluster, *id));
    let identity = |cluster: &Cluster, n| {
        quorum::status(&cluster.address(controller(n)).unwrap())
            .unwrap()
            .founding
    };
    let own = [2, 3, 4, 5].map(controller);
    // A running quorum would take the empty disk back before it can bootstrap a cluster.
    cluster.kill_all(&own).unwrap();
    make_stranger(&mut cluster, controller(1));
    for id in [2, 3, 5].map(controller) {
        cluster.start(id).unwrap();
    }
    wait_until_ready(&cluster, controller(2));

    cluster.wipe(controller(4)).unwrap();
    cluster.start(controller(4)).unwrap();

    wait_until_ready(&cluster, controller(4));
    assert_eq!(identity(&cluster, 4), identity(&cluster, 2));
    assert_ne!(identity(&cluster, 4), identity(&cluster, 1));
}

/// The original is the leader, so the controller that must not replace it becomes the leader only afterwards.
#[test]
fn duplicate_of_the_leader_is_reported_and_does_not_take_its_vote_during_a_restart() {
    let mut cluster = Cluster::builder().controllers(3).brokers(0).start().unwrap();
    cluster
        .controllers()
        .iter()
        .for_each(|id| wait_until_ready(&cluster, *id));
    let original = quorum::active(&cluster).unwrap();
    let address = cluster.address(original).unwrap();
    let (_duplicate, other_address) = cluster.start_duplicate_controller(original).unwrap();
    for id in cluster.controllers() {
        wait_for_warning(&cluster, id, &["two processes", &address, &other_address]);
    }

    cluster.terminate(original).unwrap();
    wait_for_warning(
        &cluster,
        quorum::active(&cluster).unwrap(),
        &["does not respond", &address, &other_address],
    );
    cluster.start(original).unwrap();

    wait_until_ready(&cluster, original);
}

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
    needs!(Kcat);
    brokers_pass_over(controller(1), CLUSTER_ID);
}

#[test]
fn brokers_pass_over_a_last_controller_with_another_cluster_id() {
    needs!(Kcat);
    brokers_pass_over(controller(3), "");
}
