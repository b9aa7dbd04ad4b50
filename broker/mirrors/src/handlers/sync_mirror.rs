//! SyncMirror: compares a mirror with its source now, and reports the mirrors.

use std::sync::Arc;

use audit::Resource;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use grpc::{Message as _, v1};
use metadata::security::Operation;
use server::{AdminContext as _, Authorize as _};
use wire::messages::{SyncMirrorRequest, SyncMirrorResponse};
use wire::{ApiKey, ErrorCode};

use crate::report::{Detail, describe_all};
use crate::state::RunningMirrors;
use crate::sync::{self, Trigger};

/// Handles the request. A mirror that is not running is only reported.
pub async fn handle(
    ctx: RequestContext,
    running_mirrors: Arc<RunningMirrors>,
    request: SyncMirrorRequest,
) -> SyncMirrorResponse {
    let operation = ApiKey::SyncMirror.name();
    // A round sends requests to the source, which a client that may only describe the cluster must not cause.
    if !ctx.authorize_cluster(Operation::Alter) || !ctx.authorize_cluster(Operation::Describe) {
        private_apis::audit_denied(&ctx, operation, Resource::new("MIRROR", &request.mirror));
        return private_apis::fail(&ctx, &request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let running = running_mirrors.lock().get(&request.mirror).cloned();
    if let Some(mirror) = &running {
        let (log, client) = ctx.audit();
        // A promotion asks several times per second, so an event for each call would flood the log.
        log.record_access(client, operation, "MIRROR", &request.mirror);
        sync::run_once(&ctx.node, mirror, Trigger::Request).await;
    }
    let mut mirrors = describe_all(&ctx.node, &running_mirrors, &ctx.latest_image(), Detail::All);
    for mirror in &mut mirrors {
        mirror.is_synced = running.is_some() && mirror.name == request.mirror;
    }
    let report = v1::BrokerReport {
        mirrors,
        ..Default::default()
    };
    SyncMirrorResponse {
        report: report.encode_to_vec().into(),
        ..Default::default()
    }
}
