//! Two processes under one controller id: the second must end, and say why.
//!
//! The others reach a controller at the address in `controller.quorum.voters`. Whoever listens there is alone under its
//! id; whoever does not must ask who answers. Must not judge by the directory alone: a first start has none yet.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ids::ControllerId;
use metadata::config::{ControllerSettings, format_host_port};
use net::Listener;
use tokio::sync::mpsc;

use crate::quorum::{self, Dialer, PeerRegistry};

/// How often a controller that is not where the others look for it makes sure that nobody else is there.
const INTERVAL: Duration = Duration::from_secs(2);

/// A silent resolver must not hold up the start.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// This process is the second one with its id: another answers where everybody looks for this controller.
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

/// Where the others look for this controller, unless that is one of its listeners: then nobody else can be there.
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

/// The process that answers as this controller, if it is another one: it has another directory than `own`.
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

/// Ends this node when another process turns up as this controller.
pub async fn watch_for_duplicate(
    peers: Arc<PeerRegistry>,
    address: String,
    exit_tx: mpsc::UnboundedSender<String>,
) {
    let mut ticks = tokio::time::interval(INTERVAL);
    loop {
        ticks.tick().await;
        let (id, own) = (peers.controller_id(), Some(peers.directory()));
        if let Some(duplicate) = find_duplicate(peers.dialer(), id, &address, own).await {
            // A node that stops in order listens no more.
            let _ = exit_tx.send(duplicate.to_string());
            return;
        }
    }
}
