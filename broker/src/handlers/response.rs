//! What becomes of a request: an answer at once, or reports that are still to come.
//!
//! Must not: know an API.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use futures::FutureExt;
use smallvec::{SmallVec, smallvec};
use tracing::error;
use wire::{ApiVersion, Message, RequestHeader, frame};

use crate::net::response::Response;
use crate::quotas::QuotaMeter;

/// What becomes of a request.
pub enum HandlerResult {
    /// To be sent.
    Send(Response),
    /// Nothing is sent: acks=0.
    NoResponse,
    /// The connection must be closed, after earlier answers are sent.
    Close,
}

/// Something that a request at work reports.
pub enum HandlerStep {
    /// Everything that it appends is appended or refused (Produce only).
    Appended,
    /// It ended.
    Completed(HandlerResult),
}

/// A report that is still to come.
pub type PendingStep<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// How far a request is when its handler returns.
pub enum HandlerState {
    /// It ended.
    Completed(HandlerResult),
    /// Everything that it appends is appended or refused, and its end will come (Produce only).
    Appended(PendingStep<HandlerStep>),
    /// These reports will come, one of them its end.
    InFlight(SmallVec<[PendingStep<HandlerStep>; 2]>),
}

/// A request whose only report is its end.
pub fn in_flight(future: impl Future<Output = HandlerResult> + Send + 'static) -> HandlerState {
    HandlerState::InFlight(smallvec![
        Box::pin(future.map(HandlerStep::Completed)) as PendingStep<HandlerStep>
    ])
}

/// A response without records that says for how long its client is to wait: because of what he took here, or as the handler found
/// out elsewhere.
pub fn respond_throttled<M: Message>(
    header: &RequestHeader,
    version: ApiVersion,
    meter: &QuotaMeter,
    mut response: M,
) -> HandlerResult {
    let mut throttle = meter.throttle_time();
    if let Some(throttle_ms) = response.throttle_time_ms_mut() {
        throttle = throttle.max(Duration::from_millis(u64::try_from(*throttle_ms).unwrap_or(0)));
        *throttle_ms = throttle_time_ms(throttle);
    }
    match respond(header, version, &response) {
        HandlerResult::Send(response) => HandlerResult::Send(response.with_throttle(throttle)),
        other => other,
    }
}

/// As clients are told a time to wait: less than a millisecond is one, or they would come too early.
pub fn throttle_time_ms(throttle: Duration) -> i32 {
    i32::try_from(throttle.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX)
}

/// A response without records.
pub fn respond<M: Message>(header: &RequestHeader, version: ApiVersion, response: &M) -> HandlerResult {
    match frame::response(header.api_key, version, header.correlation_id, response) {
        Ok(encoded) => HandlerResult::Send(Response::new(encoded)),
        Err(error) => {
            error!(api = %header.api_key, %version, %error, "cannot encode a response; closing the connection");
            HandlerResult::Close
        }
    }
}
