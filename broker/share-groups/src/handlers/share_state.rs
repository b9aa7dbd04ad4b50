//! The APIs of the share coordinator, which only brokers call (H-13).

use std::iter::repeat;

use broker_requests::context::RequestContext;
use coordinator_core::CoordinatorType;
use coordinator_core::error_codes::code_for_coordinator;
use futures::future::join_all;
use server::ErrorResponse;
use share_groups_core::Request;
use share_groups_core::error_codes::code_for_share_state;
use wire::ErrorCode;
use wire::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest,
};

use super::local::Local;
use crate::state_api::{StateApi, StateResult};

/// Handles a request of any of the APIs.
pub async fn handle<R: StateApi>(ctx: RequestContext, request: R) -> R::Response {
    if !ctx.authorize_inter_broker() {
        return request.response(repeat(Err((ErrorCode::CLUSTER_AUTHORIZATION_FAILED, None))));
    }
    let results = join_all(request.requests().into_iter().map(|request| call(&ctx, request))).await;
    request.response(results.into_iter())
}

async fn call(ctx: &RequestContext, request: Option<Request>) -> StateResult {
    let invalid = || {
        (
            ErrorCode::INVALID_REQUEST,
            Some("the group ID is empty, or a delivery state is unknown".to_owned()),
        )
    };
    let request = request
        .filter(|request| !request.key.group.is_empty())
        .ok_or_else(invalid)?;
    let key = request.key.coordinator_key();
    let partition =
        coordinator_core::local_coordinator_partition(&ctx.image, ctx.node.id, CoordinatorType::Share, &key);
    match ctx.node.coordinators.call(partition, request).await {
        Ok(reply) => reply.map_err(|refusal| (code_for_share_state(refusal), Some(refusal.to_string()))),
        Err(reason) => Err((code_for_coordinator(reason), None)),
    }
}

macro_rules! error_response {
    ($($request:ty),*) => {$(
        impl ErrorResponse<RequestContext, Local> for $request {
            fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<Self::Response> {
                Some(self.response(repeat(Err((code, None)))))
            }
        }
    )*};
}

error_response!(
    InitializeShareGroupStateRequest,
    ReadShareGroupStateRequest,
    WriteShareGroupStateRequest,
    DeleteShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest
);
