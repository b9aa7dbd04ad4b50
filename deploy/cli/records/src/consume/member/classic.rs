//! A member of a classic consumer group: joins, assigns partitions if it is the leader, heartbeats and leaves.

use std::collections::BTreeMap;

use cli_client::coordinator;
use cli_client::errors::check_error;
use cli_io::error::CliError;
use wire::ErrorCode;
use wire::messages::join_group::{JoinGroupRequestProtocol, JoinGroupResponseMember};
use wire::messages::leave_group::MemberIdentity;
use wire::messages::sync_group::SyncGroupRequestAssignment;
use wire::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};

use super::link::{
    CoordinatorLink, HEARTBEATING, HeartbeatOutcome, JOINING, REBALANCE_TIMEOUT_MS, TopicAssignment,
};
use crate::consume::protocol;

/// The default of Kafka's consumer.
const SESSION_TIMEOUT_MS: i32 = 45_000;

/// The usual reason why joining takes time.
const JOIN_WAIT_HINT: &str = "a new group waits group.initial.rebalance.delay.ms (3 s by default) for more members; an existing \
 group waits until its members have rejoined";

const PROTOCOL_TYPE: &str = "consumer";
const ASSIGNOR: &str = "range";

/// A member's identity in the classic protocol.
pub struct ClassicMember {
    /// Empty until the coordinator has assigned one.
    pub id: String,
    pub generation: i32,
}

impl ClassicMember {
    /// Creates a member that has not joined yet.
    pub const fn new() -> Self {
        Self {
            id: String::new(),
            generation: -1,
        }
    }

    /// Joins the group and returns the partitions assigned to this member.
    ///
    /// # Errors
    /// Fails if the group rejects the member or the coordinator cannot be found.
    pub async fn join(&mut self, link: &mut CoordinatorLink) -> Result<TopicAssignment, CliError> {
        link.start_joining(JOIN_WAIT_HINT);
        loop {
            let metadata =
                protocol::encode_subscription(&Vec::from_iter(link.topics.iter().map(String::as_str)));
            let request = JoinGroupRequest {
                group_id: link.group.clone(),
                session_timeout_ms: SESSION_TIMEOUT_MS,
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                member_id: self.id.clone(),
                protocol_type: PROTOCOL_TYPE.to_owned(),
                protocols: vec![JoinGroupRequestProtocol {
                    name: ASSIGNOR.to_owned(),
                    metadata: metadata.into(),
                }],
                ..Default::default()
            };
            let Some((_, response)) = link.call(9, &request).await? else {
                continue;
            };
            match response.error_code {
                ErrorCode::NONE => {}
                ErrorCode::MEMBER_ID_REQUIRED => {
                    self.id = response.member_id;
                    continue;
                }
                ErrorCode::UNKNOWN_MEMBER_ID => {
                    *self = Self::new();
                    continue;
                }
                code if coordinator::is_unavailable(code) => {
                    link.on_coordinator_error(JOINING, code).await;
                    continue;
                }
                code => check_error(code, None, &format!("joining {}", link.group))?,
            }
            self.id = response.member_id.clone();
            self.generation = response.generation_id;
            if let Some(partitions) = self.sync_group(link, &response).await? {
                link.finish_joining();
                return Ok(partitions);
            }
        }
    }

