//! Forwards commands to the active controller and retries until it responds or the caller's timeout expires (R5.40 to
//! R5.44).
//!
//! A command carries a request ID, so a retry after a failover gets the result of the first attempt.
//!
//! This module must not validate a command. The controller validates commands.

use std::sync::Arc;
use std::time::Duration;

use millrace_proto::Message as _;
use millrace_proto::v1::admin_client::AdminClient;
use millrace_proto::v1::{Refusal, RefusalKind};
use server::forwarding::{ControllerRequest, ControllerTimeout, ForwardError};
use tonic::{Response, Status};
use tracing::debug;

use super::{CommandNetwork, ControllerClient, MESSAGE_BYTES_MAX, REPLY_BYTES_MAX};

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

/// Sends a command, retrying until an active controller responds.
///
/// # Errors
/// [`ForwardError`] if none responds within `timeout` or the command is too large.
pub async fn forward<C: ControllerRequest>(
    controllers: &Arc<ControllerClient>,
    command: C,
    timeout: Duration,
) -> Result<C::Reply, ForwardError> {
    // If sent, it would fail like an unreachable controller and be retried until the timeout.
    let size_bytes = command.encoded_len();
    if MESSAGE_BYTES_MAX < size_bytes {
        return Err(ForwardError::TooLarge { given: size_bytes });
    }
    task::timeout(timeout, send_with_retries(controllers, command))
        .await
        .map_err(|_| ControllerTimeout.into())
}

async fn send_with_retries<C: ControllerRequest>(controllers: &ControllerClient, command: C) -> C::Reply {
    let mut unavailable = 0;
    let mut check_timeout = ACTIVE_CHECK_TIMEOUT;
    loop {
        let address = controllers.candidate();
        let result = match &controllers.network {
            Some(network) => attempt_over(&**network, &command).await,
            None => attempt_while_active(controllers, &address, command.clone(), &mut check_timeout).await,
        };
        match result {
            Ok(reply) => match C::refusal(&reply) {
                Some(refusal) if is_retriable(refusal, unavailable) => {
                    debug!(%address, why = %refusal.message, "the controller cannot process the request now; retrying");
                    unavailable += usize::from(refusal.kind() == RefusalKind::Unavailable);
                    controllers.forget_active(&address, refusal.active.as_ref());
                }
                _ => return reply,
            },
            Err(status) => {
                debug!(%address, %status, "request to a controller failed; retrying");
                controllers.record_call_error(&address, &status);
                controllers.forget_active(&address, None);
            }
        }
        task::sleep(BACKOFF).await;
    }
}

async fn attempt_over<C: ControllerRequest>(
    network: &dyn CommandNetwork,
    command: &C,
) -> Result<C::Reply, Status> {
    let reply = network.send(C::METHOD, command.encode_to_vec()).await?;
    C::Reply::decode(reply.as_slice()).map_err(|error| Status::internal(error.to_string()))
}

async fn attempt_while_active<C: ControllerRequest>(
    controllers: &ControllerClient,
    address: &str,
    command: C,
    check_timeout: &mut Duration,
) -> Result<C::Reply, Status> {
    tokio::select! {
        biased;
        result = attempt(controllers, address, command) => result,
        () = wait_until_inactive(controllers, address, *check_timeout) => {
            *check_timeout = (2 * *check_timeout).min(ACTIVE_CHECK_TIMEOUT_MAX);
            Err(Status::deadline_exceeded("the controller did not respond in time"))
        }
    }
}

async fn attempt<C: ControllerRequest>(
    controllers: &ControllerClient,
    address: &str,
    command: C,
) -> Result<C::Reply, Status> {
    let channel = controllers.channel(address);
    let client = AdminClient::new(channel)
        .max_decoding_message_size(REPLY_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let request = controllers.identity().await.request(command);
    C::send(request, client).await.map(Response::into_inner)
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
