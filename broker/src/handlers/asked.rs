//! How a handler is started: its request is decoded, and a panic becomes an answer in the API's own shape.
//!
//! Must not: let a panic of one handler reach another connection.

use std::future::Future;
use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use tracing::{debug, error};
use wire::{Reader, RequestHeader};

use super::answer::{Answer, Begun, Later, Step, at_work, metered};
use super::call::{Call, Refusable};
use crate::errors;

/// A request that no handler has seen yet.
pub struct Asked {
    /// What surrounds it.
    pub call: Call,
    /// Its header.
    pub header: RequestHeader,
    /// The rest of its frame.
    pub body: Reader,
}

impl Asked {
    /// For a handler that answers at once.
    pub fn at_once<R: Refusable + 'static>(self, handler: fn(&Call, &R) -> R::Response) -> Begun {
        self.begin(move |call, header, request: R| {
            let response = handler(&call, &request);
            Begun::Ended(metered(&header, call.version, &call.meter, response))
        })
    }

    /// For a handler that answers at once, except where the connection is to be closed instead. So it is where an answer that
    /// tells where brokers are would name nobody, as in a broker that leaves as the last one: clients take an empty answer for
    /// the state of the cluster and forget every address, but without one they try their others.
    pub fn at_once_unless<R: Refusable + 'static>(
        self,
        ends: fn(&Call, &R) -> bool,
        handler: fn(&Call, &R) -> R::Response,
    ) -> Begun {
        self.begin(move |call, header, request: R| {
            Begun::Ended(match ends(&call, &request) {
                true => Answer::Close,
                false => metered(&header, call.version, &call.meter, handler(&call, &request)),
            })
        })
    }

    /// For a handler that has to wait for others.
    pub fn later<R, F>(self, handler: fn(Call, R) -> F) -> Begun
    where
        R: Refusable + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.begin(move |call, header, request: R| {
            at_work(async move {
                let (version, meter) = (call.version, call.meter.clone());
                metered(&header, version, &meter, handler(call, request).await)
            })
        })
    }

    /// For a handler that has to wait for others, except where the connection is to be closed instead.
    pub fn later_unless<R, F>(self, ends: fn(&R) -> bool, handler: fn(Call, R) -> F) -> Begun
    where
        R: Refusable + Send + 'static,
        R::Response: Send,
        F: Future<Output = R::Response> + Send + 'static,
    {
        self.begin(move |call, header, request: R| match ends(&request) {
            true => Begun::Ended(Answer::Close),
            false => at_work(async move {
                let (version, meter) = (call.version, call.meter.clone());
                metered(&header, version, &meter, handler(call, request).await)
            }),
        })
    }

    /// For a handler that reports by itself how far it is.
    pub fn begin<R: Refusable + 'static>(self, start: impl FnOnce(Call, RequestHeader, R) -> Begun) -> Begun {
        let Asked {
            call,
            header,
            mut body,
        } = self;
        let again = body.clone();
        let request = match R::decode(call.version, &mut body) {
            Ok(request) => request,
            Err(error) => {
                debug!(%error, host = %call.client_host, "a request cannot be read");
                return Begun::Ended(Answer::Close);
            }
        };
        let (kept_call, kept_header) = (call.clone(), header.clone());
        let started = std::panic::catch_unwind(AssertUnwindSafe(|| start(call, header, request)));
        let mut begun = match started {
            Err(_) => return Begun::Ended(crashed::<R>(&kept_call, &kept_header, again)),
            Ok(begun) => begun,
        };
        let guarded = |end: Later<Step>| -> Later<Step> {
            Box::pin(AssertUnwindSafe(end).catch_unwind().map(move |step| {
                step.unwrap_or_else(|_| Step::Ended(crashed::<R>(&kept_call, &kept_header, again)))
            }))
        };
        match begun {
            Begun::Ended(_) => {}
            Begun::Appended(end) => begun = Begun::Appended(guarded(end)),
            Begun::AtWork(ref mut steps) => {
                let end = steps.pop().map(guarded);
                steps.extend(end);
            }
        }
        begun
    }
}

/// The answer of a handler that panicked.
fn crashed<R: Refusable>(call: &Call, header: &RequestHeader, mut body: Reader) -> Answer {
    error!(api = %header.api_key, version = %header.api_version, "a handler panicked; its request is refused");
    let refused = R::decode(call.version, &mut body)
        .ok()
        .and_then(|request| request.refused(call, errors::CRASHED));
    refused.map_or(Answer::Close, |response| {
        metered(header, call.version, &call.meter, response)
    })
}
