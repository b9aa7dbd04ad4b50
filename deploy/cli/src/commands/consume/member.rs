//! A member of a classic consumer group: joins, assigns partitions if it is the leader, heartbeats, commits and leaves.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use wire::messages::join_group::{JoinGroupRequestProtocol, JoinGroupResponseMember};
use wire::messages::leave_group::MemberIdentity;
use wire::messages::sync_group::SyncGroupRequestAssignment;
use wire::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest,
    SyncGroupRequest,
};
use wire::{ApiKey, ApiVersion, ErrorCode, Request};

use super::protocol;
use super::timeout::ReadTimeout;
use crate::cluster::client::Client;
use crate::cluster::coordinator::CoordinatorKey;
use crate::cluster::errors::check_error;
use crate::cluster::retry::{RETRY_BACKOFF, Retry};
use crate::cluster::{Cluster, coordinator, group_offsets};
use crate::error::CliError;

/// The session and rebalance timeouts of the group.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(60);

/// A join completes only when all other members have joined; all other requests complete immediately.
const JOIN_TIMEOUT: Duration = Duration::from_secs(75);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Activity names for progress messages.
const JOINING: &str = "joining";
const HEARTBEATING: &str = "sending a heartbeat to";
const COMMITTING: &str = "committing offsets for";

/// The usual reason why joining takes time.
const JOIN_WAIT_HINT: &str = "a new group waits group.initial.rebalance.delay.ms (3 s by default) for more members; an existing \
 group waits until its members have rejoined";

const PROTOCOL_TYPE: &str = "consumer";
const ASSIGNOR: &str = "range";

/// The result of a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeartbeatOutcome {
    Stable,
    /// The member must rejoin.
    Rebalancing,
    /// The member must rejoin with a new member id.
    UnknownMember,
}

/// A consumer group member.
#[doc(alias = "ConsumerCoordinator")]
pub struct GroupMember {
    cluster: Cluster,
    coordinator: Option<Client>,
    group: String,
    topic: String,
    id: String,
    generation: i32,
    /// Timeout for finding the coordinator. Unlimited once a coordinator has been found.
    discovery_timeout: Duration,
    /// The retry state of each pending activity.
    retries: BTreeMap<&'static str, Retry>,
    /// The coordinator's last error and its diagnosis.
    last_error: Option<(ErrorCode, String)>,
    read_timeout: Rc<ReadTimeout>,
}

/// Returns the activity that a request belongs to.
const fn activity(key: ApiKey) -> &'static str {
    match key {
        ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::OffsetFetch => JOINING,
        ApiKey::Heartbeat => HEARTBEATING,
        ApiKey::OffsetCommit => COMMITTING,
        _ => "leaving",
    }
}

fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

impl GroupMember {
    /// Creates a member that subscribes to one topic and has not joined yet.
    pub fn new(cluster: Cluster, group: &str, topic: &str, read_timeout: Rc<ReadTimeout>) -> Self {
        Self {
            cluster,
            coordinator: None,
            group: group.to_owned(),
            topic: topic.to_owned(),
            id: String::new(),
            generation: -1,
            discovery_timeout: coordinator::COORDINATOR_TIMEOUT,
            retries: BTreeMap::new(),
            last_error: None,
            read_timeout,
        }
    }

    /// Returns the member id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the group name.
    pub fn group(&self) -> &str {
        &self.group
    }

    /// Forgets the member id and generation, so that the next join is as a new member.
    pub fn reset_generation(&mut self) {
        self.id.clear();
        self.generation = -1;
    }

