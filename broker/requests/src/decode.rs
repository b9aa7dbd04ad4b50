//! Starts a handler: decodes the request, and turns a panic into the API's own error response.
//!
//! This module must not let a handler's panic affect another connection.

use std::future::Future;
use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use server::ErrorResponse;
use server::errors::HANDLER_PANICKED;
use tracing::{debug, error};
use wire::{DecodeError, Reader, RequestHeader};

use super::context::RequestContext;
use super::response::{HandlerResult, HandlerState, HandlerStep, PendingStep, in_flight, respond_throttled};

type ErrorResponseFn = fn(&RequestContext, &RequestHeader, Reader) -> HandlerResult;

/// A request whose body is not decoded yet.
pub struct RawRequest {
    pub ctx: RequestContext,
    pub header: RequestHeader,
    pub body: Reader,
}

impl RawRequest {
    /// Runs a handler that responds immediately.
    pub fn run_sync<R: ErrorResponse<RequestContext, L> + 'static, L>(
        self,
        handler: impl Fn(&RequestContext, &R) -> R::Response,
    ) -> HandlerState {
        self.run_sync_or_close(|_, _| false, handler)
    }

    /// Runs a handler that responds immediately, unless `should_close` requires a disconnect. This is for
    /// responses that would list no brokers, as on the last broker to shut down. Clients take an empty list as the
    /// cluster's state and forget every address, whereas after a disconnect they try their other addresses.
    pub fn run_sync_or_close<R: ErrorResponse<RequestContext, L> + 'static, L>(
        self,
        should_close: fn(&RequestContext, &R) -> bool,
        handler: impl Fn(&RequestContext, &R) -> R::Response,
    ) -> HandlerState {
        self.dispatch(move |ctx, header, request: R| {
            HandlerState::Completed(if should_close(&ctx, &request) {
                HandlerResult::Close
            } else {
                respond_throttled(&header, ctx.version, &ctx.meter, handler(&ctx, &request))
            })
        })
    }

    /// Runs an asynchronous handler.
    pub fn run_async<R, L, F>(self, handler: fn(RequestContext, R) -> F) -> HandlerState
    where
        R: ErrorResponse<RequestContext, L> + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.run_async_or_close(|_| false, handler)
    }

    /// Runs an asynchronous handler, unless `should_close` requires a disconnect.
    pub fn run_async_or_close<R, L, F>(
        self,
        should_close: fn(&R) -> bool,
        handler: fn(RequestContext, R) -> F,
    ) -> HandlerState
    where
        R: ErrorResponse<RequestContext, L> + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.dispatch(move |ctx, header, request: R| {
            if should_close(&request) {
                HandlerState::Completed(HandlerResult::Close)
            } else {
                respond_async(ctx, header, move |ctx| handler(ctx, request))
            }
        })
    }

    /// Runs an asynchronous handler that needs the state of its feature.
    pub fn run_async_with<S, R, L, F>(self, state: &S, handler: fn(RequestContext, S, R) -> F) -> HandlerState
    where
        S: Clone + Send + 'static,
        R: ErrorResponse<RequestContext, L> + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.dispatch(move |ctx, header, request: R| {
            let state = state.clone();
            respond_async(ctx, header, move |ctx| handler(ctx, state, request))
        })
    }

    /// Runs a handler that reports its own progress.
    pub fn dispatch<R: ErrorResponse<RequestContext, L> + 'static, L>(
        self,
        start: impl Fn(RequestContext, RequestHeader, R) -> HandlerState,
    ) -> HandlerState {
        let decode_and_start = |mut raw: RawRequest| match R::decode(raw.ctx.version, &mut raw.body) {
            Ok(request) => start(raw.ctx, raw.header, request),
            Err(error) => close_after_decode_error(&raw.ctx, &error),
        };
        self.run_guarded(&decode_and_start, error_response::<R, L>)
    }

    fn run_guarded(
        self,
        start: &dyn Fn(RawRequest) -> HandlerState,
        error_response: ErrorResponseFn,
    ) -> HandlerState {
        let on_panic = PanicGuard {
            ctx: self.ctx.clone(),
            header: self.header.clone(),
            body: self.body.clone(),
            error_response,
        };
        on_panic.catch_panics(std::panic::catch_unwind(AssertUnwindSafe(|| start(self))))
    }
}

fn respond_async<F: Future<Output: wire::Message> + Send>(
    ctx: RequestContext,
    header: RequestHeader,
    handler: impl FnOnce(RequestContext) -> F + Send + 'static,
) -> HandlerState {
    in_flight(Box::pin(async move {
        let version = ctx.version;
        let meter = ctx.meter.clone();
        let response = handler(ctx).await;
        HandlerStep::Completed(respond_throttled(&header, version, &meter, response))
    }))
}

fn close_after_decode_error(ctx: &RequestContext, error: &DecodeError) -> HandlerState {
    debug!(%error, host = %ctx.client_host, "cannot decode a request; closing the connection");
    HandlerState::Completed(HandlerResult::Close)
}

/// A copy of a request, for the response to it if its handler panics. It is not generic, so that its code is compiled once
/// instead of once for each API.
struct PanicGuard {
    ctx: RequestContext,
    header: RequestHeader,
    body: Reader,
    error_response: ErrorResponseFn,
}

impl PanicGuard {
    /// Turns a panic of the handler, now or in its last pending step, into the error response.
    fn catch_panics(self, started: std::thread::Result<HandlerState>) -> HandlerState {
        match started {
            Err(_) => HandlerState::Completed(self.respond()),
            Ok(completed @ HandlerState::Completed(_)) => completed,
            Ok(HandlerState::Appended(last)) => HandlerState::Appended(self.catch_step_panics(last)),
            Ok(HandlerState::InFlight(mut steps)) => {
                if let Some(last) = steps.pop() {
                    steps.push(self.catch_step_panics(last));
                }
                HandlerState::InFlight(steps)
            }
        }
    }

    fn catch_step_panics(self, step: PendingStep<HandlerStep>) -> PendingStep<HandlerStep> {
        let caught = AssertUnwindSafe(step).catch_unwind();
        Box::pin(caught.map(move |step| step.unwrap_or_else(|_| HandlerStep::Completed(self.respond()))))
    }

    fn respond(self) -> HandlerResult {
        let header = &self.header;
        error!(api = %header.api_key, version = %header.api_version, "a request handler panicked; failing its request");
        (self.error_response)(&self.ctx, header, self.body)
    }
}

/// Builds the response for a handler that panicked.
fn error_response<R: ErrorResponse<RequestContext, L>, L>(
    ctx: &RequestContext,
    header: &RequestHeader,
    mut body: Reader,
) -> HandlerResult {
    let rejected = R::decode(ctx.version, &mut body)
        .ok()
        .and_then(|request| request.error_response(ctx, HANDLER_PANICKED));
    rejected.map_or(HandlerResult::Close, |response| {
        respond_throttled(header, ctx.version, &ctx.meter, response)
    })
}
