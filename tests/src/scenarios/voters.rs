//! Adding, removing and moving controllers. Each scenario starts its own cluster.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use grpc::v1::StatusReply;

use crate::cluster::{Cluster, NodeId, controller, ports};
use crate::{http_probe, quorum, wait};

pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the active controller's status.
pub fn status(cluster: &Cluster) -> Result<StatusReply> {
    quorum::status(&cluster.address(quorum::active_now(cluster)?)?)
}

/// Returns the directory ID in a node's `meta.properties`.
pub fn directory_id(cluster: &Cluster, id: NodeId) -> Result<String> {
    let text = std::fs::read_to_string(cluster.data_dir(id)?.join("meta.properties"))?;
    let found = text.lines().find_map(|line| line.strip_prefix("directory.id="));
    Ok(found.context("no directory.id")?.to_owned())
}

/// Waits until exactly these controllers are voters, with their current directory ids, and are ready.
pub fn wait_for_voters(cluster: &Cluster, expected: impl IntoIterator<Item = u32>) -> Result<()> {
    let expected: Vec<NodeId> = expected.into_iter().map(controller).collect();
    wait::until(&format!("{expected:?} vote"), TIMEOUT, || {
        let voters = status(cluster)?.voters;
        ensure!(voters.len() == expected.len(), "{voters:?}");
        for (id, voter) in expected.iter().zip(voters) {
            ensure!(voter.directory == directory_id(cluster, *id)?, "{voter:?}");
            http_probe::ready(&cluster.metrics_address(*id)?)?;
        }
        Ok(())
    })
}

/// BC-031: a follower starts while the leader has more listeners than the voter list names.
pub fn more_listeners() -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).start()?;
    wait_for_voters(&cluster, 1..=3)?;
    for id in [1, 2].map(controller) {
        let listeners = format!(
            "CONTROLLER://{},SECOND://127.0.0.1:{}",
            cluster.address(id)?,
            ports::free()?
        );
        cluster.configure(
            id,
            &[
                ("listeners", &listeners),
                ("controller.listener.names", "CONTROLLER,SECOND"),
            ],
        )?;
        cluster.terminate(id)?;
        cluster.start(id)?;
        wait_for_voters(&cluster, 1..=3)?;
    }
    cluster.terminate(controller(3))?;
    let leader = quorum::active(&cluster)?;
    cluster.start(controller(3))?;
    wait_for_voters(&cluster, 1..=3)?;
    Ok(format!(
        "103 has one listener, and follows {leader}, which has two"
    ))
}
