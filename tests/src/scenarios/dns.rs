//! DNS names that resolve late or change address: BC-048, BC-049. The cluster must be built with `use_hostnames`.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::quorum::wait_for_convergence;
use crate::cluster::{Cluster, broker, controller};
use crate::raw::requests::NewTopic;
use crate::{queries, wait};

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
    wait::until("a quorum", timeout, || crate::quorum::active(cluster))?;
    let quorum = started.elapsed();
    cluster.wait_until_serving()?;
    let serving = started.elapsed();
    Ok(format!(
        "quorum {} ms and brokers {} ms after the names",
        quorum.as_millis(),
        serving.as_millis()
    ))
}
