//! Adds administrative requests and the uses of broker secrets to the audit log, with their outcomes.

use audit::{Event, KafkaRequest, Kind};
use futures::FutureExt as _;
use server::Authorize as _;
use wire::ApiKey;

use super::context::RequestContext;
use super::decode::RawRequest;
use super::response::{HandlerResult, HandlerState, HandlerStep};
use super::sender::Sender;
use super::session::SecretUse;

/// The mechanism in the event of a broker secret.
const SECRET_MECHANISM: &str = "BrokerSecret";

/// Records that a request has a broker secret: once for each connection, and again if the outcome changes.
pub fn record_secret(ctx: &RequestContext) {
    let (log, client) = ctx.audit();
    let secret_use = match ctx.sender {
        Sender::Broker(id) => SecretUse::Accepted(id),
        Sender::WrongListener(id) => SecretUse::WrongListener(id),
        Sender::Client | Sender::EarlierBroker | Sender::Unregistered => SecretUse::Unknown,
    };
    if !log.is_enabled() || !ctx.session.record_secret_use(secret_use) {
        return;
    }
    log.record(|| {
        let event = Event::new(Kind::Authentication, client, SECRET_MECHANISM, Vec::new());
        match secret_use {
            SecretUse::Accepted(id) => event.with_detail(&format!("the secret of broker {id}")),
            SecretUse::WrongListener(id) => event.with_failure(Some(format!(
                "the secret of broker {id}, which does not connect to this listener; restart that broker to replace it"
            ))),
            SecretUse::Unknown => event.with_failure(Some("the secret of no registered broker")),
        }
    });
}

/// Starts a handler.
pub fn run(handler: &dyn Fn(RawRequest) -> HandlerState, request: RawRequest) -> HandlerState {
    let Some(audited) = begin(&request) else {
        return handler(request);
    };
    let finish = |result: &HandlerResult| {
        if let HandlerResult::Send(response) = result
            && let Some(frame) = response.single_buffer()
        {
            audited.finish(frame);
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

fn begin(RawRequest { ctx, header, body }: &RawRequest) -> Option<KafkaRequest> {
    let (log, client) = ctx.audit();
    // Coordinators write markers for every transaction, and an operator only to abort a hanging one.
    if !log.is_enabled() || (header.api_key == ApiKey::WriteTxnMarkers && ctx.sender.is_broker()) {
        return None;
    }
    KafkaRequest::begin(log, client, &ctx.image, header, body)
}
