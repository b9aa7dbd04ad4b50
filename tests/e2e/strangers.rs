//! Controllers that do not belong where they run: one of another cluster at a known address, and a second process with a
//! voter's ID.

use tests::cluster::{Cluster, controller};
use tests::fixtures::readiness::wait_until_ready;
use tests::fixtures::strangers::{make_stranger, wait_for_warning};
use tests::quorum;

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
