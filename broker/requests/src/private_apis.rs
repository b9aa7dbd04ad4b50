//! The error responses of the private APIs.

use audit::{Event, Kind, Resource};
use metadata::security::{CLUSTER_NAME, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::{ErrorCode, messages};

use crate::context::RequestContext;

/// Lets this crate implement [`ErrorResponse`] for the requests of `wire`, despite Rust's orphan rule.
pub struct Local;

/// Adds a denied call to the audit log, where the authorizer's event names only the missing permission.
pub fn audit_denied(ctx: &RequestContext, operation: &str, resource: Resource) {
    let (log, client) = ctx.audit();
    log.record(|| Event::new(Kind::Denial, client, operation, vec![resource]));
}

/// Audits a denied call that concerns the whole cluster, and returns its response.
pub fn deny<R: ErrorResponse<RequestContext, Local>>(ctx: &RequestContext, request: &R) -> R::Response {
    let cluster = Resource::new(ResourceType::Cluster.name(), &CLUSTER_NAME);
    audit_denied(ctx, R::KEY.name(), cluster);
    fail(ctx, request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
}

/// Returns a response that has only an error code.
pub fn fail<R: ErrorResponse<RequestContext, Local>>(
    ctx: &RequestContext,
    request: &R,
    code: ErrorCode,
) -> R::Response {
    request
        .error_response(ctx, code)
        .expect("every private API has a response")
}

macro_rules! error_responses {
    ($($request:ident),*) => {$(
        impl ErrorResponse<RequestContext, Local> for messages::$request {
            fn error_response(&self, _: &RequestContext, error_code: ErrorCode) -> Option<Self::Response> {
                type Response = <messages::$request as wire::Request>::Response;
                Some(Response { error_code, ..Default::default() })
            }
        }
    )*};
}

error_responses!(
    DescribeBrokerRequest,
    SyncMirrorRequest,
    AlterMirrorRequest,
    DescribePoliciesRequest,
    CallSchemaRegistryRequest,
    ForwardSchemaWriteRequest,
    FetchSchemasRequest,
    ListRecordTimesRequest,
    ReadReplicaRequest,
    DescribeRepairsRequest,
    AlterRepairsRequest,
    DescribeGroupActivityRequest,
    DescribeTrafficRequest
);
