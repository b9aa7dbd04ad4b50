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
use crate::quotas::Meter;

/// What becomes of a request.
pub enum Answer {
    /// To be sent.
    Send(Response),
    /// Nothing is sent: acks=0.
    Nothing,
    /// The connection must be closed, after earlier answers are sent.
    Close,
}

/// Something that a request at work reports.
pub enum Step {
    /// Everything that it appends is appended or refused (Produce only).
    Appended,
    /// It ended.
    Ended(Answer),
}

/// A report that is still to come.
pub type Later<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// How far a request is when its handler returns.
pub enum Begun {
    /// It ended.
    Ended(Answer),
    /// Everything that it appends is appended or refused, and its end will come (Produce only).
    Appended(Later<Step>),
    /// These reports will come, one of them its end.
    AtWork(SmallVec<[Later<Step>; 2]>),
}

/// A request whose only report is its end.
pub fn at_work(answering: impl Future<Output = Answer> + Send + 'static) -> Begun {
    Begun::AtWork(smallvec![Box::pin(answering.map(Step::Ended)) as Later<Step>])
}

/// A response without records that says for how long its client is to wait: because of what he took here, or as the handler found
/// out elsewhere.
pub fn metered<M: Message>(
    header: &RequestHeader,
    version: ApiVersion,
    meter: &Meter,
    mut response: M,
) -> Answer {
    let mut throttle = meter.throttle();
    if let Some(told) = response.throttle_time_ms_mut() {
        throttle = throttle.max(Duration::from_millis(u64::try_from(*told).unwrap_or(0)));
        *told = in_millis(throttle);
    }
    match plain(header, version, &response) {
        Answer::Send(response) => Answer::Send(response.throttled(throttle)),
        other => other,
    }
}

/// As clients are told a time to wait: less than a millisecond is one, or they would come too early.
pub fn in_millis(throttle: Duration) -> i32 {
    i32::try_from(throttle.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX)
}

/// A response without records.
pub fn plain<M: Message>(header: &RequestHeader, version: ApiVersion, response: &M) -> Answer {
    match frame::response(header.api_key, version, header.correlation_id, response) {
        Ok(encoded) => Answer::Send(Response::plain(encoded)),
        Err(error) => {
            error!(api = %header.api_key, %version, %error, "a response cannot be written");
            Answer::Close
        }
    }
}
