//! The results of a handler: an immediate response, or pending progress reports.
//!
//! This module must not know an API.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use broker_metrics::Requester;
use broker_network::sockets::response::Response;
use local_log::FileSlice;
use smallvec::SmallVec;
use wire::{ApiVersion, Encoded, Message, RequestHeader, frame};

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
    InFlight(SmallVec<PendingStep<HandlerStep>, 2>),
}

/// Returns the state of a request whose only report is its completion.
pub fn in_flight(completion: PendingStep<HandlerStep>) -> HandlerState {
    HandlerState::InFlight(SmallVec::from([completion]))
}

/// Encodes a response without records and sets its throttle time to the larger of this broker's quota throttle and the
/// value that the handler set.
pub fn respond_throttled<M: Message>(
    header: &RequestHeader,
    version: ApiVersion,
    meter: &QuotaMeter,
    mut response: M,
) -> HandlerResult {
    let throttle = apply_throttle(meter, response.throttle_time_ms_mut());
    send_or_close(server::response::encode(header, version, &response), throttle)
}

fn apply_throttle(meter: &QuotaMeter, throttle_ms: Option<&mut i32>) -> Duration {
    let mut throttle = meter.throttle_time();
    if let Some(throttle_ms) = throttle_ms {
        throttle = throttle.max(Duration::from_millis(u64::try_from(*throttle_ms).unwrap_or(0)));
        *throttle_ms = throttle_time_ms(throttle);
    }
    throttle
}

fn send_or_close(encoded: Option<Encoded>, throttle: Duration) -> HandlerResult {
    match encoded {
        Some(encoded) => HandlerResult::Send(Response::new(encoded).with_throttle(throttle)),
        None => HandlerResult::Close,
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
    send_or_close(
        server::response::encode(header, version, response),
        Duration::ZERO,
    )
}
