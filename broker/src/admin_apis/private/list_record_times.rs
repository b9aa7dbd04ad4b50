//! ListRecordTimes: a group coordinator asks for the times of the records that its groups will read next.

use broker_data_path::request::context::RequestContext;
use broker_services::record_times;
use wire::messages::{ListRecordTimesRequest, ListRecordTimesResponse};

use super::errors;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ListRecordTimesRequest) -> ListRecordTimesResponse {
    if !ctx.authorize_inter_broker() {
        return errors::deny(&ctx, &request);
    }
    record_times::respond(&ctx.services, &ctx.image, &request).await
}
