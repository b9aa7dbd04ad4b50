//! How a handler is started: its request is decoded, and a panic becomes an answer in the API's own shape.
//!
//! Must not: let a panic of one handler reach another connection.

use std::future::Future;
use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use tracing::{debug, error};
use wire::{Reader, RequestHeader};

use super::context::{ErrorResponse, RequestContext};
use super::response::{HandlerResult, HandlerState, HandlerStep, PendingStep, in_flight, respond_throttled};
use crate::errors;

/// A request that no handler has seen yet.
pub struct RawRequest {
    /// What surrounds it.
    pub ctx: RequestContext,
    /// Its header.
    pub header: RequestHeader,
    /// The rest of its frame.
    pub body: Reader,
}

impl RawRequest {
    /// For a handler that answers at once.
    pub fn run_sync<R: ErrorResponse + 'static>(
        self,
        handler: fn(&RequestContext, &R) -> R::Response,
    ) -> HandlerState {
        self.dispatch(move |ctx, header, request: R| {
            let response = handler(&ctx, &request);
            HandlerState::Completed(respond_throttled(&header, ctx.version, &ctx.meter, response))
        })
    }

    /// For a handler that answers at once, except where the connection is to be closed instead. So it is where an answer that
    /// tells where brokers are would name nobody, as in a broker that leaves as the last one: clients take an empty answer for
    /// the state of the cluster and forget every address, but without one they try their others.
    pub fn run_sync_or_close<R: ErrorResponse + 'static>(
        self,
        should_close: fn(&RequestContext, &R) -> bool,
        handler: fn(&RequestContext, &R) -> R::Response,
    ) -> HandlerState {
        self.dispatch(move |ctx, header, request: R| {
            HandlerState::Completed(match should_close(&ctx, &request) {
                true => HandlerResult::Close,
                false => respond_throttled(&header, ctx.version, &ctx.meter, handler(&ctx, &request)),
            })
        })
    }

    /// For a handler that has to wait for others.
    pub fn run_async<R, F>(self, handler: fn(RequestContext, R) -> F) -> HandlerState
    where
        R: ErrorResponse + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.dispatch(move |ctx, header, request: R| {
            in_flight(async move {
                let (version, meter) = (ctx.version, ctx.meter.clone());
                respond_throttled(&header, version, &meter, handler(ctx, request).await)
            })
        })
    }

    /// For a handler that has to wait for others, except where the connection is to be closed instead.
    pub fn run_async_or_close<R, F>(
        self,
        should_close: fn(&R) -> bool,
        handler: fn(RequestContext, R) -> F,
    ) -> HandlerState
    where
        R: ErrorResponse + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.dispatch(move |ctx, header, request: R| match should_close(&request) {
            true => HandlerState::Completed(HandlerResult::Close),
            false => in_flight(async move {
                let (version, meter) = (ctx.version, ctx.meter.clone());
                respond_throttled(&header, version, &meter, handler(ctx, request).await)
            }),
        })
    }

    /// For a handler that reports by itself how far it is.
    pub fn dispatch<R: ErrorResponse + 'static>(
        self,
        start: impl FnOnce(RequestContext, RequestHeader, R) -> HandlerState,
    ) -> HandlerState {
        let RawRequest {
            ctx,
            header,
            mut body,
        } = self;
        let body_copy = body.clone();
        let request = match R::decode(ctx.version, &mut body) {
            Ok(request) => request,
            Err(error) => {
                debug!(%error, host = %ctx.client_host, "cannot decode a request; closing the connection");
                return HandlerState::Completed(HandlerResult::Close);
            }
        };
        let (saved_ctx, saved_header) = (ctx.clone(), header.clone());
        let started = std::panic::catch_unwind(AssertUnwindSafe(|| start(ctx, header, request)));
        let mut state = match started {
            Err(_) => {
                return HandlerState::Completed(panic_response::<R>(&saved_ctx, &saved_header, body_copy));
            }
            Ok(state) => state,
        };
        let guarded = |end: PendingStep<HandlerStep>| -> PendingStep<HandlerStep> {
            Box::pin(AssertUnwindSafe(end).catch_unwind().map(move |step| {
                step.unwrap_or_else(|_| {
                    HandlerStep::Completed(panic_response::<R>(&saved_ctx, &saved_header, body_copy))
                })
            }))
        };
        match state {
            HandlerState::Completed(_) => {}
            HandlerState::Appended(end) => state = HandlerState::Appended(guarded(end)),
            HandlerState::InFlight(ref mut steps) => {
                let end = steps.pop().map(guarded);
                steps.extend(end);
            }
        }
        state
    }
}

/// The answer of a handler that panicked.
fn panic_response<R: ErrorResponse>(
    ctx: &RequestContext,
    header: &RequestHeader,
    mut body: Reader,
) -> HandlerResult {
    error!(api = %header.api_key, version = %header.api_version, "a request handler panicked; failing its request");
    let rejected = R::decode(ctx.version, &mut body)
        .ok()
        .and_then(|request| request.error_response(ctx, errors::HANDLER_PANICKED));
    rejected.map_or(HandlerResult::Close, |response| {
        respond_throttled(header, ctx.version, &ctx.meter, response)
    })
}
