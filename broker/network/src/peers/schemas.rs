//! The schema registry's calls between brokers: FetchSchemas and ForwardSchemaWrite.

use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use wire::messages::DescribeQuorumRequest;
use wire::{ApiKey, ApiVersion, Fallback};

use super::broker_client::BrokerClient;
use super::queues::PeerRequest;

/// The version of DescribeQuorum in which earlier releases take these calls.
const CARRIER_VERSION: ApiVersion = ApiVersion(2);

impl<R: Fallback<Carrier = DescribeQuorumRequest> + 'static> PeerRequest for R {
    type Request = R;
    type Output = R::Response;
    const API: ApiKey = R::KEY;
    const VERSIONS: RangeInclusive<i16> = 0..=0;

    fn can_join(&self, _: &Self) -> bool {
        false
    }

    fn build_request(all: &[R]) -> R {
        all[0].clone()
    }

    fn parse_response(_: &[R], response: R::Response) -> Vec<R::Response> {
        vec![response]
    }

    async fn fall_back(
        client: &mut BrokerClient,
        request: &R,
        timeout: Duration,
    ) -> io::Result<Option<R::Response>> {
        let response = client
            .call(CARRIER_VERSION, &request.to_carrier(), timeout)
            .await?;
        Ok(R::from_carrier(response))
    }
}
