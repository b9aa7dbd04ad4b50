//! Finds the share session of a ShareFetch or ShareAcknowledge request (H-1, BC-130).

use std::sync::Arc;

use broker_data_path::request::context::RequestContext;
use broker_node::errors;
use broker_services::share::handle::Session;
use coordinators::share::{SessionEpoch, SessionKey, SessionRefusal};
use metadata::security::Operation;
use wire::ErrorCode;

use super::access;
use crate::groups::api_error::ApiError;

/// The length of a UUID with hyphens.
const MEMBER_ID_LENGTH_MAX: usize = 36;

impl From<SessionRefusal> for ApiError {
    fn from(refusal: SessionRefusal) -> Self {
        Self::new(errors::code_for_share_session(refusal), refusal)
    }
}

/// Validates and authorizes the group and the member of a request.
pub fn key(ctx: &RequestContext, group: Option<&str>, member: Option<&str>) -> Result<SessionKey, ApiError> {
    let invalid = |message| ApiError::new(ErrorCode::INVALID_REQUEST, message);
    let group = group
        .filter(|group| !group.is_empty())
        .ok_or_else(|| invalid("the group ID is empty"))?;
    access::check_group(ctx, Operation::Read, group)?;
    let member = member.filter(|member| (1..=MEMBER_ID_LENGTH_MAX).contains(&member.chars().count()));
    let member = member.ok_or_else(|| invalid("the member ID must have 1 to 36 characters"))?;
    Ok(SessionKey {
        group: group.into(),
        member: member.into(),
    })
}

/// Opens a session, which ends with the request's connection at the latest.
pub fn open(ctx: &RequestContext, key: SessionKey) -> Result<Arc<Session>, SessionRefusal> {
    let session = ctx.services.share.open_session(key)?;
    let services = Arc::clone(&ctx.services);
    let mut connection = ctx.connection.clone();
    let watched = Arc::clone(&session);
    task::detach(async move {
        let mut has_ended = watched.has_ended.subscribe();
        tokio::select! {
            biased;
            _ = has_ended.wait_for(|has_ended| *has_ended) => return,
            _ = connection.changed() => {}
        }
        services.node.metrics.share.session_evictions.inc();
        services.share.close_session(&watched);
    });
    Ok(session)
}

/// Returns the session of a request that continues or closes it.
pub fn resume(
    ctx: &RequestContext,
    key: &SessionKey,
    epoch: SessionEpoch,
) -> Result<Arc<Session>, SessionRefusal> {
    ctx.services.share.sessions.lock().advance(key, epoch).cloned()
}
