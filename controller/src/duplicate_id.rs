//! Detects two processes with the same controller ID. The second must exit and log why.
//!
//! Peers reach a controller at its address in `controller.quorum.voters`. A process that listens on that address is the
//! only one with its ID; any other must probe the address. This module must not rely on the directory alone: there is
//! none at the first start.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use config::{ControllerSettings, format_host_port};
use ids::ControllerId;
use net::Listener;
use tokio::sync::mpsc;

use crate::quorum::{self, Dialer, PeerRegistry};

/// The probe interval of a controller that does not listen on its voter address.
const INTERVAL: Duration = Duration::from_secs(2);

/// An unresponsive DNS resolver must not delay startup.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The error for a controller whose voter address is served by another process with the same ID.
#[derive(Clone, Debug)]
pub struct DuplicateController {
    id: ControllerId,
    address: String,
    directory: String,
}

impl fmt::Display for DuplicateController {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id,
            address,
            directory,
        } = self;
        write!(
            f,
            "node.id={id}: another process is running as controller {id} at {address} (its address in \
             controller.quorum.voters) with directory {directory}. Give this controller a different \
             node.id, or stop the other process"
        )
    }
}

/// Returns this controller's voter address, or `None` if it is one of its own listeners and so cannot belong to another
/// process.
pub async fn external_address(settings: &ControllerSettings, listeners: &[Listener]) -> Option<String> {
    let known = settings
        .voters
        .iter()
        .find(|voter| voter.id == settings.node_id)?;
    let mut addresses = net::resolve(&known.host, known.port, RESOLVE_TIMEOUT)
        .await
        .ok()
        .into_iter()
        .flatten();
    let is_own = |address: SocketAddr| (listeners.iter()).any(|own| own.accepts_address(address));
    (!addresses.any(is_own)).then(|| format_host_port(&known.host, known.port))
}

/// Returns the process that responds as this controller, if its directory differs from `own`.
pub async fn find_duplicate(
    dial: &Dialer,
    id: ControllerId,
    address: &str,
    own: Option<&str>,
) -> Option<DuplicateController> {
    let directory = quorum::probe_directory(dial, id, address).await?;
    (own != Some(directory.as_str())).then(|| DuplicateController {
        id,
        address: address.to_owned(),
        directory,
    })
}

/// Shuts this node down if another process responds as this controller.
pub async fn watch_for_duplicate(
    peers: Arc<PeerRegistry>,
    address: String,
    exit_tx: mpsc::UnboundedSender<String>,
) {
    let mut ticks = tokio::time::interval(INTERVAL);
    loop {
        ticks.tick().await;
        let id = peers.controller_id();
        let own = Some(peers.directory());
        if let Some(duplicate) = find_duplicate(peers.dialer(), id, &address, own).await {
            // The receiver is gone during a graceful shutdown.
            let _ = exit_tx.send(duplicate.to_string());
            return;
        }
    }
}
