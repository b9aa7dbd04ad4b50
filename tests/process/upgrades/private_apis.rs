//! The schema registry, a mirror and policies during an upgrade from a release without the private APIs, and its rollback.
#![cfg(feature = "nightly")]

use std::path::Path;

use anyhow::{Context as _, Result};
use harness::cli::Cli;
use harness::session::brokers;
use harness::{queries, wait};

use super::all_features::restart;
use crate::protocol::private_apis::Workload;
use crate::schema_registry::fixture::{RegistryCluster, TIMEOUT};

/// Uses them through every broker after each restart, with this build's CLI.
pub fn upgrade_and_roll_back(release: &Path) -> Result<String> {
    let builder = brokers(3).controllers(3).binaries(release.to_owned());
    let mut registry = RegistryCluster::start(builder, "PLAINTEXT")?;
    let cli = Cli::for_cluster(&registry.cluster)?;
    let bootstrap = registry.cluster.bootstrap();
    let mut workload = Workload::start(&bootstrap)?;
    workload.run(&registry)?;
    // The leader of _schemas restarts last, so brokers of each release forward to a leader of the other.
    for target in [None, Some(release)] {
        let leader = wait::until("_schemas has a leader", TIMEOUT, || registry.leader())?;
        let mut nodes = [registry.cluster.controllers(), registry.cluster.brokers()].concat();
        nodes.sort_by_key(|id| *id == leader);
        for id in nodes {
            restart(&mut registry.cluster, &cli, id, target)?;
            queries::wait_for_full_isr(&bootstrap, "_schemas", TIMEOUT)?;
            workload
                .run(&registry)
                .with_context(|| format!("after node {id} restarted on {target:?}"))?;
        }
    }
    Ok("12 restarts; the registry, the mirror and policies work through every broker after each".to_owned())
}
