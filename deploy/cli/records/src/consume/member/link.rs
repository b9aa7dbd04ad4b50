//! A member's connection to its coordinator. It follows the coordinator when that moves, and reports long waits.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::coordinator::CoordinatorKey;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::{Cluster, TopicLeaders, coordinator};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use host::{Entropy as _, OsEntropy};
use ids::Uuid;
use wire::{ApiKey, ApiVersion, ErrorCode, Request};

use crate::consume::timeout::ReadTimeout;

/// The time that the group gives this member to rejoin or to revoke partitions.
pub const REBALANCE_TIMEOUT_MS: i32 = 60_000;

/// A classic join completes only when all other members have joined; all other requests complete immediately.
const JOIN_TIMEOUT: Duration = Duration::from_secs(75);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Activity names for progress messages.
pub const JOINING: &str = "joining";
pub const HEARTBEATING: &str = "sending a heartbeat to";
pub const COMMITTING: &str = "committing offsets for";
const LEAVING: &str = "leaving";

/// The result of a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeartbeatOutcome {
    Stable,
    /// The member must discard its assignment and get a new one.
    Rebalancing,
    /// The member has lost its partitions, and must join as a new member.
    UnknownMember,
}

/// The partitions of a member, by topic.
pub type TopicAssignment = BTreeMap<String, Vec<i32>>;

/// The connection and the subscription of a member.
pub struct CoordinatorLink {
    pub cluster: Cluster,
    pub group: String,
    pub topics: Vec<String>,
    topic_names: BTreeMap<Uuid, String>,
    coordinator: Option<Client>,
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
        ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::OffsetFetch | ApiKey::ConsumerGroupDescribe => {
            JOINING
        }
        ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat | ApiKey::ShareGroupHeartbeat => HEARTBEATING,
        ApiKey::OffsetCommit => COMMITTING,
        _ => LEAVING,
    }
}

impl CoordinatorLink {
    /// Creates a link that connects on first use.
    pub fn new(
        cluster: Cluster,
        group: &str,
        topics: &[TopicLeaders],
        read_timeout: Rc<ReadTimeout>,
    ) -> Self {
        Self {
            cluster,
            coordinator: None,
            group: group.to_owned(),
            topics: topics.iter().map(|topic| topic.name.clone()).collect(),
            topic_names: topics
                .iter()
                .map(|topic| (topic.id, topic.name.clone()))
                .collect(),
            discovery_timeout: coordinator::COORDINATOR_TIMEOUT,
            retries: BTreeMap::new(),
            last_error: None,
            read_timeout,
        }
    }

    /// Replaces topic IDs by names. Returns `None` if the new ID of a recreated topic is not known yet.
    pub async fn name_topics(&mut self, partitions: &BTreeSet<(Uuid, i32)>) -> Option<TopicAssignment> {
        if partitions
            .iter()
            .any(|(id, _)| !self.topic_names.contains_key(id))
        {
            let names = Vec::from_iter(self.topics.iter().map(String::as_str));
            let topics = self.cluster.metadata(&names).await.ok()?.topics.into_iter();
            self.topic_names
                .extend(topics.filter_map(|topic| Some((topic.topic_id, topic.name?))));
        }
        let mut assignment = TopicAssignment::new();
        for (id, partition) in partitions {
            assignment
                .entry(self.topic_names.get(id)?.clone())
                .or_default()
                .push(*partition);
        }
        Some(assignment)
    }

    /// Prints the partitions of a member.
    pub fn report_assignment(&self, member_id: &str, assignment: &TopicAssignment) {
        let describe = |topic: &String| {
            let partitions = assignment.get(topic).map_or(&[][..], Vec::as_slice);
            if self.topics.len() == 1 {
                format!("{partitions:?}")
            } else {
                format!("{partitions:?} of {topic}")
            }
        };
        let partitions = Vec::from_iter(self.topics.iter().map(describe)).join(", ");
        eprint(&format!(
            "member {member_id} of {}: partitions {partitions}",
            self.group
        ));
    }

    /// Returns true if a request may have reached a coordinator.
    pub fn was_connected(&self) -> bool {
        self.discovery_timeout == Duration::MAX
    }

    /// Starts the wait for an assignment. `hint` is the usual reason why it takes time.
    pub fn start_joining(&mut self, hint: &str) {
        self.read_timeout
            .set_wait_reason(Some(format!("{JOINING} {}: {hint}", self.group)));
        self.retries
            .insert(JOINING, Retry::every(RETRY_BACKOFF).with_progress());
    }

    /// Ends the wait for an assignment.
    pub fn finish_joining(&mut self) {
        self.finish(JOINING);
        self.read_timeout.set_wait_reason(None);
    }

    /// Ends an activity, so that its next failure starts a new wait.
    pub fn finish(&mut self, activity: &'static str) {
        self.retries.remove(activity);
    }

    /// Waits for the response to a cancelled request, so that the next request cannot overtake it.
    pub async fn await_pending_response(&mut self) {
        if let Some(coordinator) = &mut self.coordinator {
            coordinator.await_pending_response().await;
        }
    }

    /// Sends a request to the coordinator. Returns `None` if the connection failed; the next call looks up the
    /// coordinator again.
    pub async fn call<R: Request>(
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
    pub async fn retry_if_transient<T>(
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
    pub async fn on_coordinator_error(&mut self, activity: &'static str, code: ErrorCode) {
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

    /// Sends a request to leave the group until a coordinator answers it, or until it fails for good.
    pub async fn leave<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
        error_code: fn(R::Response) -> ErrorCode,
    ) {
        while let Ok(response) = self.call(max_version, request).await {
            match response.map(|(_, response)| error_code(response)) {
                Some(code) if coordinator::is_unavailable(code) => {
                    self.on_coordinator_error(LEAVING, code).await
                }
                Some(_) => return,
                None => {}
            }
        }
    }
}

/// Draws the ID of a new member of a consumer group or a share group.
pub fn new_member_id() -> String {
    let random_bits = u128::from(OsEntropy.next_u64()) << 64 | u128::from(OsEntropy.next_u64());
    Uuid::from_random_bits(random_bits).to_string()
}
