//! AddRaftVoter, RemoveRaftVoter and UnregisterController: checked for their form, then forwarded (R1.42, R5.12, R5.13).
//!
//! Must not: pass on where a controller is said to be. It tells the leader itself, which goes and looks.

use std::time::Duration;

use ids::Uuid;
use metadata::access::Operation;
use millrace_proto::v1::{ChangeVoterRequest, VoterChange};
use wire::ErrorCode;
use wire::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UnregisterControllerRequest, UnregisterControllerResponse,
};

use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// For the requests that name no time; less than Kafka's tools wait.
const TIMEOUT_MS: i32 = 25_000;
/// How long a change that is under way is waited for.
const UNDER_WAY_MAX: Duration = Duration::from_secs(15);

type Outcome = Result<(), (ErrorCode, String)>;

/// The three answers have the same fields.
macro_rules! answered_by {
    ($request:ident, $response:ident, $from:ident) => {
        fn $from(outcome: Outcome) -> $response {
            let (code, error_message) = outcome.err().unzip();
            $response {
                error_code: code.unwrap_or(ErrorCode::NONE),
                error_message,
                ..Default::default()
            }
        }

        impl Refusable for $request {
            fn refused(&self, _: &Call, code: ErrorCode) -> Option<$response> {
                Some($from(Err((code, "the request failed".to_owned()))))
            }
        }
    };
}

answered_by!(AddRaftVoterRequest, AddRaftVoterResponse, added);
answered_by!(RemoveRaftVoterRequest, RemoveRaftVoterResponse, removed);
answered_by!(
    UnregisterControllerRequest,
    UnregisterControllerResponse,
    unregistered
);

/// Answers AddRaftVoter.
pub async fn add(call: Call, request: AddRaftVoterRequest) -> AddRaftVoterResponse {
    let (id, directory) = (request.voter_id, request.voter_directory_id);
    let outcome = async {
        expect_voter(&call, request.cluster_id.as_deref(), id, directory)?;
        let name = &call.node.settings.controller_listener;
        if !request
            .listeners
            .iter()
            .any(|listener| listener.name.eq_ignore_ascii_case(name))
        {
            return Err((
                ErrorCode::INVALID_REQUEST,
                format!("a voter needs the listener {name}"),
            ));
        }
        change(&call, VoterChange::Add, (id, Some(directory)), request.timeout_ms).await
    };
    added(outcome.await)
}

/// Answers RemoveRaftVoter.
pub async fn remove(call: Call, request: RemoveRaftVoterRequest) -> RemoveRaftVoterResponse {
    let (id, directory) = (request.voter_id, request.voter_directory_id);
    let outcome = async {
        expect_voter(&call, request.cluster_id.as_deref(), id, directory)?;
        change(&call, VoterChange::Remove, (id, Some(directory)), TIMEOUT_MS).await
    };
    removed(outcome.await)
}

/// Answers UnregisterController.
pub async fn unregister(call: Call, request: UnregisterControllerRequest) -> UnregisterControllerResponse {
    let outcome = async {
        expect_allowed(&call)?;
        change(
            &call,
            VoterChange::Unregister,
            (request.controller_id, None),
            TIMEOUT_MS,
        )
        .await
    };
    unregistered(outcome.await)
}

fn expect_allowed(call: &Call) -> Outcome {
    let denied = || {
        (
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            "the client may not alter the cluster".to_owned(),
        )
    };
    call.may_on_cluster(Operation::Alter)
        .then_some(())
        .ok_or_else(denied)
}

fn expect_voter(call: &Call, cluster_id: Option<&str>, id: i32, directory: Uuid) -> Outcome {
    expect_allowed(call)?;
    if cluster_id.is_some_and(|given| given != call.cluster_id()) {
        return Err((
            ErrorCode::INCONSISTENT_CLUSTER_ID,
            format!("this is cluster {}", call.cluster_id()),
        ));
    }
    if id < 0 || directory == Uuid::ZERO {
        return Err((
            ErrorCode::INVALID_REQUEST,
            "a voter needs its id and that of its directory".to_owned(),
        ));
    }
    Ok(())
}

/// Has it judged first: the change itself may be sent twice, so it is not refused for being made already.
async fn change(
    call: &Call,
    change: VoterChange,
    (controller, directory): (i32, Option<Uuid>),
    timeout_ms: i32,
) -> Outcome {
    let ask = |validate_only| {
        let command = ChangeVoterRequest {
            principal: call.peer.principal.to_string(),
            change: change.into(),
            controller,
            directory: directory.map(|directory| directory.to_string()),
            validate_only,
        };
        forward(call, command, timeout_ms)
    };
    let began = call.node.now();
    let time = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0)).min(UNDER_WAY_MAX);
    ask(true).await?;
    loop {
        match ask(false).await {
            Err((ErrorCode::REQUEST_TIMED_OUT, _)) if call.node.now().since(began) < time => {}
            outcome => return outcome,
        }
    }
}

async fn forward(call: &Call, command: ChangeVoterRequest, timeout_ms: i32) -> Outcome {
    let reply = call.node.forward(command, timeout_ms).await;
    let reply = reply.map_err(|error| (errors::of_unforwarded(error), error.to_string()))?;
    reply.refusal.map_or(Ok(()), |refusal| {
        Err((errors::of_refusal(&refusal), refusal.message))
    })
}
