//! Sends a leader's entries and heartbeats to one follower, on an [`AppendStream`].
//!
//! This module must not report entries as acknowledged without the follower's response. Only a heartbeat may count as
//! acknowledged without one, while the follower extends the lease.

use std::time::Duration;

use futures::FutureExt;
use grpc::v1::{Acknowledged, Addressed};
use openraft::async_runtime::Instant;
use openraft::raft::AppendEntriesRequest;
use openraft::type_config::TypeConfigExt;
use tonic::Status;

use super::append_stream::AppendStream;
use super::client::{PeerClient, RpcError, SYNCED_RESPONSE_TIMEOUT, unreachable};
use super::heartbeat_lease::wire_millis;
use super::messages::{self, AppendResponse};
use crate::quorum::types::{TypeConfig, position};

type AppendRequest = AppendEntriesRequest<TypeConfig>;

impl PeerClient {
    /// Returns the open stream, or a new one.
    fn stream(&mut self) -> Result<&mut AppendStream, RpcError> {
        let stream = match self.stream.take() {
            Some(open) => open,
            None => AppendStream::open(self.client()?),
        };
        Ok(self.stream.insert(stream))
    }

    fn encode_append(&self, rpc: &AppendRequest) -> Result<Addressed, RpcError> {
        Ok(Addressed {
            is_heartbeat: self.is_for_heartbeats(),
            lease_extension_ms: wire_millis(self.peers().pauses().allowance()),
            ..self.encode_request(&messages::AppendRequest::from(rpc))?
        })
    }

    /// Sends entries. A resend would add more entries and so wait for yet another sync, which is why the timeout is
    /// long. The connection's keep-alive detects a dead follower sooner.
    pub(super) async fn replicate(&mut self, rpc: &AppendRequest) -> Result<AppendResponse, RpcError> {
        let message = self.encode_append(rpc)?;
        let result = tokio::time::timeout(SYNCED_RESPONSE_TIMEOUT, self.stream()?.call(message)).await;
        let result = result.unwrap_or_else(|_| Err(Status::deadline_exceeded("the request timed out")));
        let response = self.decode_response(result.map_err(|status| self.call_failed(&status))?)?;
        if response == AppendResponse::Success {
            self.record_acknowledged(rpc);
        }
        Ok(response)
    }

    /// Sends a heartbeat. Returns `None` if it is not acknowledged in time; the stream is then still usable.
    pub(super) async fn heartbeat(
        &mut self,
        rpc: &AppendRequest,
        timeout: Duration,
    ) -> Result<Option<AppendResponse>, RpcError> {
        let now = TypeConfig::now();
        let message = self.encode_append(rpc)?;
        let stream = self.stream()?;
        if stream
            .oldest_in_flight()
            .is_some_and(|sent_at| now - sent_at > SYNCED_RESPONSE_TIMEOUT)
        {
            return Err(unreachable("the request timed out"));
        }
        let is_sent = !stream.is_full();
        if is_sent {
            stream.send(message).map_err(|status| self.call_failed(&status))?;
        }
        while self.stream()?.oldest_in_flight().is_some() {
            // While the lease is extended, only the responses that have already arrived are read.
            let next = if self.lease.covers(now) {
                self.stream()?.receive().now_or_never()
            } else {
                tokio::time::timeout(timeout.saturating_sub(now.elapsed()), self.stream()?.receive())
                    .await
                    .ok()
            };
            let Some(next) = next else { break };
            let (sent_at, response) = next.map_err(|status| self.call_failed(&status))?;
            let is_own = is_sent && self.stream()?.oldest_in_flight().is_none();
            let extension_ms = response.lease_extension_ms;
            match self.decode_response(response)? {
                AppendResponse::Success => self.lease.record(sent_at, extension_ms),
                // A late conflict refers to another log position than this heartbeat's.
                AppendResponse::Conflict if !is_own => {}
                rejection => return Ok(Some(rejection)),
            }
            if is_own {
                self.record_acknowledged(rpc);
                return Ok(Some(AppendResponse::Success));
            }
        }
        Ok(self.lease.covers(now).then_some(AppendResponse::Success))
    }

    /// Records that the target has durably acknowledged a request.
    fn record_acknowledged(&self, rpc: &AppendRequest) {
        let matched = rpc.last_log_id();
        if matched.is_some() {
            let log_end = position(matched);
            let acknowledged = Acknowledged {
                term: rpc.vote.leader_id.term,
                log_end,
                committed_end: log_end.min(position(rpc.leader_commit)),
            };
            self.peers()
                .record_acknowledged(self.target, &self.peer.directory, acknowledged);
        }
    }
}
