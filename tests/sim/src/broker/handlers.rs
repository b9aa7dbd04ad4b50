//! Passes a request frame to the shipped handlers.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use broker_network::sockets::response::Response;
use broker_requests::context::ConnectionContext;
use broker_requests::dispatch::Dispatcher;
use broker_requests::quotas::QuotaMeter;
use broker_requests::response::{HandlerResult, HandlerState, HandlerStep};
use bytes::Bytes;
use futures::future;

use crate::{frames, setup};

/// Returns the state of a new connection.
pub(super) fn new_connection() -> ConnectionContext {
    ConnectionContext::anonymous(&Arc::from(setup::LISTENER), IpAddr::V4(Ipv4Addr::LOCALHOST))
}

/// Starts to handle a request.
pub(super) fn start(dispatcher: &Dispatcher, connection: &ConnectionContext, frame: Bytes) -> HandlerState {
    let (header, body) = frames::split_request(frame);
    dispatcher.start(connection, &header, body, QuotaMeter::default())
}

/// Waits for the response, or returns `None` if there is none. A Produce request calls `on_appended` on the way.
pub(super) async fn finish(state: HandlerState, on_appended: impl Fn()) -> Option<Response> {
    let mut steps = match state {
        HandlerState::Completed(result) => return response_of(result),
        HandlerState::Appended(last) => {
            on_appended();
            vec![last]
        }
        HandlerState::InFlight(steps) => steps.into_vec(),
    };
    loop {
        let (step, _, remaining) = future::select_all(steps).await;
        match step {
            HandlerStep::Appended => on_appended(),
            HandlerStep::Completed(result) => return response_of(result),
        }
        steps = remaining;
    }
}

fn response_of(result: HandlerResult) -> Option<Response> {
    match result {
        HandlerResult::Send(response) => Some(response),
        HandlerResult::NoResponse | HandlerResult::Close => None,
    }
}
