//! AddRaftVoter, RemoveRaftVoter and UnregisterController: validated, then forwarded (R1.42, R5.12, R5.13).
//!
//! This module must not forward the controller address from the request. The controller reports its own address to the
//! leader, which verifies it.

use std::time::Duration;

use grpc::v1::{ChangeVoterRequest, VoterChange};
use ids::Uuid;
use metadata::security::Operation;
use wire::ErrorCode;
use wire::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UnregisterControllerRequest, UnregisterControllerResponse,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// The timeout for requests that have none, shorter than that of Kafka's tools.
const TIMEOUT_MS: i32 = 25_000;
/// The maximum wait for a voter change in progress.
const PENDING_CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

type Outcome = Result<(), (ErrorCode, String)>;

/// The three responses have the same fields.
macro_rules! impl_handler {
    ($request:ident, $response:ident, $from:ident) => {
        fn $from(outcome: Outcome) -> $response {
            let (code, error_message) = outcome.err().unzip();
            $response {
                error_code: code.unwrap_or(ErrorCode::NONE),
                error_message,
                ..Default::default()
            }
        }

        impl<C: AdminContext> ErrorResponse<C> for $request {
            fn error_response(&self, _: &C, code: ErrorCode) -> Option<$response> {
                Some($from(Err((code, "the request failed".to_owned()))))
            }
        }
    };
}

impl_handler!(AddRaftVoterRequest, AddRaftVoterResponse, added);
impl_handler!(RemoveRaftVoterRequest, RemoveRaftVoterResponse, removed);
impl_handler!(
    UnregisterControllerRequest,
    UnregisterControllerResponse,
    unregistered
);

/// Handles AddRaftVoter.
pub async fn add(ctx: impl AdminContext, request: AddRaftVoterRequest) -> AddRaftVoterResponse {
    let id = request.voter_id;
    let directory = request.voter_directory_id;
    let outcome = async {
        validate_voter(&ctx, request.cluster_id.as_deref(), id, directory)?;
        let name = ctx.node().controller_listener;
        if !request
            .listeners
            .iter()
            .any(|listener| listener.name.eq_ignore_ascii_case(name))
        {
            return Err((
                ErrorCode::INVALID_REQUEST,
                format!("the voter must have a listener named {name}"),
            ));
        }
        change_voter(&ctx, VoterChange::Add, (id, Some(directory)), request.timeout_ms).await
    };
    added(outcome.await)
}

/// Handles RemoveRaftVoter.
pub async fn remove(ctx: impl AdminContext, request: RemoveRaftVoterRequest) -> RemoveRaftVoterResponse {
    let id = request.voter_id;
    let directory = request.voter_directory_id;
    let outcome = async {
        validate_voter(&ctx, request.cluster_id.as_deref(), id, directory)?;
        change_voter(&ctx, VoterChange::Remove, (id, Some(directory)), TIMEOUT_MS).await
    };
    removed(outcome.await)
}

/// Handles UnregisterController.
pub async fn unregister(
    ctx: impl AdminContext,
    request: UnregisterControllerRequest,
) -> UnregisterControllerResponse {
    let outcome = async {
        check_authorized(&ctx)?;
        change_voter(
            &ctx,
            VoterChange::Unregister,
            (request.controller_id, None),
            TIMEOUT_MS,
        )
        .await
    };
    unregistered(outcome.await)
}

fn check_authorized(ctx: &impl AdminContext) -> Outcome {
    if ctx.authorize_cluster(Operation::Alter) {
        return Ok(());
    }
    let reason = "the client is not authorized to alter the cluster";
    Err((ErrorCode::CLUSTER_AUTHORIZATION_FAILED, reason.to_owned()))
}

fn validate_voter(ctx: &impl AdminContext, cluster_id: Option<&str>, id: i32, directory: Uuid) -> Outcome {
    check_authorized(ctx)?;
    if cluster_id.is_some_and(|provided| provided != ctx.cluster_id()) {
        return Err((
            ErrorCode::INCONSISTENT_CLUSTER_ID,
            format!(
                "the request names another cluster ID; this is cluster {}",
                ctx.cluster_id()
            ),
        ));
    }
    if id < 0 || directory == Uuid::ZERO {
        return Err((
            ErrorCode::INVALID_REQUEST,
            "a voter ID and a directory ID are required".to_owned(),
        ));
    }
    Ok(())
}

/// Validates the change first, then applies it. The change may be sent twice, so it is not rejected for being already
/// applied.
async fn change_voter(
    ctx: &impl AdminContext,
    change: VoterChange,
    (controller, directory): (i32, Option<Uuid>),
    timeout_ms: i32,
) -> Outcome {
    let send = |validate_only| {
        let command = ChangeVoterRequest {
            principal: ctx.client().principal.to_string(),
            change: change.into(),
            controller,
            directory: directory.map(|directory| directory.to_string()),
            validate_only,
        };
        forward(ctx, command, timeout_ms)
    };
    let start = ctx.node().clock.now();
    let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0)).min(PENDING_CHANGE_TIMEOUT);
    send(true).await?;
    loop {
        match send(false).await {
            Err((ErrorCode::REQUEST_TIMED_OUT, _)) if ctx.node().clock.now().since(start) < timeout => {}
            outcome => return outcome,
        }
    }
}

async fn forward(ctx: &impl AdminContext, command: ChangeVoterRequest, timeout_ms: i32) -> Outcome {
    let reply = ctx.forward(command, timeout_ms).await;
    errors::check_reply::<ChangeVoterRequest>(reply).map(drop)
}
