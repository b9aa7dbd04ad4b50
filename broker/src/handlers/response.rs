//! The results of a handler: an immediate response, or pending progress reports.
//!
//! This module must not know an API.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use futures::FutureExt;
use partition_log::FileSlice;
use smallvec::{SmallVec, smallvec};
use wire::{ApiVersion, Message, RequestHeader, frame};

use crate::metrics::Requester;
use crate::net::response::Response;
use crate::quotas::QuotaMeter;

/// The final result of a request.
pub enum HandlerResult {
    Send(Response),
    /// Nothing is sent: acks=0.
    NoResponse,
    /// Close the connection after earlier responses are sent.
    Close,
}

/// A progress report from a running request.
pub enum HandlerStep {
    /// Every batch is appended or rejected (Produce only).
    Appended,
    Completed(HandlerResult),
}

/// A pending progress report.
pub type PendingStep<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The state of a request when its handler returns.
pub enum HandlerState {
    Completed(HandlerResult),
    /// Every batch is appended or rejected, and completion is pending (Produce only).
    Appended(PendingStep<HandlerStep>),
    /// These reports are pending; one of them is the completion.
    InFlight(SmallVec<[PendingStep<HandlerStep>; 2]>),
}

/// Wraps a future whose only report is the completion.
pub fn in_flight(future: impl Future<Output = HandlerResult> + Send + 'static) -> HandlerState {
    HandlerState::InFlight(smallvec![
        Box::pin(future.map(HandlerStep::Completed)) as PendingStep<HandlerStep>
    ])
}

/// Encodes a response without records and sets its throttle time to the larger of this broker's quota throttle and the
/// value that the handler set.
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

/// Encodes a response whose slot `n` refers to slice `n`. A client's response is charged to its fetch quota.
pub fn respond_with_records<M: Message>(
    header: &RequestHeader,
    version: ApiVersion,
    meter: &QuotaMeter,
    (mut response, slices): (M, &[FileSlice]),
    requester: Requester,
) -> HandlerResult {
    let encode = |response: &M| frame::response(header.api_key, version, header.correlation_id, response);
    let mut throttle = Duration::ZERO;
    let mut encoded = encode(&response);
    if let (Requester::Client, Ok(whole)) = (requester, &encoded) {
        throttle = meter.record_fetch(whole.size()).max(meter.throttle_time());
        if !throttle.is_zero()
            && let Some(throttle_ms) = response.throttle_time_ms_mut()
        {
            *throttle_ms = throttle_time_ms(throttle);
            encoded = encode(&response);
        }
    }
    match encoded {
        Ok(encoded) => HandlerResult::Send(
            Response::with_slices(encoded, slices)
                .requester(requester)
                .with_throttle(throttle),
        ),
        Err(error) => {
            tracing::error!(%error, api = %header.api_key, "cannot encode a response; closing the connection");
            HandlerResult::Close
        }
    }
}

/// Converts a throttle time to milliseconds, rounding up so that clients do not return too early.
pub fn throttle_time_ms(throttle: Duration) -> i32 {
    i32::try_from(throttle.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX)
}

/// Encodes a response without records.
pub fn respond<M: Message>(header: &RequestHeader, version: ApiVersion, response: &M) -> HandlerResult {
    let encoded = server::response::encode(header, version, response);
    encoded.map_or(HandlerResult::Close, |encoded| {
        HandlerResult::Send(Response::new(encoded))
    })
}