    /// Sends a request to the coordinator. Returns `None` if the connection failed; the next call looks up the
    /// coordinator again.
    async fn call<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
    ) -> Result<Option<(ApiVersion, R::Response)>, CliError> {
        let response = async {
            if self.coordinator.is_none() {
                self.coordinator = Some(
                    coordinator::connect(
                        &mut self.cluster,
                        CoordinatorKey::Group(&self.group),
                        self.discovery_timeout,
                    )
                    .await?,
                );
                self.discovery_timeout = Duration::MAX;
            }
            let client = self
                .coordinator
                .as_mut()
                .expect("the coordinator client must exist, because the coordinator was just connected");
            client.set_request_timeout(match R::KEY {
                ApiKey::JoinGroup | ApiKey::SyncGroup => JOIN_TIMEOUT,
                _ => REQUEST_TIMEOUT,
            });
            Ok(client.call(max_version, request).await?)
        };
        let response = response.await;
        self.retry_if_transient(activity(R::KEY), response).await
    }

    /// Backs off and returns `None` if the broker is unreachable or unresponsive.
    async fn retry_if_transient<T>(
        &mut self,
        activity: &'static str,
        response: Result<T, CliError>,
    ) -> Result<Option<T>, CliError> {
        match response {
            Err(error) if error.is_transient() => {
                self.rediscover(activity, &error.to_string()).await;
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    /// Drops the coordinator connection, reports `reason` and backs off. This wait has no timeout of its own.
    async fn rediscover(&mut self, activity: &'static str, reason: &str) {
        self.coordinator = None;
        let reason = format!("{activity} {}: {reason}", self.group);
        self.read_timeout.set_wait_reason(Some(reason.clone()));
        self.retry_for(activity)
            .backoff_with_reason(async || reason)
            .await;
    }

    fn retry_for(&mut self, activity: &'static str) -> &mut Retry {
        self.retries
            .entry(activity)
            .or_insert_with(|| Retry::every(RETRY_BACKOFF).with_progress())
    }

    /// Handles a coordinator that has moved or is not available yet.
    async fn on_coordinator_error(&mut self, activity: &'static str, code: ErrorCode) {
        // Diagnose again before printing, so that the message is current.
        let is_due = self.retry_for(activity).is_report_due();
        let known = self
            .last_error
            .take()
            .filter(|(last, _)| *last == code && !is_due);
        let reason = match known {
            Some((_, reason)) => reason,
            None => coordinator::diagnose(&mut self.cluster, CoordinatorKey::Group(&self.group), code).await,
        };
        self.last_error = Some((code, reason.clone()));
        self.rediscover(activity, &reason).await;
    }

    /// Joins the group and returns the partitions assigned to this member.
    ///
    /// # Errors
    /// Fails if the group rejects the member or the coordinator cannot be found.
    pub async fn join(&mut self) -> Result<Vec<i32>, CliError> {
        let what = format!("joining {}: {JOIN_WAIT_HINT}", self.group);
        self.read_timeout.set_wait_reason(Some(what));
        self.retries
            .insert(JOINING, Retry::every(RETRY_BACKOFF).with_progress());
        loop {
            let metadata = protocol::encode_subscription(&[&self.topic]);
            let request = JoinGroupRequest {
                group_id: self.group.clone(),
                session_timeout_ms: millis(SESSION_TIMEOUT),
                rebalance_timeout_ms: millis(REBALANCE_TIMEOUT),
                member_id: self.id.clone(),
                protocol_type: PROTOCOL_TYPE.to_owned(),
                protocols: vec![JoinGroupRequestProtocol {
                    name: ASSIGNOR.to_owned(),
                    metadata: metadata.into(),
                }],
                ..Default::default()
            };
            let Some((_, response)) = self.call(9, &request).await? else {
                continue;
            };
            match response.error_code {
                ErrorCode::NONE => {}
                ErrorCode::MEMBER_ID_REQUIRED => {
                    self.id = response.member_id;
                    continue;
                }
                ErrorCode::UNKNOWN_MEMBER_ID => {
                    self.reset_generation();
                    continue;
                }
                code if coordinator::is_unavailable(code) => {
                    self.on_coordinator_error(JOINING, code).await;
                    continue;
                }
                code => check_error(code, None, &format!("joining {}", self.group))?,
            }
            (self.id, self.generation) = (response.member_id.clone(), response.generation_id);
            if let Some(partitions) = self.sync_group(&response).await? {
                self.retries.remove(JOINING);
                self.read_timeout.set_wait_reason(None);
                return Ok(partitions);
            }
        }
    }

    /// Returns `None` if the member must rejoin.
    async fn sync_group(&mut self, joined: &JoinGroupResponse) -> Result<Option<Vec<i32>>, CliError> {
        let assignments = match joined.leader == joined.member_id && !joined.skip_assignment {
            true => self.assign(&joined.members).await,
            false => Ok(Vec::new()),
        };
        let Some(assignments) = self.retry_if_transient(JOINING, assignments).await? else {
            return Ok(None);
        };
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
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
        let Some((_, response)) = self.call(5, &request).await? else {
            return Ok(None);
        };
        match response.error_code {
            ErrorCode::NONE => {
                let own = protocol::decode_assignment(&response.assignment).remove(&self.topic);
                Ok(Some(own.unwrap_or_default()))
            }
            ErrorCode::REBALANCE_IN_PROGRESS | ErrorCode::ILLEGAL_GENERATION => Ok(None),
            ErrorCode::UNKNOWN_MEMBER_ID => {
                self.reset_generation();
                Ok(None)
            }
            code if coordinator::is_unavailable(code) => {
                self.on_coordinator_error(JOINING, code).await;
                Ok(None)
            }
            code => check_error(code, None, &format!("joining {}", self.group)).map(|()| None),
        }
    }

    async fn assign(
        &mut self,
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
        let metadata = self.cluster.metadata(&names).await?;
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

    /// Returns the committed offsets of these partitions. Partitions without one are omitted.
    ///
    /// # Errors
    /// Fails if the offsets cannot be fetched.
    pub async fn fetch_committed(&mut self, partitions: &[i32]) -> Result<BTreeMap<i32, i64>, CliError> {
        if partitions.is_empty() {
            return Ok(BTreeMap::new());
        }
        let requested = BTreeMap::from([(self.topic.clone(), partitions.to_vec())]);
        let request = group_offsets::offset_fetch_request(&self.group, Some(&requested));
        let known = loop {
            let Some((version, response)) =
                self.call(group_offsets::MAX_TOPIC_NAME_VERSION, &request).await?
            else {
                continue;
            };
            match group_offsets::group_error_code(version, &response) {
                code if coordinator::is_unavailable(code) => self.on_coordinator_error(JOINING, code).await,
                _ => break group_offsets::parse_offsets(version, response, &self.group)?,
            }
        };
        let own = |item: &&group_offsets::CommittedOffset| item.topic == self.topic;
        Ok(known
            .iter()
            .filter(own)
            .map(|item| (item.partition, item.offset))
            .collect())
    }

    /// Sends a heartbeat.
    ///
    /// # Errors
    /// Fails if the group rejects it.
    pub async fn heartbeat(&mut self) -> Result<HeartbeatOutcome, CliError> {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            ..Default::default()
        };
        let Some((_, response)) = self.call(4, &request).await? else {
            return Ok(HeartbeatOutcome::Stable);
        };
        match response.error_code {
            ErrorCode::NONE => {
                self.retries.remove(HEARTBEATING);
                Ok(HeartbeatOutcome::Stable)
            }
            ErrorCode::REBALANCE_IN_PROGRESS => Ok(HeartbeatOutcome::Rebalancing),
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::ILLEGAL_GENERATION => {
                Ok(HeartbeatOutcome::UnknownMember)
            }
            code if coordinator::is_unavailable(code) => {
                self.on_coordinator_error(HEARTBEATING, code).await;
                Ok(HeartbeatOutcome::Stable)
            }
            code => check_error(code, None, &format!("heartbeat to group {}", self.group))
                .map(|()| HeartbeatOutcome::Stable),
        }
    }

    /// Commits the offsets, following the coordinator if it moves. A rebalancing group rejects the commit, which is not
    /// an error: the records are read again.
    ///
    /// # Errors
    /// Fails if the group rejects the commit for another reason.
    pub async fn commit(&mut self, positions: BTreeMap<i32, i64>) -> Result<(), CliError> {
        if positions.is_empty() || self.id.is_empty() {
            return Ok(());
        }
        let request = OffsetCommitRequest {
            group_id: self.group.clone(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.id.clone(),
            topics: vec![group_offsets::commit_topic(&self.topic, positions)],
            ..Default::default()
        };
        // An older commit that arrived later would move the offsets back.
        if let Some(coordinator) = &mut self.coordinator {
            coordinator.await_pending_response().await;
        }
        while !self.try_commit(&request).await? {}
        self.retries.remove(COMMITTING);
        Ok(())
    }

    /// Returns true if the commit is finished, or false after a backoff if it must be retried.
    async fn try_commit(&mut self, request: &OffsetCommitRequest) -> Result<bool, CliError> {
        let Some((_, response)) = self.call(group_offsets::MAX_TOPIC_NAME_VERSION, request).await? else {
            return Ok(false);
        };
        for result in response.topics.iter().flat_map(|topic| &topic.partitions) {
            match result.error_code {
                ErrorCode::REBALANCE_IN_PROGRESS
                | ErrorCode::ILLEGAL_GENERATION
                | ErrorCode::UNKNOWN_MEMBER_ID => {}
                code if coordinator::is_unavailable(code) || code == ErrorCode::REQUEST_TIMED_OUT => {
                    self.on_coordinator_error(COMMITTING, code).await;
                    return Ok(false);
                }
                code => check_error(
                    code,
                    None,
                    &format!("committing {}-{}", self.topic, result.partition_index),
                )?,
            }
        }
        Ok(true)
    }

    /// Leaves the group, so that the other members need not wait for the session timeout. Failures are ignored.
    pub async fn leave(&mut self) {
        if self.id.is_empty() {
            return;
        }
        let request = LeaveGroupRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            members: vec![MemberIdentity {
                member_id: self.id.clone(),
                group_instance_id: None,
                reason: Some("done".to_owned()),
            }],
        };
        while let Ok(response) = self.call(5, &request).await {
            match response.map(|(_, response)| response.error_code) {
                Some(code) if coordinator::is_unavailable(code) => {
                    self.on_coordinator_error(activity(ApiKey::LeaveGroup), code)
                        .await
                }
                Some(_) => return,
                None => {}
            }
        }
    }
}
