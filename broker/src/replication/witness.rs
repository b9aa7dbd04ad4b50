//! Carries out [`broker_core::witness`]: one connection to each neighbour, and ApiVersions over it.
//!
//! Must not: ask anything that waits for a disk or a lane. A broker that is slow is not gone.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use broker_core::witness::{Effect, Event, Neighbour, Witness};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use metadata::image::Image;
use metadata::testimony::{FailureKind, WitnessReport};
use wire::ApiVersion;
use wire::messages::ApiVersionsRequest;

use super::link::{Address, Link};
use crate::node::Node;
use crate::pause;

/// After so long another connection is tried: one that has lost packets is slow to find out that the way is open again.
const PATIENCE: Duration = Duration::from_secs(3);

/// Watches until the node stops. `testify` gets what heartbeats are to say, and whether that is urgent.
pub async fn run(node: Arc<Node>, testify: impl Fn(Vec<WitnessReport>, bool)) {
    let mut witness = Witness::new(node.id, node.settings.session_timeout, node.now());
    let mut links: BTreeMap<Neighbour, Link> = BTreeMap::new();
    let mut asked = FuturesUnordered::new();
    let mut image = Arc::new(Image::default());
    loop {
        let due = witness.next_tick().map(|due| due.since(node.now()));
        let event = tokio::select! {
            Some((neighbour, link, event)) = asked.next() => {
                links.extend(Option::map(link, |link| (neighbour, link)));
                event
            }
            () = pause::over(due) => Event::Tick,
            () = node.next_image(image.next_offset), if due.is_none() => Event::Tick,
        };
        let newest = Arc::clone(&node.published.load().image);
        if !Arc::ptr_eq(&image, &newest) {
            image = newest;
            witness.update_neighbours(&image);
        }
        links.retain(|neighbour, _| witness.is_neighbour(*neighbour));
        for effect in witness.step(event, node.now()) {
            match effect {
                Effect::Probe(neighbour) => {
                    let address = Address::of(&image, neighbour.0, &node.settings.inter_broker_listener);
                    asked.push(ask(&node, neighbour, address, links.remove(&neighbour)));
                }
                Effect::Report {
                    witness_reports: testimony,
                    is_urgent,
                } => testify(testimony, is_urgent),
            }
        }
    }
}

async fn ask(
    node: &Node,
    neighbour: Neighbour,
    address: Option<Address>,
    link: Option<Link>,
) -> (Neighbour, Option<Link>, Event) {
    // Where all brokers advertise `localhost`, each would vouch for the others by answering itself.
    let is_own = |to: &Address| {
        node.endpoints
            .iter()
            .any(|own| (&own.host, own.port) == (&to.host, to.port))
    };
    let answered = match address.filter(|address| !is_own(address)) {
        Some(address) => exchange(node, address, link).await,
        None => Err(ErrorKind::NotFound.into()),
    };
    let event = match answered.as_ref().map_err(io::Error::kind) {
        // Who refuses a login is there.
        Ok(_) | Err(ErrorKind::PermissionDenied) => Event::ProbeSucceeded(neighbour),
        Err(
            ErrorKind::ConnectionRefused
            | ErrorKind::ConnectionReset
            | ErrorKind::BrokenPipe
            | ErrorKind::UnexpectedEof,
        ) => Event::ProbeFailed(neighbour, FailureKind::ClosedPort),
        Err(_) => Event::ProbeFailed(neighbour, FailureKind::Unresponsive),
    };
    (neighbour, answered.ok(), event)
}

/// That an old connection is closed says nothing; only a new one can be refused.
async fn exchange(node: &Node, address: Address, link: Option<Link>) -> io::Result<Link> {
    let call = async |mut link: Link| {
        link.call(ApiVersion(0), &ApiVersionsRequest::default(), PATIENCE)
            .await?;
        io::Result::Ok(link)
    };
    if let Some(link) = link.filter(|link| link.is_good_for(&address, node.clock.now()))
        && let Ok(link) = call(link).await
    {
        return Ok(link);
    }
    call(Link::open(address, node.nodes.as_ref(), &*node.clock).await?).await
}
