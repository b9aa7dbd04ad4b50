//! Forwards commands to the active controller and retries until it responds or the caller's timeout expires (R5.40 to
//! R5.44).
//!
//! A command carries a request ID, so a retry after a failover gets the result of the first attempt.
//!
//! This module must not validate a command. The controller validates commands.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use grpc::Message as _;
use grpc::encoded_call::call_admin;
use grpc::v1::{Refusal, RefusalKind};
use server::forwarding::{ControllerRequest, ControllerTimeout, ForwardError};
use tonic::Status;
use tonic::client::Grpc;
use tracing::debug;

use super::{ControllerClient, MESSAGE_BYTES_MAX, REPLY_BYTES_MAX};

/// While a reply is late, the broker checks at this interval that the controller is still active. If so, the commit is
/// slow, and a retry would only start the wait again.
const ACTIVE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A controller that fails the check within this time is treated as gone, and commands are safe to retry. The timeout
/// doubles each time, because either process may be short of processor time.
const ACTIVE_CHECK_TIMEOUT: Duration = Duration::from_secs(1);
const ACTIVE_CHECK_TIMEOUT_MAX: Duration = Duration::from_secs(4);
/// The pause between attempts.
const BACKOFF: Duration = Duration::from_millis(30);
/// The number of `Unavailable` rejections to retry, about one second's worth, in case another controller takes over.
/// After that the caller gets the rejection instead of a bare timeout.
const UNAVAILABLE_RETRIES_MAX: usize = 30;

/// A command without its type, so that the code that sends it is compiled only once.
struct EncodedCommand {
    method: &'static str,
    body: Bytes,
}

/// Decodes and keeps a reply, and returns its rejection of the whole command, if any.
type OnReply<'a> = &'a mut (dyn FnMut(Bytes) -> Result<Option<Refusal>, Status> + Send);

/// Sends a command, retrying until an active controller responds.
///
/// # Errors
/// [`ForwardError`] if none responds within `timeout` or the command is too large.
pub async fn forward<C: ControllerRequest>(
    controllers: &Arc<ControllerClient>,
    command: C,
    timeout: Duration,
) -> Result<C::Reply, ForwardError> {
    let command = EncodedCommand {
        method: C::METHOD,
        body: command.encode_to_vec().into(),
    };
    let mut reply = C::Reply::default();
    let mut on_reply = |body: Bytes| {
        reply = C::Reply::decode(body).map_err(|error| Status::internal(error.to_string()))?;
        Ok(C::refusal(&reply).cloned())
    };
    forward_encoded(controllers, command, timeout, &mut on_reply).await?;
    Ok(reply)
}

fn forward_encoded<'a>(
    controllers: &'a ControllerClient,
    command: EncodedCommand,
    timeout: Duration,
    on_reply: OnReply<'a>,
) -> BoxFuture<'a, Result<(), ForwardError>> {
    Box::pin(async move {
        // If sent, it would fail like an unreachable controller and be retried until the timeout.
        let size_bytes = command.body.len();
        if size_bytes > MESSAGE_BYTES_MAX {
            return Err(ForwardError::TooLarge { given: size_bytes });
        }
        task::timeout(timeout, send_with_retries(controllers, &command, on_reply))
            .await
            .map_err(|_| ControllerTimeout.into())
    })
}

async fn send_with_retries(controllers: &ControllerClient, command: &EncodedCommand, on_reply: OnReply<'_>) {
    let mut unavailable = 0;
    let mut check_timeout = ACTIVE_CHECK_TIMEOUT;
    loop {
        let address = controllers.candidate();
        let result = match &controllers.network {
            Some(network) => network
                .send(command.method, command.body.to_vec())
                .await
                .map(Bytes::from),
            None => attempt_while_active(controllers, &address, command, &mut check_timeout).await,
        };
        match result.and_then(&mut *on_reply) {
            Ok(Some(refusal)) if is_retriable(&refusal, unavailable) => {
                debug!(%address, why = %refusal.message, "the controller cannot process the request now; retrying");
                unavailable += usize::from(refusal.kind() == RefusalKind::Unavailable);
                controllers.forget_active(&address, refusal.active.as_ref());
            }
            Ok(_) => return,
            Err(status) => {
                debug!(%address, %status, "request to a controller failed; retrying");
                controllers.record_call_error(&address, &status);
                controllers.forget_active(&address, None);
            }
        }
        task::sleep(BACKOFF).await;
    }
}

async fn attempt_while_active(
    controllers: &ControllerClient,
    address: &str,
    command: &EncodedCommand,
    check_timeout: &mut Duration,
) -> Result<Bytes, Status> {
    tokio::select! {
        biased;
        result = attempt(controllers, address, command) => result,
        () = wait_until_inactive(controllers, address, *check_timeout) => {
            *check_timeout = (2 * *check_timeout).min(ACTIVE_CHECK_TIMEOUT_MAX);
            Err(Status::deadline_exceeded("the controller did not respond in time"))
        }
    }
}

async fn attempt(
    controllers: &ControllerClient,
    address: &str,
    command: &EncodedCommand,
) -> Result<Bytes, Status> {
    let client = Grpc::new(controllers.channel(address))
        .max_decoding_message_size(REPLY_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let request = controllers.identity().await.request(command.body.clone());
    call_admin(client, command.method, request).await
}

/// Returns once the controller at `address` does not confirm within `timeout` that it is active.
async fn wait_until_inactive(controllers: &ControllerClient, address: &str, timeout: Duration) {
    loop {
        task::sleep(ACTIVE_CHECK_INTERVAL).await;
        if !controllers
            .query_status(address, timeout)
            .await
            .is_ok_and(|status| status.active)
        {
            return;
        }
    }
}

/// Returns true if the command should be retried. `unavailable` counts the earlier `Unavailable` rejections.
fn is_retriable(refusal: &Refusal, unavailable: usize) -> bool {
    match refusal.kind() {
        RefusalKind::NotActive => true,
        RefusalKind::Unavailable => unavailable < UNAVAILABLE_RETRIES_MAX,
        _ => false,
    }
}
