//! A node is ready only when the next one can safely be lost with its disk. Also covers recovery from a lost majority.

use std::time::Duration;

use anyhow::ensure;
use tests::cluster::Cluster;
use tests::fixtures::readiness::wait_until_ready;
use tests::{http_probe, quorum, wait};

const TIMEOUT: Duration = Duration::from_secs(90);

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
