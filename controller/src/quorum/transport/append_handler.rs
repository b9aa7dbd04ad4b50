//! Handles a leader's appends and heartbeats on a follower.
//!
//! openraft's response to a heartbeat can queue behind the installation of a snapshot, so a slow disk would cost the leader
//! its lease. This module responds as soon as the heartbeat has renewed the lease. It must not acknowledge an entry early.

use std::time::Duration;

use grpc::v1;
use openraft::errors::RaftError;
use openraft::raft::AppendEntriesRequest;
use openraft::type_config::TypeConfigExt;

use super::client::SYNCED_RESPONSE_TIMEOUT;
use super::messages::AppendResponse;
use crate::quorum::raft_node::RaftNode;
use crate::quorum::types::{TypeConfig, position};

/// The time that a heartbeat waits for openraft's own response. A healthy disk syncs within it.
const HEARTBEAT_SYNC_WAIT: Duration = Duration::from_millis(10);

type AppendRequest = AppendEntriesRequest<TypeConfig>;
type AppendResult = Result<AppendResponse, AppendFailure>;

/// The reason why a leader gets no response.
#[derive(Debug, thiserror::Error)]
pub(super) enum AppendFailure {
    #[error(transparent)]
    Raft(#[from] RaftError<TypeConfig>),
    #[error("this controller's disk does not complete its writes")]
    DiskHangs,
}

impl RaftNode {
    /// Returns the lease extension that this member promises to the sender. A deposed leader gets none.
    pub(super) fn extend_lease(&self, envelope: &v1::Addressed, request: &AppendRequest) -> Duration {
        if self.store.vote() <= Some(request.vote) {
            self.backoff
                .on_leader_message(Duration::from_millis(envelope.lease_extension_ms.into()))
        } else {
            Duration::ZERO
        }
    }

    /// Appends a leader's entries. Once the member has all committed entries, its rollback check passes.
    pub(super) async fn append(&self, envelope: &v1::Addressed, request: AppendRequest) -> AppendResult {
        let committed_end = position(request.leader_commit);
        let sent_end = position(request.last_log_id());
        let response = if envelope.is_heartbeat && request.entries.is_empty() {
            let response = self.heartbeat(request).await?;
            // A member whose disk hangs must not count toward the leader's majority.
            if self.store.write_times().oldest_pending() >= SYNCED_RESPONSE_TIMEOUT {
                return Err(AppendFailure::DiskHangs);
            }
            response
        } else {
            self.raft.append_entries(request).await?.into()
        };
        if !matches!(response, AppendResponse::HigherVote(_)) {
            self.record_leader_contact();
        }
        let is_accepted = response == AppendResponse::Success;
        if is_accepted && committed_end <= sent_end {
            self.record_caught_up();
        }
        if is_accepted && committed_end <= self.store.next_index() {
            self.vote_guard.mark_verified();
        }
        Ok(response)
    }

    /// A heartbeat refers only to an entry that this member has already acknowledged, so its response needs no sync.
    async fn heartbeat(&self, request: AppendRequest) -> Result<AppendResponse, RaftError<TypeConfig>> {
        let vote = request.vote;
        let acknowledged_end = position(request.prev_log_id);
        let arrived = TypeConfig::now();
        let mut response = std::pin::pin!(self.raft.append_entries(request));
        if let Ok(response) = tokio::time::timeout(HEARTBEAT_SYNC_WAIT, &mut response).await {
            return response.map(Into::into);
        }
        let is_renewed = self
            .read_raft_state(move |state| {
                *state.vote_ref() == vote && Some(arrived) <= state.vote_last_modified()
            })
            .await?;
        let has_state = self.store.vote() == Some(vote) && acknowledged_end <= self.store.next_index();
        if is_renewed && has_state {
            Ok(AppendResponse::Success)
        } else {
            Ok(response.await?.into())
        }
    }
}
