//! The schema registry's calls between brokers. They are extensions of DescribeQuorum.

use std::ops::RangeInclusive;

use wire::ApiKey;
use wire::messages::describe_quorum::{SchemaFetch, SchemaLog, SchemaRequest, SchemaResponse};
use wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};

use super::queues::PeerRequest;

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
