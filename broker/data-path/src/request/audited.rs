//! Adds administrative requests to the audit log, with their outcomes.

use audit::AdminRequest;
use futures::FutureExt as _;
use server::Authorize as _;
use wire::ApiKey;

use super::decode::RawRequest;
use super::response::{HandlerResult, HandlerState, HandlerStep};

/// Starts a handler.
pub fn run(handler: fn(RawRequest) -> HandlerState, request: RawRequest) -> HandlerState {
    let Some(audited) = begin(&request) else {
        return handler(request);
    };
    let finish = |result: &HandlerResult| {
        if let HandlerResult::Send(response) = result {
            audited.finish(response.errors());
        }
    };
    let mut state = handler(request);
    if let HandlerState::Completed(result) = &state {
        finish(result);
    } else if let HandlerState::InFlight(steps) = &mut state
        && let Some(last) = steps.pop()
    {
        steps.push(Box::pin(last.inspect(|step| {
            if let HandlerStep::Completed(result) = step {
                finish(result);
            }
        })));
    }
    state
}

fn begin(RawRequest { ctx, header, body }: &RawRequest) -> Option<AdminRequest> {
    let (log, client) = ctx.audit();
    // Coordinators write markers for every transaction, and an operator only to abort a hanging one.
    if !log.is_enabled() || (header.api_key == ApiKey::WriteTxnMarkers && ctx.is_broker_client()) {
        return None;
    }
    AdminRequest::begin(log, client, header, body)
}
