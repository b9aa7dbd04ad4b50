//! Starts a handler: decodes the request, and turns a panic into the API's own error response.
//!
//! This module must not let a handler's panic affect another connection.

use std::future::Future;
use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use server::ErrorResponse;
use tracing::{debug, error};
use wire::{Reader, RequestHeader};

use super::context::RequestContext;
use super::response::{HandlerResult, HandlerState, HandlerStep, PendingStep, in_flight, respond_throttled};
use crate::errors;

/// A request whose body is not decoded yet.
pub struct RawRequest {
    pub ctx: RequestContext,
    pub header: RequestHeader,
    pub body: Reader,
}

impl RawRequest {
    /// Runs a handler that responds immediately.
    pub fn run_sync<R: ErrorResponse<RequestContext> + 'static>(
        self,
        handler: fn(&RequestContext, &R) -> R::Response,
    ) -> HandlerState {
        self.dispatch(move |ctx, header, request: R| {
            let response = handler(&ctx, &request);
            HandlerState::Completed(respond_throttled(&header, ctx.version, &ctx.meter, response))
        })
    }

    /// Runs a handler that responds immediately, unless `should_close` says to close the connection. This is for
    /// responses that would list no brokers, as on the last broker to shut down. Clients take an empty list as the
    /// cluster's state and forget every address, whereas after a disconnect they try their other addresses.
    pub fn run_sync_or_close<R: ErrorResponse<RequestContext> + 'static>(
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

    /// Runs an asynchronous handler.
    pub fn run_async<R, F>(self, handler: fn(RequestContext, R) -> F) -> HandlerState
    where
        R: ErrorResponse<RequestContext> + Send + 'static,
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

    /// Runs an asynchronous handler, unless `should_close` says to close the connection.
    pub fn run_async_or_close<R, F>(
        self,
        should_close: fn(&R) -> bool,
        handler: fn(RequestContext, R) -> F,
    ) -> HandlerState
    where
        R: ErrorResponse<RequestContext> + Send + 'static,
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

    /// Runs a handler that reports its own progress.
    pub fn dispatch<R: ErrorResponse<RequestContext> + 'static>(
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

/// Builds the response for a handler that panicked.
fn panic_response<R: ErrorResponse<RequestContext>>(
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
