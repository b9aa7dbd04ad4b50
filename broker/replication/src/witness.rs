//! Applies [`broker_core::witness`]: keeps one connection to each neighbour and probes it with ApiVersions.
//!
//! This module must not send a request that waits for a disk or a lane. A slow broker is not a dead one.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use broker_core::witness::{Effect, Event, Neighbour, Witness};
use broker_network::peers::broker_client::{BrokerAddress, BrokerClient};
use broker_state::Node;
use metadata::image::Image;
use metadata::witness_report::{FailureKind, WitnessReport};
use task::{RunQueue, SmallFutureSet};

/// The probe timeout, after which a new connection is tried. A connection that lost packets is slow to notice that the
/// network has recovered.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Takes the reports, and whether they are urgent.
pub type Report = Box<dyn Fn(Vec<WitnessReport>, bool) + Send + Sync>;

/// Probes until the node stops. `report` receives the witness reports for heartbeats, and whether they are urgent.
pub fn start(node: &Arc<Node>, report: Report, run_queue: Option<&Arc<RunQueue>>) {
    task::detach_in(run_queue, run(Arc::clone(node), report));
}

async fn run(node: Arc<Node>, report: Report) {
    let mut witness = Witness::new(node.id, node.settings.session_timeout, node.now());
    let mut clients: BTreeMap<Neighbour, BrokerClient> = BTreeMap::new();
    let mut probes = SmallFutureSet::default();
    let mut image = Arc::new(Image::default());
    loop {
        let due = witness.next_tick().map(|due| due.since(node.now()));
        let event = tokio::select! {
            biased;
            probed = probes.next() => {
                let (neighbour, client, event): (Neighbour, Option<BrokerClient>, Event) = probed;
                if let Some(client) = client {
                    clients.insert(neighbour, client);
                }
                event
            }
            () = task::sleep_or_pending(due) => Event::Tick,
            () = node.wait_for_next_image(image.next_offset), if due.is_none() => Event::Tick,
        };
        let newest = Arc::clone(&node.published.load().image);
        if !Arc::ptr_eq(&image, &newest) {
            image = newest;
            witness.update_neighbours(&image);
        }
        clients.retain(|neighbour, _| witness.is_neighbour(*neighbour));
        for effect in witness.step(event, node.now()) {
            match effect {
                Effect::Probe(neighbour) => {
                    let address =
                        BrokerAddress::from_image(&image, neighbour.0, &node.settings.inter_broker_listener);
                    probes.push(Box::pin(probe(
                        &node,
                        neighbour,
                        address,
                        clients.remove(&neighbour),
                    )));
                }
                Effect::Report {
                    witness_reports,
                    is_urgent,
                } => report(witness_reports, is_urgent),
            }
        }
    }
}

async fn probe(
    node: &Node,
    neighbour: Neighbour,
    address: Option<BrokerAddress>,
    client: Option<BrokerClient>,
) -> (Neighbour, Option<BrokerClient>, Event) {
    // If all brokers advertise `localhost`, each would probe itself and report the others as alive.
    let is_self = |to: &BrokerAddress| {
        node.endpoints
            .iter()
            .any(|own| (&own.host, own.port) == (&to.host, to.port))
    };
    let response = match address.filter(|address| !is_self(address)) {
        Some(address) => exchange(node, address, client).await,
        None => Err(ErrorKind::NotFound.into()),
    };
    let event = match response.as_ref().map_err(io::Error::kind) {
        // A broker that rejects authentication is alive.
        Ok(_) | Err(ErrorKind::PermissionDenied) => Event::ProbeSucceeded(neighbour),
        Err(
            ErrorKind::ConnectionRefused
            | ErrorKind::ConnectionReset
            | ErrorKind::BrokenPipe
            | ErrorKind::UnexpectedEof,
        ) => Event::ProbeFailed(neighbour, FailureKind::ClosedPort),
        Err(_) => Event::ProbeFailed(neighbour, FailureKind::Unresponsive),
    };
    (neighbour, response.ok(), event)
}

/// Probes once. A closed old connection proves nothing, so the probe is repeated on a new one.
async fn exchange(
    node: &Node,
    address: BrokerAddress,
    client: Option<BrokerClient>,
) -> io::Result<BrokerClient> {
    let call = async |mut client: BrokerClient| {
        client.api_versions(PROBE_TIMEOUT).await?;
        io::Result::Ok(client)
    };
    if let Some(client) = client.filter(|client| client.is_usable_for(&address, node.clock.now()))
        && let Ok(client) = call(client).await
    {
        return Ok(client);
    }
    call(node.connector.connect(address).await?).await
}
