//! Converts the requests of private APIs to the tagged fields in which brokers of earlier releases take them.

use bytes::Bytes;

use crate::error::ErrorCode;
use crate::message::Request;
use crate::messages::describe_quorum::{SchemaFetch, SchemaRequest, SchemaResponse};
use crate::messages::{
    self, DescribeQuorumRequest, DescribeQuorumResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

/// A private request that a broker without its API may still serve.
pub trait Fallback: Request {
    /// The Kafka request that has the tagged fields.
    type Carrier: Request;

    /// Returns a request that is otherwise empty, so a broker that ignores the fields does nothing and responds at once.
    fn to_carrier(&self) -> Self::Carrier;

    /// Converts the response. Returns `None` if it lacks the result.
    fn from_carrier(response: <Self::Carrier as Request>::Response) -> Option<Self::Response>;
}

impl Fallback for messages::DescribeBrokerRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            include_broker_report: true,
            include_controller_statuses: self.include_controller_statuses,
            include_mirror_partitions: self.include_mirror_partitions,
            include_clients: self.include_clients,
            include_position_lags: self.include_position_lags,
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        Some(messages::DescribeBrokerResponse {
            error_code: response.error_code,
            report: non_empty(response.broker_report)?,
        })
    }
}

impl Fallback for messages::SyncMirrorRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            include_broker_report: true,
            include_mirror_partitions: true,
            sync_mirror: self.mirror.clone(),
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        Some(messages::SyncMirrorResponse {
            error_code: response.error_code,
            report: non_empty(response.broker_report)?,
        })
    }
}

impl Fallback for messages::AlterMirrorRequest {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        IncrementalAlterConfigsRequest {
            mirror_command: self.command.clone(),
            ..Default::default()
        }
    }

    fn from_carrier(mut response: IncrementalAlterConfigsResponse) -> Option<Self::Response> {
        let result = response.responses.pop()?;
        Some(messages::AlterMirrorResponse {
            throttle_time_ms: response.throttle_time_ms,
            error_code: result.error_code,
            error_message: result.error_message,
        })
    }
}

impl Fallback for messages::DescribePoliciesRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            include_broker_report: true,
            include_policies: true,
            proposed_policy: self.proposed_policy.clone(),
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        Some(messages::DescribePoliciesResponse {
            error_code: response.error_code,
            report: non_empty(response.broker_report)?,
        })
    }
}

impl Fallback for messages::AlterPolicyRequest {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        IncrementalAlterConfigsRequest {
            policy_name: self.name.clone(),
            policy: self.policy.clone(),
            validate_only: self.validate_only,
            ..Default::default()
        }
    }

    fn from_carrier(mut response: IncrementalAlterConfigsResponse) -> Option<Self::Response> {
        let result = response.responses.pop()?;
        Some(messages::AlterPolicyResponse {
            throttle_time_ms: response.throttle_time_ms,
            error_code: result.error_code,
            error_message: result.error_message,
        })
    }
}

impl Fallback for messages::CallSchemaRegistryRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            schema_request: SchemaRequest {
                method: self.method.clone(),
                target: self.target.clone(),
                body: self.body.clone(),
                ..Default::default()
            },
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        let SchemaResponse { status, code, body } = response.schema_response;
        Some(messages::CallSchemaRegistryResponse {
            error_code: response.error_code,
            status,
            code,
            body,
        })
    }
}

impl Fallback for messages::ForwardSchemaWriteRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            schema_request: SchemaRequest {
                method: self.method.clone(),
                target: self.target.clone(),
                body: self.body.clone(),
                principal: self.principal.clone(),
                host: self.host.clone(),
            },
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        let SchemaResponse { status, code, body } = response.schema_response;
        Some(messages::ForwardSchemaWriteResponse {
            error_code: response.error_code,
            status,
            code,
            body,
        })
    }
}

impl Fallback for messages::FetchSchemasRequest {
    type Carrier = DescribeQuorumRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeQuorumRequest {
            schema_fetch: SchemaFetch {
                topic_id: self.topic_id,
                offset: self.offset,
                leader_epoch: self.leader_epoch,
                batch_epoch: self.batch_epoch,
            },
            ..Default::default()
        }
    }

    fn from_carrier(response: DescribeQuorumResponse) -> Option<Self::Response> {
        let log = response.schema_log;
        log.is_served.then_some(messages::FetchSchemasResponse {
            error_code: ErrorCode::NONE,
            has_diverged: log.has_diverged,
            leader_epoch: log.leader_epoch,
            next_offset: log.next_offset,
            high_watermark: log.high_watermark,
            batches: log.batches,
        })
    }
}

fn non_empty(report: Bytes) -> Option<Bytes> {
    (!report.is_empty()).then_some(report)
}
