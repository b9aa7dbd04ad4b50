//! The calls to the leader of the registry's topic. They are extensions of DescribeQuorum.

use std::ops::RangeInclusive;
use std::time::Duration;

use ids::BrokerId;
use metadata::image::Image;
use wire::ApiKey;
use wire::messages::describe_quorum::{SchemaFetch, SchemaLog, SchemaRequest, SchemaResponse};
use wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};

use super::topic::SchemasTopic;
use crate::node::Node;
use crate::peers::broker_client::BrokerAddress;
use crate::peers::{PeerQueues, PeerRequest};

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

impl PeerRequest for SchemaFetch {
    type Request = DescribeQuorumRequest;
    type Output = SchemaLog;
    const API: ApiKey = ApiKey::DescribeQuorum;
    const VERSIONS: RangeInclusive<i16> = 2..=2;

    fn can_join(&self, _: &Self) -> bool {
        false
    }

    fn build_request(all: &[Self]) -> DescribeQuorumRequest {
        DescribeQuorumRequest {
            schema_fetch: all[0].clone(),
            ..Default::default()
        }
    }

    fn parse_response(_: &[Self], response: DescribeQuorumResponse) -> Vec<SchemaLog> {
        vec![response.schema_log]
    }
}

impl PeerRequest for SchemaRequest {
    type Request = DescribeQuorumRequest;
    type Output = SchemaResponse;
    const API: ApiKey = ApiKey::DescribeQuorum;
    const VERSIONS: RangeInclusive<i16> = 2..=2;

    fn can_join(&self, _: &Self) -> bool {
        false
    }

    fn build_request(all: &[Self]) -> DescribeQuorumRequest {
        DescribeQuorumRequest {
            schema_request: all[0].clone(),
            ..Default::default()
        }
    }

    fn parse_response(_: &[Self], response: DescribeQuorumResponse) -> Vec<SchemaResponse> {
        vec![response.schema_response]
    }
}
