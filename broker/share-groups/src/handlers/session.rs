//! Finds the share session of a ShareFetch or ShareAcknowledge request (H-1, BC-130).

use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_requests::context::RequestContext;
use metadata::security::Operation;
use share_groups_core::error_codes::code_for_share_session;
use share_groups_core::{SessionEpoch, SessionKey, SessionRefusal};
use wire::ErrorCode;

use super::access;
use crate::handle::Session;
use crate::registry::ShareRegistry;

/// The length of a UUID with hyphens.
const MEMBER_ID_LENGTH_MAX: usize = 36;

/// Converts the refusal of a session.
pub fn api_error(refusal: SessionRefusal) -> ApiError {
    ApiError::new(code_for_share_session(refusal), refusal)
}

/// Validates and authorizes the group and the member of a request.
pub fn key(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    group: Option<&str>,
    member: Option<&str>,
) -> Result<SessionKey, ApiError> {
    let invalid = |message| ApiError::new(ErrorCode::INVALID_REQUEST, message);
    let group = group
        .filter(|group| !group.is_empty())
        .ok_or_else(|| invalid("the group ID is empty"))?;
    access::check_group(ctx, share, Operation::Read, group)?;
    let member = member.filter(|member| (1..=MEMBER_ID_LENGTH_MAX).contains(&member.chars().count()));
    let member = member.ok_or_else(|| invalid("the member ID must have 1 to 36 characters"))?;
    Ok(SessionKey {
        group: group.into(),
        member: member.into(),
    })
}

/// Opens a session, which ends with the request's connection at the latest.
pub fn open(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    key: SessionKey,
) -> Result<Arc<Session>, SessionRefusal> {
    let session = share.open_session(key)?;
    let share = Arc::clone(share);
    let mut connection = ctx.connection.clone();
    let watched = Arc::clone(&session);
    task::detach(async move {
        let mut has_ended = watched.has_ended.subscribe();
        tokio::select! {
            biased;
            _ = has_ended.wait_for(|has_ended| *has_ended) => return,
            _ = connection.changed() => {}
        }
        share.node.metrics.share.session_evictions.inc();
        share.close_session(&watched);
    });
    Ok(session)
}

/// Returns the session of a request that continues or closes it.
pub fn resume(
    share: &ShareRegistry,
    key: &SessionKey,
    epoch: SessionEpoch,
) -> Result<Arc<Session>, SessionRefusal> {
    share.sessions.lock().advance(key, epoch).cloned()
}
