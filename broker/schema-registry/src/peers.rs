//! The calls to the leader of the registry's topic.

use std::time::Duration;

use broker_network::peers::broker_client::BrokerAddress;
use broker_network::peers::{PeerQueues, PeerRequest};
use broker_state::Node;
use ids::BrokerId;
use metadata::image::Image;

use super::topic::SchemasTopic;

/// Sends a call to the leader. Returns `None` if it does not respond, or loses its leadership meanwhile.
pub async fn call_leader<Q: PeerRequest>(
    node: &Node,
    queues: &PeerQueues<Q>,
    leader: BrokerId,
    call: Q,
    timeout: Duration,
) -> Option<Q::Output> {
    let address = BrokerAddress::from_image(
        &node.published.load().image,
        leader,
        &node.settings.inter_broker_listener,
    )?;
    let has_changed =
        |image: &Image| !matches!(SchemasTopic::find(image), Ok(Some(topic)) if topic.leader == Some(leader));
    tokio::select! {
        biased;
        result = queues.call(address, call, timeout) => result.ok(),
        () = node.wait_for_image(has_changed) => None,
    }
}
