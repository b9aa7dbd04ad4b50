//! Security APIs: ACLs, quotas, credentials and policies. Changes are forwarded to the controller; queries use this node's
//! metadata image.
//!
//! This module must not decide on a change.

pub mod alter_client_quotas;
pub mod alter_policy;
pub mod alter_user_scram_credentials;
pub mod create_acls;
pub mod delegation_tokens;
pub mod delete_acls;
pub mod describe_acls;
pub mod describe_user_scram_credentials;
mod settings_report;

pub use settings_report::settings_report;

use grpc::v1::Refusal;
use metadata::security::Operation;
use wire::ErrorCode;

use crate::context::AdminContext;
use crate::errors;
use crate::forwarding::ControllerRequest;

/// The maximum wait for this node's metadata to show the change. These requests have no timeout.
const METADATA_WAIT_TIMEOUT_MS: i32 = 10_000;
/// Kafka's UNKNOWN enum value. A request that contains it closes the connection.
const UNKNOWN: i8 = 0;

/// An error code and its message.
pub type ApiError = (ErrorCode, Option<String>);

/// Forwards a command and waits until this node's metadata shows the result.
async fn forward_and_wait<C: ControllerRequest>(
    ctx: &impl AdminContext,
    command: C,
    visible_at: fn(&C::Reply) -> i64,
) -> Result<C::Reply, ApiError> {
    let reply = ctx.forward_with_default_timeout(command).await;
    let reply = errors::check_reply::<C>(reply).map_err(|(code, message)| (code, Some(message)))?;
    ctx.wait_until_visible(visible_at(&reply), METADATA_WAIT_TIMEOUT_MS)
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
pub fn check_cluster_access(ctx: &impl AdminContext, operation: Operation) -> Option<ApiError> {
    let error = || format!("the request requires {operation} permission on the cluster");
    (!ctx.authorize_cluster(operation)).then(|| (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, Some(error())))
}
