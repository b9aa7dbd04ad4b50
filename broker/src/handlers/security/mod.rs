//! Security APIs: ACLs, quotas and credentials. Changes are forwarded to the controller; queries use this broker's
//! metadata image.
//!
//! This module must not decide on a change.

pub mod alter_client_quotas;
pub mod alter_user_scram_credentials;
pub mod create_acls;
pub mod delegation_tokens;
pub mod delete_acls;
pub mod describe_acls;
pub mod describe_client_quotas;
pub mod describe_user_scram_credentials;

use metadata::security::Operation;
use millrace_proto::v1::Refusal;
use wire::ErrorCode;

use crate::controller_client::forwarding::ControllerRequest;
use crate::errors;
use crate::handlers::context::RequestContext;

/// The maximum wait for this broker's metadata to show the change. These requests have no timeout.
const METADATA_WAIT_TIMEOUT_MS: i32 = 10_000;
/// Kafka's UNKNOWN enum value. A request that contains it closes the connection.
const UNKNOWN: i8 = 0;

/// An error code and its message.
type ApiError = (ErrorCode, Option<String>);

/// Forwards a command and waits until this broker's metadata shows the result.
async fn forward_and_wait<C: ControllerRequest>(
    ctx: &RequestContext,
    command: C,
    visible_at: fn(&C::Reply) -> i64,
) -> Result<C::Reply, ApiError> {
    let reply = ctx.node.forward_with_default_timeout(command).await;
    let reply = reply.map_err(|error| (errors::code_for_forward_error(error), Some(error.to_string())))?;
    if let Some(refusal) = C::refusal(&reply) {
        return Err(to_api_error(Some(refusal)));
    }
    ctx.node
        .wait_until_visible(visible_at(&reply), METADATA_WAIT_TIMEOUT_MS)
        .await;
    Ok(reply)
}

/// Converts the result of one item to an error code and message.
fn to_api_error(rejected: Option<&Refusal>) -> ApiError {
    match rejected {
        None => (ErrorCode::NONE, None),
        Some(refusal) => (errors::code_for_refusal(refusal), Some(refusal.message.clone())),
    }
}

/// Returns the error if the client may not perform `operation` on the cluster.
fn check_cluster_access(ctx: &RequestContext, operation: Operation) -> Option<ApiError> {
    let error = || format!("the request requires {operation} permission on the cluster");
    (!ctx.authorize_cluster(operation)).then(|| (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, Some(error())))
}
