//! ListRecordTimes: a group coordinator asks for the times of the records that its groups will read next.

use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use wire::messages::{ListRecordTimesRequest, ListRecordTimesResponse};

use crate::lag::record_times;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ListRecordTimesRequest) -> ListRecordTimesResponse {
    if !ctx.authorize_inter_broker() {
        return private_apis::deny(&ctx, &request);
    }
    record_times::respond(&ctx.storage, &ctx.image, &request).await
}