    /// Returns `None` if the member must rejoin.
    async fn sync_group(
        &mut self,
        link: &mut CoordinatorLink,
        joined: &JoinGroupResponse,
    ) -> Result<Option<TopicAssignment>, CliError> {
        let assignments = if joined.leader == joined.member_id && !joined.skip_assignment {
            Self::assign(link, &joined.members).await
        } else {
            Ok(Vec::new())
        };
        let Some(assignments) = link.retry_if_transient(JOINING, assignments).await? else {
            return Ok(None);
        };
        let request = SyncGroupRequest {
            group_id: link.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            protocol_type: Some(PROTOCOL_TYPE.to_owned()),
            protocol_name: Some(
                joined
                    .protocol_name
                    .clone()
                    .unwrap_or_else(|| ASSIGNOR.to_owned()),
            ),
            assignments,
            ..Default::default()
        };
        let Some((_, response)) = link.call(5, &request).await? else {
            return Ok(None);
        };
        match response.error_code {
            ErrorCode::NONE => Ok(Some(protocol::decode_assignment(&response.assignment))),
            ErrorCode::REBALANCE_IN_PROGRESS | ErrorCode::ILLEGAL_GENERATION => Ok(None),
            ErrorCode::UNKNOWN_MEMBER_ID => {
                *self = Self::new();
                Ok(None)
            }
            code if coordinator::is_unavailable(code) => {
                link.on_coordinator_error(JOINING, code).await;
                Ok(None)
            }
            code => check_error(code, None, &format!("joining {}", link.group)).map(|()| None),
        }
    }

    async fn assign(
        link: &mut CoordinatorLink,
        members: &[JoinGroupResponseMember],
    ) -> Result<Vec<SyncGroupRequestAssignment>, CliError> {
        let subscriptions: BTreeMap<String, Vec<String>> = members
            .iter()
            .map(|member| {
                (
                    member.member_id.clone(),
                    protocol::decode_subscription(&member.metadata),
                )
            })
            .collect();
        let mut names: Vec<&str> = subscriptions.values().flatten().map(String::as_str).collect();
        names.sort_unstable();
        names.dedup();
        let metadata = link.cluster.metadata(&names).await?;
        let known = metadata
            .topics
            .iter()
            .filter(|topic| !topic.partitions.is_empty());
        let counts: BTreeMap<String, i32> = known
            .filter_map(|topic| Some((topic.name.clone()?, i32::try_from(topic.partitions.len()).ok()?)))
            .collect();
        let assignments = protocol::range_assign(&subscriptions, &counts);
        Ok(assignments
            .into_iter()
            .map(|(member_id, partitions)| SyncGroupRequestAssignment {
                member_id,
                assignment: protocol::encode_assignment(&partitions).into(),
            })
            .collect())
    }

    /// Sends a heartbeat.
    ///
    /// # Errors
    /// Fails if the group rejects it.
    pub async fn heartbeat(&mut self, link: &mut CoordinatorLink) -> Result<HeartbeatOutcome, CliError> {
        let request = HeartbeatRequest {
            group_id: link.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            ..Default::default()
        };
        let Some((_, response)) = link.call(4, &request).await? else {
            return Ok(HeartbeatOutcome::Stable);
        };
        match response.error_code {
            ErrorCode::NONE => {
                link.finish(HEARTBEATING);
                Ok(HeartbeatOutcome::Stable)
            }
            ErrorCode::REBALANCE_IN_PROGRESS => Ok(HeartbeatOutcome::Rebalancing),
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::ILLEGAL_GENERATION => {
                Ok(HeartbeatOutcome::UnknownMember)
            }
            code if coordinator::is_unavailable(code) => {
                link.on_coordinator_error(HEARTBEATING, code).await;
                Ok(HeartbeatOutcome::Stable)
            }
            code => check_error(code, None, &format!("heartbeat to group {}", link.group))
                .map(|()| HeartbeatOutcome::Stable),
        }
    }

    /// Leaves the group, so that the other members need not wait for the session timeout. Failures are ignored.
    pub async fn leave(&mut self, link: &mut CoordinatorLink) {
        if self.id.is_empty() {
            return;
        }
        let request = LeaveGroupRequest {
            group_id: link.group.clone(),
            member_id: self.id.clone(),
            members: vec![MemberIdentity {
                member_id: self.id.clone(),
                group_instance_id: None,
                reason: Some("done".to_owned()),
            }],
        };
        link.leave(5, &request, |response| response.error_code).await;
    }
}
